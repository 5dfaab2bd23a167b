package pattern

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hive/internal/budget"
	"hive/internal/match"
)

// condition tests a JSON object, or the text of a column.
type condition func(m *budget.Meter, subject any) bool

// operand returns the values that a name has in a subject.
type operand func(m *budget.Meter, subject any) []any

// parser reads conditions, in which && binds more tightly than ||.
type parser struct {
	of      *Pattern
	tokens  []string
	operand func(name string) (operand, error)
}

var conditionToken = regexp.MustCompile(`^(?:` + quotedText + `|` + regexText + `|&&|\|\||[!<>]=|[=<>(),]|(?:\['[^']*'\]|[^\s=!<>(),&|"])+)`)

// next consumes a token. It returns "" at the end.
func (p *parser) next() (token string) {
	if len(p.tokens) > 0 {
		token, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return token
}

func (p *parser) at(token string) bool {
	return len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], token)
}

func (p *parser) accept(token string) bool { return p.at(token) && p.next() != "" }

func (p *parser) either() (condition, error) {
	return p.list("||", true, func() (condition, error) { return p.list("&&", false, p.primary) })
}

// list reads conditions with an operator between them. The first one whose result is decisive ends their evaluation.
func (p *parser) list(operator string, decisive bool, read func() (condition, error)) (condition, error) {
	var all []condition
	for more := true; more; more = p.accept(operator) {
		c, err := read()
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return func(m *budget.Meter, subject any) bool {
		return slices.ContainsFunc(all, func(c condition) bool { return c(m, subject) == decisive }) == decisive
	}, nil
}

func (p *parser) primary() (condition, error) {
	if p.accept("(") {
		c, err := p.either()
		if err == nil && !p.accept(")") {
			err = errors.New("a parenthesis is not closed")
		}
		return c, err
	}
	values, err := p.operand(p.next())
	if err != nil {
		return nil, err
	}
	if len(p.tokens) > 1 && strings.EqualFold(p.tokens[0]+" "+p.tokens[1], "NOT EXISTS") {
		p.tokens = p.tokens[2:]
		return func(m *budget.Meter, subject any) bool { return len(values(m, subject)) == 0 }, nil
	}
	test, err := p.comparison(p.next(), p.next())
	return func(m *budget.Meter, subject any) bool {
		return slices.ContainsFunc(values(m, subject), func(value any) bool {
			text, _ := textOf(value)
			return m.Spend(1+len(text)) && test(m, value)
		})
	}, err
}

var constants = map[string]any{"TRUE": true, "FALSE": false, "NULL": nil}

func (p *parser) comparison(operator, token string) (condition, error) {
	constant, isConstant := constants[strings.ToUpper(token)]
	limit, notNumber := strconv.ParseFloat(token, 64)
	switch {
	case token == "" || strings.Contains("=<>(),&|!", token[:1]):
	case strings.EqualFold(operator, "IS") && isConstant:
		return func(_ *budget.Meter, value any) bool { return value == constant }, nil
	case operator == "=" || operator == "!=":
		equal, err := p.equality(token)
		return func(m *budget.Meter, value any) bool {
			text, ok := textOf(value)
			return ok && equal(m, text) == (operator == "=")
		}, err
	case notNumber == nil && slices.Contains([]string{"<", "<=", ">", ">="}, operator):
		return func(_ *budget.Meter, value any) bool {
			text, _ := textOf(value)
			n, err := strconv.ParseFloat(text, 64)
			return err == nil && (n < limit && operator[0] == '<' || n > limit && operator[0] == '>' || n == limit && len(operator) == 2)
		}, nil
	}
	return nil, fmt.Errorf("%.30q is not a comparison", operator+" "+token)
}

// equality compares with a number, a regular expression, or a text in which * stands for anything.
func (p *parser) equality(token string) (textTest, error) {
	if want, err := strconv.ParseFloat(token, 64); err == nil {
		return func(_ *budget.Meter, text string) bool {
			n, err := strconv.ParseFloat(text, 64)
			return text == token || err == nil && n == want
		}, nil
	}
	want, re, err := p.of.literal(token)
	if re != nil {
		return re.Match, nil
	}
	wildcard := match.NewWildcard(want)
	return func(_ *budget.Meter, text string) bool { return wildcard.Match(text) }, err
}
