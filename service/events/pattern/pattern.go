// Package pattern selects events by an EventBridge event pattern or by a glob on the event's subject. It is pure: the
// result depends only on the pattern and the event.
package pattern

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// ErrInvalid means that a text is not a valid pattern.
var ErrInvalid = errors.New("invalid event pattern")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// Limits of a pattern. EventBridge accepts 2048 characters.
const (
	maxLength = 16 << 10
	maxDepth  = 64
)

// Pattern is a parsed pattern.
type Pattern struct {
	glob []string // tokens of a glob; nil for an event pattern
	root object
}

// Parse parses an EventBridge event pattern ("Amazon EventBridge event patterns": a JSON object) or a glob on the
// subject. A glob consists of words separated by dots. In a word, * matches any characters and ? matches one. The word
// ** matches any number of words, and > at the end matches the rest. Parse returns ErrInvalid.
func Parse(text string) (*Pattern, error) {
	text = strings.TrimSpace(text)
	switch {
	case text == "":
		return nil, invalid("it is empty")
	case len(text) > maxLength:
		return nil, invalid("it has more than %d characters", maxLength)
	case text[0] != '{':
		return parseGlob(text)
	}
	value, err := decode([]byte(text))
	if err != nil {
		return nil, invalid("%v", err)
	}
	fields, ok := value.(map[string]any)
	if !ok {
		return nil, invalid("it is not a JSON object")
	}
	root, err := parseObject(fields, "", 0)
	if err != nil {
		return nil, err
	}
	return &Pattern{root: root}, nil
}

// Match reports whether the pattern selects an event. event is its JSON, which a glob does not need. An event pattern
// never matches invalid JSON.
func (p *Pattern) Match(subject string, event []byte) bool {
	if p.glob != nil {
		return matchTokens(p.glob, strings.Split(subject, "."))
	}
	value, err := decode(event)
	if err != nil {
		return false
	}
	fields, ok := value.(map[string]any)
	return ok && p.root.match(fields)
}

// decode parses one JSON value. It keeps the original text of numbers.
func decode(raw []byte) (any, error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	var value any
	if err := dec.Decode(&value); err != nil {
		return nil, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more than one JSON value")
	}
	return value, nil
}

// object is the condition for an object: all fields must match, and one alternative of each "$or".
type object struct {
	fields map[string]field
	either [][]object // "$or"
}

// field is the condition for one field: an object, or a value that one of the leaves matches.
type field struct {
	inside *object
	leaves []leaf
}

func parseObject(fields map[string]any, path string, depth int) (object, error) {
	out := object{fields: map[string]field{}}
	if len(fields) == 0 {
		return out, invalid("%s is empty", name(path))
	}
	if depth > maxDepth {
		return out, invalid("%s is nested too deeply", name(path))
	}
	for key, value := range fields {
		at := strings.TrimPrefix(path+"."+key, ".")
		switch value := value.(type) {
		case map[string]any:
			inside, err := parseObject(value, at, depth+1)
			if err != nil {
				return out, err
			}
			out.fields[key] = field{inside: &inside}
		case []any:
			if alternatives, ok, err := parseOr(key, value, path, depth); ok || err != nil {
				if err != nil {
					return out, err
				}
				out.either = append(out.either, alternatives)
				continue
			}
			leaves, err := parseLeaves(value, at)
			if err != nil {
				return out, err
			}
			out.fields[key] = field{leaves: leaves}
		default:
			return out, invalid("%s must be an array of values, or an object", name(at))
		}
	}
	return out, nil
}

func name(path string) string {
	if path == "" {
		return "the pattern"
	}
	return fmt.Sprintf("%q", path)
}

// parseOr parses the alternatives of "$or": two or more objects.
func parseOr(key string, values []any, path string, depth int) ([]object, bool, error) {
	if key != "$or" {
		return nil, false, nil
	}
	if len(values) < 2 {
		return nil, false, invalid("$or requires at least two patterns")
	}
	var out []object
	for _, v := range values {
		fields, ok := v.(map[string]any)
		if !ok {
			return nil, false, invalid("$or must contain only patterns")
		}
		o, err := parseObject(fields, path, depth+1)
		if err != nil {
			return nil, false, err
		}
		out = append(out, o)
	}
	return out, true, nil
}

func (o *object) match(fields map[string]any) bool {
	for key, f := range o.fields {
		value, there := fields[key]
		if !f.match(value, there) {
			return false
		}
	}
	for _, alternatives := range o.either {
		if !anyMatches(alternatives, fields) {
			return false
		}
	}
	return true
}

func anyMatches(alternatives []object, fields map[string]any) bool {
	for i := range alternatives {
		if alternatives[i].match(fields) {
			return true
		}
	}
	return false
}

// match tests a field's value. An array matches if one of its elements does. If the pattern is an object, one element
// must match all of it.
func (f *field) match(value any, there bool) bool {
	if f.inside != nil {
		return f.matchInside(value, there)
	}
	if _, isObject := value.(map[string]any); isObject {
		there = false // leaves test values; EventBridge does not see an object as a value
	}
	for _, l := range f.leaves {
		if l.absent {
			if !there {
				return true
			}
			continue
		}
		if there && matchAny(l, value) {
			return true
		}
	}
	return false
}

func (f *field) matchInside(value any, there bool) bool {
	switch value := value.(type) {
	case map[string]any:
		return f.inside.match(value)
	case []any:
		for _, element := range value {
			if fields, ok := element.(map[string]any); ok && f.inside.match(fields) {
				return true
			}
		}
		return false
	}
	return f.inside.match(nil) // conditions for missing fields may match
}

func matchAny(l leaf, value any) bool {
	list, isList := value.([]any)
	if !isList {
		return l.match(value)
	}
	if l.exists {
		return true
	}
	for _, element := range list {
		if matchAny(l, element) {
			return true
		}
	}
	return false
}
