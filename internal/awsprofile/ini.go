package awsprofile

import (
	"maps"
	"slices"
	"strings"
)

// line is a line of a shared file. Parsing follows Python's configparser, which the aws CLI uses.
type line struct {
	text       string // with its line end
	indent     string
	section    string // normalized: "profile work"
	heading    bool
	key, value string // key is in lower case, and empty for headings, comments and blank lines
	nested     bool   // continues the value of key, as the settings below "s3 =" do
}

func parse(content string) (lines []line) {
	var parent line // the last heading or top-level setting
	for text := range strings.Lines(content) {
		l := line{text: text, section: parent.section, indent: text[:len(text)-len(strings.TrimLeft(text, " \t"))]}
		switch text = strings.TrimSpace(text); {
		case text == "" || text[0] == '#' || text[0] == ';':
		case parent.key != "" && len(l.indent) > len(parent.indent):
			l.key, l.nested = parent.key, true
		case text[0] == '[':
			name, _, _ := strings.Cut(text[1:], "]")
			name = strings.NewReplacer(`"`, "", "'", "").Replace(name)
			l.section, l.heading = strings.Join(strings.Fields(name), " "), true
			parent = l
		default:
			if at := strings.IndexAny(text, "=:"); at > 0 {
				l.key, l.value = strings.ToLower(strings.TrimSpace(text[:at])), strings.TrimSpace(text[at+1:])
				parent = l
			}
		}
		lines = append(lines, l)
	}
	return lines
}

// settingsOf returns the top-level settings of a section, or nil if there is no such section.
func settingsOf(content, section string) (settings Settings) {
	for _, l := range parse(content) {
		switch {
		case l.section != section:
		case settings == nil:
			settings = Settings{}
		case l.key != "" && !l.nested:
			settings[l.key] = l.value
		}
	}
	return settings
}

// edit applies changes to a section and keeps every other line as it is.
func edit(content, section string, changes Settings) string {
	eol := "\n"
	if strings.Contains(content, "\r\n") {
		eol = "\r\n"
	}
	if content != "" && !strings.HasSuffix(content, "\n") {
		content += eol
	}
	pending := maps.Clone(changes)
	maps.DeleteFunc(pending, func(_, value string) bool { return value == "" })
	if settingsOf(content, section) == nil && len(pending) > 0 {
		if content != "" && !strings.HasSuffix(content, eol+eol) {
			content += eol
		}
		content += "[" + section + "]" + eol
	}
	var out []string
	end, indent := 0, "" // where new settings go: before the comments that introduce the next section
	for _, l := range parse(content) {
		value, changed := changes[l.key]
		switch {
		case l.section != section || !changed:
			out = append(out, l.text)
		case value != "" && !l.nested:
			out = append(out, l.indent+l.key+" = "+value+eol)
			delete(pending, l.key)
		}
		if l.section == section && (l.heading || l.key != "") {
			if end = len(out); !l.nested {
				indent = l.indent
			}
		}
	}
	for i, key := range slices.Sorted(maps.Keys(pending)) {
		out = slices.Insert(out, end+i, indent+key+" = "+pending[key]+eol)
	}
	return strings.Join(out, "")
}
