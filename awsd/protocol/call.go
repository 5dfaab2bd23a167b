package protocol

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// A program that is part of Hive, such as the web console, calls operations of all services in one way: input and output are JSON
// documents with the names of the SDK's members, whatever the service's own protocol is. Times are in RFC 3339, bytes in base64.

// Callable returns an error for an operation that carries a stream, which no document can hold.
func (a *API) Callable(op *Operation) error {
	if err := a.prepare(op); err != nil {
		return err
	}
	streams := func(f field) bool { return !f.ignore && f.codec.kind == kindStream }
	if op.events || slices.ContainsFunc(op.in.fields, streams) || slices.ContainsFunc(op.out.fields, streams) {
		return a.dialect.malformed(op.Name + " is a streaming operation and requires a separate request")
	}
	return nil
}

// ReadCall makes the input of op from a document. Validate comes next. Errors are *Error.
func (a *API) ReadCall(op *Operation, doc []byte) (any, error) {
	if err := a.prepare(op); err != nil {
		return nil, err
	}
	in := reflect.New(op.in.typ)
	value, err := parseJSON(doc)
	if err != nil {
		return nil, a.dialect.malformed(err.Error())
	}
	reader := jsonReader{dialect: a.dialect, lenient: a.lenient, named: true}
	if err := reader.value(op.in, timeDefault, op.Name, value, in.Elem()); err != nil {
		return nil, err
	}
	return in.Interface(), nil
}

// WriteCall returns the document with the output of op.
func (a *API) WriteCall(op *Operation, output any) ([]byte, error) {
	v, err := a.outputOf(op, output)
	if err != nil {
		return nil, err
	}
	return appendNamed(nil, op.out, v), nil
}

// appendNamed is appendJSON with the names of the SDK's members, and with the members that travel outside of the body.
func appendNamed(b []byte, c *codec, v reflect.Value) []byte {
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch c.kind {
	case kindStruct:
		b = append(b, '{')
		for i := range c.fields {
			f := &c.fields[i]
			if f.ignore || f.codec.kind == kindStream || !isSet(f.codec, v.Field(f.index)) {
				continue
			}
			b = appendNamed(appendName(b, f.name), f.codec, v.Field(f.index))
		}
		return append(b, '}')
	case kindList:
		b = append(b, '[')
		for i := range v.Len() {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendNamed(b, c.elem, v.Index(i))
		}
		return append(b, ']')
	case kindMap:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(x, y reflect.Value) int { return strings.Compare(x.String(), y.String()) })
		b = append(b, '{')
		for _, key := range keys {
			b = appendNamed(appendName(b, key.String()), c.elem, v.MapIndex(key))
		}
		return append(b, '}')
	case kindUnion:
		b = append(b, '{')
		if f, value := c.chosen(v); f != nil {
			b = appendNamed(appendName(b, f.name), f.codec, value)
		}
		return append(b, '}')
	}
	return appendJSON(b, c, timeISO, v)
}

// appendName writes the name of a member, after a comma unless it is the object's first.
func appendName(b []byte, name string) []byte {
	if b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	return append(appendText(b, name), ':')
}

// checkNames refuses members that the structure does not have. Only calls are so strict, because their names are checked when the
// calling program is built.
func (j jsonReader) checkNames(c *codec, object map[string]any) error {
	for name := range object {
		if !slices.ContainsFunc(c.fields, func(f field) bool { return f.name == name && !f.ignore }) {
			return j.dialect.malformed(fmt.Sprintf("%s has no member %q", c.name, name))
		}
	}
	return nil
}
