// Package match implements the language in which EventBridge's event patterns and SNS's filter policies select JSON
// objects. Sources: "Amazon EventBridge event patterns" and "Amazon SNS subscription filter policies" in AWS's guides.
package match

import (
	"slices"
	"strings"

	"hive/internal/budget"
)

// Rule is a compiled pattern. It is safe for concurrent use.
type Rule struct {
	// Bytes is about the memory that it takes.
	Bytes int
	// Wildcards counts the stars of its wildcard operators.
	Wildcards int

	root *object
}

// object is the condition for an object: all fields must match, and one alternative.
type object struct {
	fields []field
	either []*object // "$or"
}

// field is the condition for a member: an object, or a value that one of the leaves matches.
type field struct {
	name   string
	inside *object
	leaves []leaf
}

// leaf is a condition for a value that is no object or array.
type leaf struct {
	test   test
	tests  int  // that it consists of
	absent bool // it matches if the member has no such value
}

type test func(value any) bool

// Match reports whether an object passes. Unless the dialect is SNSAttributes, the object must come from Nest. Its numbers
// are json.Numbers; SNS's dialects also take float64s.
func (r *Rule) Match(m *budget.Meter, members map[string]any) bool { return r.root.match(m, members) }

func (o *object) match(m *budget.Meter, members map[string]any) bool {
	for i := range o.fields {
		if f := &o.fields[i]; !m.Spend(1+len(f.name)) || !f.match(m, members) {
			return false
		}
	}
	return len(o.either) == 0 || slices.ContainsFunc(o.either, func(o *object) bool { return o.match(m, members) })
}

// match tests a member. One element of an array must meet the whole condition.
func (f *field) match(m *budget.Meter, members map[string]any) bool {
	value, present := members[f.name]
	if f.inside == nil {
		return slices.ContainsFunc(f.leaves, func(l leaf) bool { return l.absent != (present && l.foundIn(m, value)) })
	}
	objects := false
	return anyElement(m, value, func(element any) bool {
		inner, ok := element.(map[string]any)
		objects = objects || ok
		return ok && f.inside.match(m, inner)
	}) || !objects && f.inside.match(m, nil)
}

func (l leaf) foundIn(m *budget.Meter, value any) bool {
	return anyElement(m, value, func(element any) bool {
		_, isObject := element.(map[string]any)
		text, _ := element.(string)
		return !isObject && m.Spend(l.tests*(1+len(text))) && l.test(element)
	})
}

// anyElement applies a test to a value, or to each of its elements if it is an array.
func anyElement(m *budget.Meter, value any, t test) bool {
	if all, ok := value.([]any); ok {
		return m.Spend(len(all)) && slices.ContainsFunc(all, func(element any) bool { return anyElement(m, element, t) })
	}
	return t(value)
}

// Complexity returns the keys of the longest alternative, and the combinations of values up to a million.
func (r *Rule) Complexity() (keys, combinations int) { return r.root.complexity() }

func (o *object) complexity() (keys, combinations int) {
	combinations = 1
	add := func(k, c int) { keys, combinations = keys+k, min(combinations*c, 1e6) }
	for _, f := range o.fields {
		if f.inside != nil {
			add(f.inside.complexity())
			continue
		}
		values := 0
		for _, l := range f.leaves {
			values += l.tests
		}
		add(1, values)
	}
	longest, sum := 0, 0
	for _, alternative := range o.either {
		k, c := alternative.complexity()
		longest, sum = max(longest, k), sum+c
	}
	add(longest, max(sum, 1))
	return keys, combinations
}

// maxDots bounds the objects that one name stands for. A name with more is taken as it is.
const maxDots = 16

func splitName(name string) (head, rest string, ok bool) {
	head, rest, ok = strings.Cut(name, ".")
	return head, rest, ok && strings.Count(rest, ".") < maxDots
}

// Nest changes each member "a.b" of a decoded document into the member b of an object a, because AWS does not tell them
// apart.
func Nest(document any) {
	switch document := document.(type) {
	case []any:
		for _, element := range document {
			Nest(element)
		}
	case map[string]any:
		for name, value := range document {
			if head, rest, ok := splitName(name); ok {
				delete(document, name)
				addMember(objectAt(document, head), rest, value)
			}
		}
		for _, value := range document {
			Nest(value)
		}
	}
}

// objectAt returns an object among the values of a member. It adds one if necessary.
func objectAt(members map[string]any, name string) map[string]any {
	value := members[name]
	if all, _ := value.([]any); len(all) > 0 {
		value = all[len(all)-1]
	}
	inner, ok := value.(map[string]any)
	if !ok {
		inner = map[string]any{}
		addMember(members, name, inner)
	}
	return inner
}

// addMember keeps the value that the member already has.
func addMember(members map[string]any, name string, value any) {
	if old, ok := members[name]; ok {
		value = []any{old, value}
	}
	members[name] = value
}
