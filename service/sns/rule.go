package sns

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
)

// rule is an element of the array of a key in a filter policy. Source: "Amazon SNS subscription filter policies", Amazon
// SNS Developer Guide.
type rule struct {
	test   test // of a value that is no array or object
	absent bool // it matches if the key has no such value
}

type test func(value any) bool

func (r rule) matches(value any, present bool) bool {
	found := present && anyElement(value, func(element any) bool {
		_, object := element.(map[string]any)
		return !object && r.test(element)
	})
	return found != r.absent
}

func compileRules(values []any) (all []rule, err error) {
	if len(values) == 0 {
		return nil, errors.New("empty arrays are not allowed")
	}
	for _, value := range values {
		r, err := compileRule(value)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

func compileRule(value any) (r rule, err error) {
	switch value := value.(type) {
	case []any:
		return r, errors.New("a value must be a string, a number, true, false, null or an operator")
	case map[string]any:
		name, operand := onlyMember(value)
		if exists, ok := operand.(bool); ok && name == "exists" {
			return rule{test: func(any) bool { return true }, absent: !exists}, nil
		}
		if r.test = compileOperator(name, operand); r.test == nil {
			return r, fmt.Errorf("the operator %.30q is unknown, is not alone in its object, or has an invalid operand", name)
		}
		return r, nil
	case float64:
		return rule{test: compileRange([]any{"=", value})}, nil
	}
	return rule{test: func(other any) bool { return other == value }}, nil
}

// coarse keeps the five decimal places that AWS compares.
func coarse(n float64) float64 { return math.Round(n * 1e5) }

// onlyMember returns "" unless an object has exactly one member.
func onlyMember(object map[string]any) (name string, value any) {
	for name, value := range object {
		if len(object) == 1 {
			return name, value
		}
	}
	return "", nil
}

// compileOperator returns nil for an invalid operator.
func compileOperator(name string, operand any) test {
	switch name {
	case "anything-but":
		return compileNegation(operand)
	case "numeric":
		return compileRange(operand)
	}
	pattern, ok := operand.(string)
	match := stringMatcher(name, pattern)
	if !ok || match == nil {
		return nil
	}
	return func(value any) bool {
		text, ok := value.(string)
		return ok && match(text)
	}
}

func stringMatcher(name, pattern string) func(string) bool {
	switch name {
	case "prefix":
		return func(text string) bool { return strings.HasPrefix(text, pattern) }
	case "suffix":
		return func(text string) bool { return strings.HasSuffix(text, pattern) }
	case "equals-ignore-case":
		return func(text string) bool { return strings.EqualFold(text, pattern) }
	case "wildcard":
		parts := strings.Split(pattern, "*")
		return func(text string) bool { return matchesParts(text, parts) }
	case "cidr":
		if network, err := netip.ParsePrefix(pattern); err == nil {
			return func(text string) bool {
				a, err := netip.ParseAddr(text)
				return err == nil && network.Contains(a)
			}
		}
	}
	return nil
}

// matchesParts reports whether a text consists of the parts with anything between them.
func matchesParts(text string, parts []string) bool {
	rest, ok := strings.CutPrefix(text, parts[0])
	if len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, rest, ok = strings.Cut(rest, part)
		}
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

func compileNegation(operand any) test {
	values, isList := operand.([]any)
	if object, ok := operand.(map[string]any); ok {
		name, inner := onlyMember(object)
		if _, isText := inner.(string); !isText || name == "anything-but" {
			return nil
		}
		if excluded := compileOperator(name, inner); excluded != nil {
			return func(value any) bool { return !excluded(value) }
		}
		return nil
	} else if !isList {
		values = []any{operand}
	}
	excluded := map[any]bool{}
	for _, value := range values {
		switch value.(type) {
		case string, float64:
			excluded[value] = true
		default:
			return nil
		}
	}
	return func(value any) bool { return !excluded[value] }
}

func compileRange(operand any) test {
	terms, _ := operand.([]any)
	if len(terms) != 2 && len(terms) != 4 {
		return nil
	}
	var bounds []func(float64) bool
	for pair := range slices.Chunk(terms, 2) {
		comparison, _ := pair[0].(string)
		limit, ok := pair[1].(float64)
		if !ok || !slices.Contains([]string{"=", "<", "<=", ">", ">="}, comparison) {
			return nil
		}
		bounds = append(bounds, func(n float64) bool {
			n, limit := coarse(n), coarse(limit)
			return n < limit && comparison[0] == '<' || n > limit && comparison[0] == '>' || n == limit && strings.HasSuffix(comparison, "=")
		})
	}
	return func(value any) bool {
		n, ok := value.(float64)
		return ok && !slices.ContainsFunc(bounds, func(within func(float64) bool) bool { return !within(n) })
	}
}
