package match

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// Dialect is a service's variant of the language.
type Dialect int

// In SNS, numbers are equal up to five decimal places, and wildcards have no escapes. In EventBridge, numbers are equal
// only if they are written alike.
const (
	EventBridge Dialect = iota
	SNSBody
	SNSAttributes // without nested objects
)

const (
	maxDepth = 64
	// partBytes is about the memory of a compiled name or value, without its text.
	partBytes = 128
)

// Decode parses one JSON object, and keeps the text of its numbers.
func Decode(raw []byte) (members map[string]any, err error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if dec.UseNumber(); dec.Decode(&members) != nil || members == nil {
		return nil, errors.New("it is not a JSON object")
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more than one JSON value")
	}
	return members, nil
}

// Compile parses a pattern, in time and memory that are linear in its length.
func Compile(text string, d Dialect) (*Rule, error) {
	members, err := Decode([]byte(text))
	if err != nil {
		return nil, err
	}
	c := compiler{d, &Rule{Bytes: len(text)}}
	if c.rule.root, err = c.object(members, 0); err != nil {
		return nil, err
	}
	return c.rule, nil
}

type compiler struct {
	dialect Dialect
	rule    *Rule
}

func (c compiler) object(members map[string]any, depth int) (*object, error) {
	if len(members) == 0 || depth > maxDepth {
		return nil, errors.New("an object is empty or nested too deeply")
	}
	o := new(object)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		var err error
		if values, ok := members[name].([]any); ok && name == "$or" {
			o.either, err = c.alternatives(values, depth)
		} else {
			var f field
			f, err = c.field(name, members[name], depth)
			o.fields = append(o.fields, f)
		}
		if err != nil {
			return nil, fmt.Errorf("%.40q: %w", name, err)
		}
	}
	return o, nil
}

func (c compiler) alternatives(values []any, depth int) (all []*object, err error) {
	if len(values) < 2 {
		return nil, errors.New("it needs at least two objects")
	}
	for _, value := range values {
		members, _ := value.(map[string]any)
		o, err := c.object(members, depth+1)
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}

func (c compiler) field(name string, value any, depth int) (f field, err error) {
	c.rule.Bytes += partBytes
	if head, rest, ok := splitName(name); ok && c.dialect != SNSAttributes {
		f, err = c.field(rest, value, depth)
		return field{name: head, inside: &object{fields: []field{f}}}, err
	}
	f.name = name
	switch value := value.(type) {
	case map[string]any:
		if c.dialect == SNSAttributes {
			return f, errors.New("only the scope MessageBody supports nested objects")
		}
		f.inside, err = c.object(value, depth+1)
	case []any:
		f.leaves, err = c.leaves(value)
	default:
		err = errors.New("it must be an array of values, or an object")
	}
	return f, err
}

var errEmpty = errors.New("empty arrays are not allowed")

func (c compiler) leaves(values []any) (all []leaf, err error) {
	if len(values) == 0 {
		return nil, errEmpty
	}
	for _, value := range values {
		l := leaf{tests: 1}
		switch value := value.(type) {
		case []any:
			err = errors.New("nested arrays are not allowed")
		case map[string]any:
			l, err = c.operator(onlyMember(value))
		default:
			want := c.canonical(value)
			l.test = func(value any) bool { return c.canonical(value) == want }
		}
		if err != nil {
			return nil, err
		}
		all, c.rule.Bytes = append(all, l), c.rule.Bytes+partBytes
	}
	return all, nil
}

// onlyMember returns "" unless an object has exactly one member.
func onlyMember(members map[string]any) (name string, value any) {
	for name, value := range members {
		if len(members) == 1 {
			return name, value
		}
	}
	return "", nil
}
