package pattern

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hive/internal/budget"
)

// objectIn returns the JSON object in a message, or nil. As in AWS, text such as a timestamp may precede it.
func objectIn(text string) any {
	var object map[string]any
	decoder := json.NewDecoder(strings.NewReader(text[max(strings.IndexByte(text, '{'), 0):]))
	if decoder.UseNumber(); decoder.Decode(&object) != nil || object == nil {
		return nil
	}
	return object
}

// selector is a path of member names and array indexes. * stands for all of them.
type selector []string

var selectorStep = regexp.MustCompile(`^(?:\.?\['([^']*)'\]|\[(\d+|\*)\]|\.([^.\[\]]+))`)

func parseSelector(text string) (path selector, err error) {
	rest, ok := strings.CutPrefix(text, "$")
	for ok && (rest != "" || path == nil) {
		step := selectorStep.FindStringSubmatch(rest)
		if ok = step != nil; ok {
			path, rest = append(path, step[1]+step[2]+step[3]), rest[len(step[0]):]
		}
	}
	if !ok {
		return nil, fmt.Errorf("%.30q is not a selector such as $.name", text)
	}
	return path, nil
}

func (path selector) in(m *budget.Meter, value any) (found []any) {
	if len(path) == 0 {
		return []any{value}
	}
	var next []any
	switch step := path[0]; value := value.(type) {
	case map[string]any:
		if member, ok := value[step]; step == "*" {
			next = slices.Collect(maps.Values(value))
		} else if ok {
			next = []any{member}
		}
	case []any:
		if i, err := strconv.Atoi(step); step == "*" {
			next = value
		} else if err == nil && 0 <= i && i < len(value) {
			next = value[i : i+1]
		}
	}
	if !m.Spend(len(next)) {
		return nil
	}
	for _, inner := range next {
		found = append(found, path[1:].in(m, inner)...)
	}
	return found
}

// jsonPattern is a pattern for JSON events.
type jsonPattern struct{ test condition }

func parseJSON(of *Pattern, text string) (matcher, error) {
	tokens, err := scan(conditionToken, text)
	if err != nil {
		return nil, err
	}
	p := &parser{of, tokens, func(name string) (operand, error) {
		path, err := parseSelector(name)
		return path.in, err
	}}
	test, err := p.either()
	if err == nil && len(p.tokens) > 0 {
		err = fmt.Errorf("%.30q is not expected", p.next())
	}
	return jsonPattern{test}, err
}

func (p jsonPattern) Match(e *Event) (Fields, bool) {
	if !e.meter.Spend(len(e.text)) {
		return Fields{}, false
	}
	return Fields{object: e.object()}, e.object() != nil && p.test(e.meter, e.object())
}

func (jsonPattern) Has(field string) bool {
	path, err := parseSelector(field)
	return err == nil && !slices.Contains(path, "*")
}
