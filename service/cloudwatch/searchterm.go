package cloudwatch

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"hive/service/cloudwatch/points"
)

// candidate is a metric that a search examines.
type candidate struct {
	points.Series
	cost int // of the comparisons so far
}

// matcher reports whether a metric matches a part of a search expression.
type matcher func(*candidate) bool

// searchParser compiles a search expression. Source: "CloudWatch search expression syntax", CloudWatch User Guide.
type searchParser struct {
	tokens []string
	depth  int
	err    error // the first one
}

var (
	searchToken = regexp.MustCompile(`"(?:\\.|[^"\\])*"|[{}()="]|[^\s{}()=",]+`)
	escaped     = regexp.MustCompile(`\\(["'\\()])`)
)

// parseSearch returns the namespace of the expression's schema, if it has one, and its matcher.
func parseSearch(text string) (namespace string, m matcher, err error) {
	p := &searchParser{tokens: searchToken.FindAllString(text, -1)}
	var parts []matcher
	if p.accept("{") {
		namespace, _ = p.word()
		parts = append(parts, p.schema(namespace))
	}
	if len(p.tokens) > 0 || parts == nil {
		parts = append(parts, p.or(""))
	}
	if len(p.tokens) > 0 {
		p.fail("has an unexpected " + p.tokens[0])
	}
	return namespace, allOf(parts), p.err
}

// fail records an error and drops the remaining input, which ends all loops.
func (p *searchParser) fail(why string) { p.err, p.tokens = cmp.Or(p.err, errors.New(why)), nil }

func (p *searchParser) accept(token string) bool {
	if len(p.tokens) == 0 || p.tokens[0] != token {
		return false
	}
	p.tokens = p.tokens[1:]
	return true
}

// word takes a name or a value. It is exact if it is in double quotes.
func (p *searchParser) word() (text string, exact bool) {
	if len(p.tokens) == 0 {
		p.fail("ends unexpectedly")
		return "", false
	}
	text, p.tokens = p.tokens[0], p.tokens[1:]
	if len(text) == 1 && strings.ContainsAny(text, `{}()="`) {
		p.fail("has an unexpected " + text)
	} else if text[0] == '"' {
		return escaped.ReplaceAllString(text[1:len(text)-1], "$1"), true
	}
	return text, false
}

// schema reads dimension names up to the closing brace. A metric must have exactly these.
func (p *searchParser) schema(namespace string) matcher {
	names := map[string]bool{}
	for p.err == nil && !p.accept("}") {
		name, _ := p.word()
		names[name] = true
	}
	return func(c *candidate) bool {
		return c.Namespace == namespace && len(c.Dimensions) == len(names) &&
			!slices.ContainsFunc(c.Dimensions, func(d points.Dimension) bool { return !names[d.Name] })
	}
}

// or reads alternatives. property is the name before an enclosing "=", or "".
func (p *searchParser) or(property string) matcher {
	parts := []matcher{p.and(property)}
	for p.accept("OR") {
		parts = append(parts, p.and(property))
	}
	return func(c *candidate) bool { return slices.ContainsFunc(parts, func(m matcher) bool { return m(c) }) }
}

func (p *searchParser) and(property string) matcher {
	parts := []matcher{p.term(property)}
	for len(p.tokens) > 0 && p.tokens[0] != "OR" && p.tokens[0] != ")" {
		p.accept("AND")
		parts = append(parts, p.term(property))
	}
	return allOf(parts)
}

func allOf(parts []matcher) matcher {
	return func(c *candidate) bool { return !slices.ContainsFunc(parts, func(m matcher) bool { return !m(c) }) }
}

func (p *searchParser) term(property string) matcher {
	if p.depth++; p.depth > maxNesting {
		p.fail("is nested too deeply")
	}
	defer func() { p.depth-- }()
	if p.accept("NOT") {
		m := p.term(property)
		return func(c *candidate) bool { return !m(c) }
	}
	if p.accept("(") {
		m := p.or(property)
		if !p.accept(")") {
			p.fail("has a parenthesis that is not closed")
		}
		return m
	}
	text, exact := p.word()
	if property == "" && p.accept("=") {
		return p.term(text)
	}
	return matchWord(property, text, exact)
}

// matchWord compares a word with one property of a metric, or with all of its names and values.
func matchWord(property, text string, exact bool) matcher {
	if property == ":aws.AccountId" {
		return func(c *candidate) bool { c.cost++; return text == c.Account || text == "LOCAL" }
	}
	tokens := tokenize(text)
	return func(c *candidate) bool {
		matches := func(name, value string) bool {
			if c.cost++; property != "" && property != name {
				return false
			}
			if exact {
				return value == text
			}
			c.cost += len(value)
			has := tokenize(value)
			return strings.Contains(has, tokens) || strings.ReplaceAll(has, " ", "") == strings.TrimSpace(tokens)
		}
		return matches("MetricName", c.Name) || matches("Namespace", c.Namespace) ||
			slices.ContainsFunc(c.Dimensions, func(d points.Dimension) bool {
				return matches(d.Name, d.Value) || matches("", d.Name)
			})
	}
}

// tokenize splits a name at changes of case, at digits and at punctuation: "SDBFailure-2" gives " sdb failure 2 ".
func tokenize(name string) string {
	in, out := []rune(" "+name+" "), []rune{' '}
	for i := 1; i < len(in); i++ {
		before, r := in[i-1], in[i]
		alphanumeric := unicode.IsLetter(r) || unicode.IsDigit(r)
		boundary := !alphanumeric || unicode.IsDigit(r) != unicode.IsDigit(before) ||
			unicode.IsUpper(r) && (unicode.IsLower(before) || unicode.IsLower(in[i+1]))
		if boundary && out[len(out)-1] != ' ' {
			out = append(out, ' ')
		}
		if alphanumeric {
			out = append(out, unicode.ToLower(r))
		}
	}
	return string(out)
}
