package sns

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"hive/fsm"
)

// AWS's limits on a filter policy.
const (
	maxFilterSize         = 256 << 10
	maxFilterKeys         = 5
	maxFilterCombinations = 150
	maxFilterDepth        = 16
)

// filter is a JSON object of a filter policy. All of its parts must match.
type filter struct {
	leaves map[string][]rule // any rule of a key must match
	nested map[string]*filter
	anyOf  []*filter // $or
}

// filterOf returns a subscription's filter policy, or nil if it has none.
func filterOf(x *fsm.Subscription) (*filter, error) {
	text := x.Attributes["FilterPolicy"]
	if text == "" {
		return nil, nil
	}
	f, err := parseFilter(text, x.Attributes["FilterPolicyScope"] == scopeBody)
	if err != nil {
		return nil, invalid("FilterPolicy", err.Error()+".")
	}
	return f, nil
}

func parseFilter(text string, nests bool) (*filter, error) {
	var root map[string]any
	if len(text) > maxFilterSize || json.Unmarshal([]byte(text), &root) != nil {
		return nil, errors.New("it must be a JSON object of at most 256 KiB")
	}
	f, err := compileFilter(root, nests, 1)
	if err != nil {
		return nil, err
	}
	if keys, combinations := f.complexity(); keys > maxFilterKeys {
		return nil, errors.New("it can have at most 5 keys")
	} else if combinations > maxFilterCombinations {
		return nil, errors.New("it can have at most 150 combinations of values")
	}
	return f, nil
}

func compileFilter(object map[string]any, nests bool, depth int) (*filter, error) {
	if len(object) == 0 || depth > maxFilterDepth {
		return nil, errors.New("an object is empty or nested too deeply")
	}
	f := &filter{leaves: map[string][]rule{}, nested: map[string]*filter{}}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		var err error
		switch value := object[key].(type) {
		case map[string]any:
			if !nests {
				return nil, errors.New("only the scope MessageBody supports nested objects")
			}
			f.nested[key], err = compileFilter(value, nests, depth+1)
		case []any:
			if key == "$or" {
				f.anyOf, err = compileAlternatives(value, nests, depth)
			} else {
				f.leaves[key], err = compileRules(value)
			}
		default:
			err = errors.New("the value of each key must be an object or an array")
		}
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

func compileAlternatives(values []any, nests bool, depth int) (all []*filter, err error) {
	if len(values) < 2 {
		return nil, errors.New("$or needs at least two objects")
	}
	for _, value := range values {
		object, _ := value.(map[string]any)
		f, err := compileFilter(object, nests, depth+1)
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return all, nil
}

// complexity returns the keys of the longest alternative, and the combinations of values up to just above their limit.
func (f *filter) complexity() (keys, combinations int) {
	combinations = 1
	add := func(k, c int) { keys, combinations = keys+k, min(combinations*c, maxFilterCombinations+1) }
	for _, rules := range f.leaves {
		add(1, len(rules))
	}
	for _, inner := range f.nested {
		add(inner.complexity())
	}
	longest, sum := 0, 0
	for _, alternative := range f.anyOf {
		k, c := alternative.complexity()
		longest, sum = max(longest, k), sum+c
	}
	add(longest, max(sum, 1))
	return keys, combinations
}

// matches reports whether an object passes the filter. object may be nil.
func (f *filter) matches(object map[string]any) bool {
	for key, rules := range f.leaves {
		value, present := object[key]
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.matches(value, present) }) {
			return false
		}
	}
	for key, inner := range f.nested {
		passes := func(value any) bool {
			object, _ := value.(map[string]any)
			return inner.matches(object)
		}
		if !anyElement(object[key], passes) {
			return false
		}
	}
	return len(f.anyOf) == 0 || slices.ContainsFunc(f.anyOf, func(alternative *filter) bool { return alternative.matches(object) })
}

// anyElement applies a test to a value, or to each of its elements if it is an array.
func anyElement(value any, test func(any) bool) bool {
	if all, ok := value.([]any); ok {
		return slices.ContainsFunc(all, func(element any) bool { return anyElement(element, test) })
	}
	return test(value)
}
