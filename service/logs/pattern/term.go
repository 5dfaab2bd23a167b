package pattern

import (
	"regexp"
	"slices"
	"strings"
)

// terms is a pattern for unstructured events.
type terms struct{ all, none, some []func(string) bool }

var termToken = regexp.MustCompile(`^[?-]?(?:` + quotedText + `|` + regexText + `|[^\s"]+)`)

func parseTerms(text string) (Pattern, error) {
	tokens, err := scan(termToken, text)
	if text == `" "` { // the documented way to match everything
		tokens = nil
	}
	p := &terms{}
	for _, token := range tokens {
		list := &p.all
		if len(token) > 1 && token[0] == '?' {
			list, token = &p.some, token[1:]
		} else if len(token) > 1 && token[0] == '-' {
			list, token = &p.none, token[1:]
		}
		switch part, re, err := literal(token); {
		case err != nil:
			return nil, err
		case re != nil:
			*list = append(*list, re.MatchString)
		default:
			*list = append(*list, func(text string) bool { return strings.Contains(text, part) })
		}
	}
	if len(p.all)+len(p.none) > 0 { // as in AWS
		p.some = nil
	}
	return p, err
}

func (p *terms) Match(e *Event) (Fields, bool) {
	found := func(term func(string) bool) bool { return term(e.text) }
	missing := func(term func(string) bool) bool { return !term(e.text) }
	return Fields{}, !slices.ContainsFunc(p.all, missing) && !slices.ContainsFunc(p.none, found) &&
		(len(p.some) == 0 || slices.ContainsFunc(p.some, found))
}

func (*terms) Has(string) bool { return false }
