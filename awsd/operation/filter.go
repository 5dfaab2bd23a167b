package operation

import (
	"maps"
	"slices"
	"strings"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/match"
)

// maxFilterValues is how many values the filters of one request can have together, as in EC2.
const maxFilterValues = 200

const (
	// maxFilterLength is more than any value that a filter looks at.
	maxFilterLength = 2048
	// maxBacktracking bounds the characters of a request's values that may be tried at every position of a text.
	maxBacktracking = 512
)

// Filter is one filter of a request.
type Filter struct {
	Name   *string
	Values []string
}

// Filters say what the filters of one listing look at.
type Filters[T any] struct {
	// Names are the documented names, with the values that a row has for each. A name that is about nothing here looks at no
	// value, and so matches nothing. Any other name is refused, so that a misspelled filter never returns everything.
	Names map[string]func(T) []string
	Tags  func(T) []fsm.Tag // for tag:KEY, tag-key and tag-value; nil where the resource has no tags
}

// Compile makes one test of a request's filters: all filters must hold, and of each at least one value. A value may
// have * for any characters and ? for one; a backslash takes the next character as it is.
// Source: "List and filter your resources", Amazon EC2 User Guide.
func (t Filters[T]) Compile(codes *protocol.Parameters, filters []Filter) (func(T) bool, error) {
	known := func(name string) bool { _, ok := t.Names[name]; return ok }
	if err := checkFilters(codes, filters, t.Tags != nil, known); err != nil {
		return nil, err
	}
	return func(x T) bool {
		for _, f := range filters {
			var values []string
			if of, ok := t.Names[*f.Name]; ok {
				values = of(x)
			} else {
				values = tagValues(*f.Name, t.Tags(x))
			}
			if !anyMatch(f.Values, values) {
				return false
			}
		}
		return true
	}, nil
}

// checkFilters refuses unknown names and too many values. It is not generic, so that it is compiled only once.
func checkFilters(codes *protocol.Parameters, filters []Filter, tagged bool, known func(string) bool) error {
	count, backtracking := 0, 0
	for _, f := range filters {
		if f.Name == nil || *f.Name == "" {
			return codes.Missing("Filter.Name")
		}
		name := *f.Name
		byTag := strings.HasPrefix(name, "tag:") || name == "tag-key" || name == "tag-value"
		if !known(name) && !(tagged && byTag) {
			return codes.Invalid("The filter '%s' is invalid", name)
		}
		if count += len(f.Values); count > maxFilterValues {
			return codes.ManyFilters(maxFilterValues)
		}
		for _, value := range f.Values {
			if _, tail, _ := strings.Cut(value, "*"); !onlyStars(value) {
				backtracking += len(tail)
			}
			if len(value) > maxFilterLength || backtracking > maxBacktracking {
				return codes.Invalid("The values of the filter '%s' are too long. Use shorter ones with fewer wildcards.", name)
			}
		}
	}
	return nil
}

// tagValues returns what the filter tag:KEY, tag-key or tag-value looks at.
func tagValues(name string, tags []fsm.Tag) (out []string) {
	for _, tag := range tags {
		if name == "tag-key" {
			out = append(out, tag.Key)
		} else if name == "tag-value" || tag.Key == strings.TrimPrefix(name, "tag:") {
			out = append(out, tag.Value)
		}
	}
	return out
}

// All are the names that can be asked for, in order; those of tags stand for any key.
func (t Filters[T]) All() []string {
	names := slices.Sorted(maps.Keys(t.Names))
	if t.Tags != nil {
		names = append(names, "tag:KEY", "tag-key", "tag-value")
	}
	return names
}

func anyMatch(patterns, values []string) bool {
	for _, p := range patterns {
		for _, v := range values {
			if wildcard(p, v) {
				return true
			}
		}
	}
	return false
}

func onlyStars(pattern string) bool { return !strings.ContainsAny(pattern, `?\`) }

// wildcard tells whether pattern matches all of s. It goes back to the last * alone, so its work is bounded by the
// product of the lengths.
func wildcard(pattern, s string) bool {
	if onlyStars(pattern) {
		return match.NewWildcard(pattern).Match(s)
	}
	p, v := []rune(pattern), []rune(s)
	i, j, star, mark := 0, 0, -1, 0
	for j < len(v) {
		switch {
		case i < len(p) && p[i] == '*':
			star, mark = i, j
			i++
			continue
		case i < len(p) && p[i] == '\\' && i+1 < len(p):
			if p[i+1] == v[j] {
				i, j = i+2, j+1
				continue
			}
		case i < len(p) && (p[i] == '?' || p[i] == v[j]):
			i, j = i+1, j+1
			continue
		}
		if star < 0 {
			return false
		}
		mark++
		i, j = star+1, mark
	}
	for i < len(p) && p[i] == '*' {
		i++
	}
	return i == len(p)
}
