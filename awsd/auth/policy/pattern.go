package policy

import (
	"strings"
	"unicode/utf8"
)

// pattern is a glob that can contain variables. Their values are matched literally.
type pattern struct {
	glob   glob    // if there are no variables
	filled *filled // if there are variables
}

// filled is a pattern with variables, into which the request's values are inserted.
type filled struct {
	parts    []part
	segments []segment // nil if there is a ?
}

// part is a text followed by a variable, which can be missing. Wildcards in the text are the same bytes as in glob.
type part struct {
	text     string
	variable *variable
}

// variable is the content of ${}.
type variable struct {
	key      key
	fallback string
	optional bool // there is a fallback for a missing value
}

// patternSyntax selects the elements that a pattern can contain.
type patternSyntax struct{ wildcards, variables bool }

// compile parses a pattern in UTF-8. ${*}, ${?} and ${$} stand for the characters themselves.
func (y patternSyntax) compile(s string) (pattern, error) {
	var parts []part
	var run []byte
	for i := 0; i < len(s); i++ {
		if !y.variables || !strings.HasPrefix(s[i:], "${") {
			run = append(run, y.token(s[i]))
			continue
		}
		end := strings.IndexByte(s[i:], '}')
		if end < 0 {
			return pattern{}, &MalformedError{legacy, "policy variable in " + quoted(s) + " is not terminated"}
		}
		name := s[i+2 : i+end]
		i += end
		if name == "*" || name == "?" || name == "$" {
			run = append(run, name[0])
			continue
		}
		v, err := newVariable(name)
		if err != nil {
			return pattern{}, err
		}
		parts, run = append(parts, part{string(run), v}), nil
	}
	if parts == nil {
		return pattern{glob: newGlob(string(run))}, nil
	}
	parts = append(parts, part{text: string(run)})
	return pattern{filled: &filled{parts, newSegments(parts)}}, nil
}

// token returns the byte, or the wildcard that it stands for.
func (y patternSyntax) token(b byte) byte {
	switch {
	case y.wildcards && b == '*':
		return star
	case y.wildcards && b == '?':
		return question
	}
	return b
}

// newVariable parses the content of ${}: a condition key, optionally with a default, such as aws:username, 'none'.
func newVariable(s string) (*variable, error) {
	name, fallback, optional := strings.Cut(s, ",")
	k, ok := newKey(strings.TrimSpace(name))
	if !ok {
		return nil, &MalformedError{legacy, "policy variable ${" + s + "} is not supported"}
	}
	v := &variable{key: k, optional: optional}
	if optional {
		fallback = strings.TrimSpace(fallback)
		if len(fallback) < 2 || fallback[0] != '\'' || fallback[len(fallback)-1] != '\'' {
			return nil, &MalformedError{legacy, "the default of policy variable ${" + s + "} must be enclosed in single quotes"}
		}
		v.fallback = fallback[1 : len(fallback)-1]
	}
	return v, nil
}

// value returns the variable's value for the request. ok is false if there is none or more than one.
func (v *variable) value(e *evaluation) (text string, ok bool) {
	found := e.values(&v.key)
	switch found.count() {
	case 0:
		return v.fallback, v.optional
	case 1:
		return found.at(0), true
	}
	return "", false
}

// match tells whether s matches. If a variable has no value or several, the pattern matches nothing. Source: "Policy variables with
// no value" in the IAM user guide.
func (p *pattern) match(e *evaluation, s string) bool {
	if p.filled == nil {
		return p.glob.match(s)
	}
	if p.filled.segments != nil {
		return matchSegments(e, p.filled.segments, s)
	}
	var space [256]byte
	text, ok := p.filled.expand(e, space[:0], len(s))
	return ok && matchBytes(text, s)
}

// matchFolded is match without regard to case, for patterns without wildcards.
func (p *pattern) matchFolded(e *evaluation, s string) bool {
	if p.filled == nil {
		return strings.EqualFold(s, p.glob.head)
	}
	var space [256]byte
	text, ok := p.filled.expand(e, space[:0], utf8.UTFMax*len(s)) // cases of a letter differ in length
	return ok && strings.EqualFold(s, string(text))
}

// expand appends the pattern with the values of its variables. It treats a value that is not UTF-8 as missing, because it could
// contain the bytes of wildcards. It gives up once the values exceed limit bytes, because the result could not match.
func (p *filled) expand(e *evaluation, text []byte, limit int) (_ []byte, ok bool) {
	for i := range p.parts {
		part := &p.parts[i]
		text = append(text, part.text...)
		if part.variable == nil {
			continue
		}
		value, ok := part.variable.value(e)
		if limit -= len(value); !ok || limit < 0 || indexWildcard(value) >= 0 {
			return text, false
		}
		text = append(text, value...)
	}
	return text, true
}
