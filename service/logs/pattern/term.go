package pattern

import (
	"regexp"
	"slices"
	"strings"

	"hive/internal/budget"
)

// terms is a pattern for unstructured events.
type terms struct{ all, none, some []textTest }

var termToken = regexp.MustCompile(`^[?-]?(?:` + quotedText + `|` + regexText + `|[^\s"]+)`)

func parseTerms(of *Pattern, text string) (matcher, error) {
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
		switch part, re, err := of.literal(token); {
		case err != nil:
			return nil, err
		case re != nil:
			*list = append(*list, re.Match)
		default:
			*list = append(*list, func(m *budget.Meter, text string) bool { return m.Spend(1+len(text)/8) && strings.Contains(text, part) })
		}
	}
	if len(p.all)+len(p.none) > 0 { // as in AWS
		p.some = nil
	}
	return p, err
}

func (p *terms) Match(e *Event) (Fields, bool) {
	found := func(term textTest) bool { return term(e.meter, e.text) }
	missing := func(term textTest) bool { return !term(e.meter, e.text) }
	return Fields{}, !slices.ContainsFunc(p.all, missing) && !slices.ContainsFunc(p.none, found) &&
		(len(p.some) == 0 || slices.ContainsFunc(p.some, found))
}

func (*terms) Has(string) bool { return false }
