package match

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
)

func (c compiler) operator(name string, operand any) (l leaf, err error) {
	l.tests = 1
	switch name {
	case "exists":
		exists, ok := operand.(bool)
		if !ok {
			return l, errors.New("exists must be true or false")
		}
		l.test, l.absent = func(any) bool { return true }, !exists
	case "numeric":
		l.test, err = c.numeric(operand)
	case "anything-but":
		if inner, ok := operand.(map[string]any); ok {
			return c.noneMatches(onlyMember(inner))
		}
		l.test, err = c.noneEquals(c.listOf(operand))
	default:
		l.test, err = c.text(name, operand)
	}
	return l, err
}

// number returns a value as the dialect orders it.
func (c compiler) number(value any) (float64, bool) {
	n, ok := value.(float64)
	if text, isText := value.(json.Number); isText {
		parsed, err := text.Float64()
		n, ok = parsed, err == nil
	}
	if c.dialect != EventBridge {
		n = math.Round(n * 1e5)
	}
	return n, ok
}

// canonical returns the same for all values that the dialect takes as equal.
func (c compiler) canonical(value any) any {
	if c.dialect != EventBridge {
		if n, ok := c.number(value); ok {
			return n
		}
	}
	return value
}

func (c compiler) listOf(operand any) []any {
	values, ok := operand.([]any)
	if !ok {
		values = []any{operand}
	}
	c.rule.Bytes += partBytes * len(values)
	return values
}

func (c compiler) noneEquals(values []any) (test, error) {
	if len(values) == 0 && c.dialect == EventBridge {
		return nil, errEmpty
	}
	excluded := map[any]bool{}
	for _, value := range values {
		switch value.(type) {
		case string, json.Number:
			excluded[c.canonical(value)] = true
		default:
			return nil, errors.New("anything-but takes strings, numbers, or an operator")
		}
	}
	return func(value any) bool { return !excluded[c.canonical(value)] }, nil
}

func (c compiler) noneMatches(name string, operands any) (leaf, error) {
	var all []test
	for _, operand := range c.listOf(operands) {
		t, err := c.text(name, operand)
		if err != nil {
			return leaf{}, err
		}
		all = append(all, t)
	}
	if len(all) == 0 {
		return leaf{}, errEmpty
	}
	return leaf{tests: len(all), test: func(value any) bool {
		return !slices.ContainsFunc(all, func(t test) bool { return t(value) })
	}}, nil
}

var comparisons = map[string]func(a, b float64) bool{
	"=":  func(a, b float64) bool { return a == b },
	"<":  func(a, b float64) bool { return a < b },
	"<=": func(a, b float64) bool { return a <= b },
	">":  func(a, b float64) bool { return a > b },
	">=": func(a, b float64) bool { return a >= b },
}

var errNumeric = errors.New(`numeric takes one or two pairs of a comparison and a number, such as [">", 0, "<=", 5]`)

func (c compiler) numeric(operand any) (test, error) {
	terms, _ := operand.([]any)
	if len(terms) != 2 && len(terms) != 4 {
		return nil, errNumeric
	}
	var bounds []func(float64) bool
	for pair := range slices.Chunk(terms, 2) {
		name, _ := pair[0].(string)
		compare := comparisons[name]
		limit, ok := c.number(pair[1])
		if !ok || compare == nil {
			return nil, errNumeric
		}
		bounds = append(bounds, func(n float64) bool { return compare(n, limit) })
	}
	return func(value any) bool {
		n, ok := c.number(value)
		return ok && !slices.ContainsFunc(bounds, func(within func(float64) bool) bool { return !within(n) })
	}, nil
}

// text compiles an operator that only strings can meet.
func (c compiler) text(name string, operand any) (test, error) {
	fold := func(s string) string { return s }
	inner, _ := operand.(map[string]any)
	if option, folded := onlyMember(inner); option == "equals-ignore-case" && (name == "prefix" || name == "suffix") {
		operand, fold = folded, strings.ToLower
	}
	want, ok := operand.(string)
	matches, err := c.textOperator(name, fold(want))
	if err == nil && !ok {
		err = fmt.Errorf("%s requires a string", name)
	}
	return func(value any) bool {
		text, ok := value.(string)
		return ok && matches(fold(text))
	}, err
}

func (c compiler) textOperator(name, want string) (func(string) bool, error) {
	switch name {
	case "prefix":
		return func(text string) bool { return strings.HasPrefix(text, want) }, nil
	case "suffix":
		return func(text string) bool { return strings.HasSuffix(text, want) }, nil
	case "equals-ignore-case":
		return func(text string) bool { return strings.EqualFold(text, want) }, nil
	case "wildcard":
		if c.rule.Wildcards += strings.Count(want, "*"); c.dialect != EventBridge {
			return NewWildcard(want).Match, nil
		}
		w, err := escapedWildcard(want)
		return w.Match, err
	case "cidr":
		network, err := netip.ParsePrefix(want)
		if err != nil {
			return nil, errors.New("cidr takes a CIDR block, such as 10.0.0.0/24")
		}
		return func(text string) bool {
			a, err := netip.ParseAddr(text)
			return err == nil && network.Contains(a)
		}, nil
	}
	return nil, fmt.Errorf("the operator %.30q is unknown, or is not alone in its object", name)
}
