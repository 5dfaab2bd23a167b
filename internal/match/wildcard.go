package match

import (
	"errors"
	"strings"
)

// Wildcard is a text with stars, each of which stands for anything. It takes no more memory than that text.
type Wildcard struct {
	text string
	star string // how text has them; never two in a row
}

// NewWildcard returns the Wildcard of a text without escapes.
func NewWildcard(text string) Wildcard {
	for strings.Contains(text, "**") {
		text = strings.ReplaceAll(text, "**", "*")
	}
	return Wildcard{text, "*"}
}

// escapedWildcard reads EventBridge's form, in which a backslash escapes a star or a backslash.
func escapedWildcard(text string) (Wildcard, error) {
	const star, stray = "\xff", "\xfe" // not in UTF-8
	text = strings.NewReplacer(`\\`, `\`, `\*`, "*", `\`, stray, "*", star).Replace(text)
	switch {
	case strings.Contains(text, star+star):
		return Wildcard{}, errors.New("consecutive wildcards are not allowed")
	case strings.Contains(text, stray):
		return Wildcard{}, errors.New(`a backslash can escape only * or \`)
	}
	return Wildcard{text, star}, nil
}

// Match reports whether a whole text matches, in time linear in its length. The earliest position of each part leaves the
// most for the next one.
func (w Wildcard) Match(text string) bool {
	if len(w.text) > 2*len(text)+1 {
		return false
	}
	part, rest, more := strings.Cut(w.text, w.star)
	if !more {
		return text == part
	}
	text, ok := strings.CutPrefix(text, part)
	for ok {
		if part, rest, more = strings.Cut(rest, w.star); !more {
			return strings.HasSuffix(text, part)
		}
		_, text, ok = strings.Cut(text, part)
	}
	return false
}
