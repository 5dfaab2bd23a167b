package compat

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	controltypes "github.com/aws/aws-sdk-go-v2/service/s3control/types"
)

// unions has the members of the SDK's union types that scenarios use. Reflection cannot list them.
var unions = map[reflect.Type]map[string]reflect.Type{
	reflect.TypeFor[s3types.ObjectEncryption](): {"SSEKMS": reflect.TypeFor[s3types.ObjectEncryptionMemberSSEKMS]()},
	reflect.TypeFor[controltypes.JobManifestGenerator](): {
		"S3JobManifestGenerator": reflect.TypeFor[controltypes.JobManifestGeneratorMemberS3JobManifestGenerator](),
	},
}

// shapeOf returns a type without its pointers. A stream counts as a blob.
func shapeOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Implements(reflect.TypeFor[io.Reader]()) {
		return reflect.TypeFor[[]byte]()
	}
	return t
}

// memberOf returns the type of a member of a structure, a map or a union.
func memberOf(t reflect.Type, name string) (reflect.Type, bool) {
	switch t.Kind() {
	case reflect.Map:
		return t.Elem(), true
	case reflect.Struct:
		f, ok := field(t, name)
		return f.Type, ok
	}
	if variant, ok := unions[t][name]; ok {
		return memberOf(variant, "Value")
	}
	return nil, false
}

// operation has an operation's input and output types in the SDK.
type operation struct{ in, out reflect.Type }

func operationOf(name, op string) (operation, error) {
	s, ok := services()[name]
	if !ok {
		return operation{}, fmt.Errorf("no scenario can call the service %q", name)
	}
	m, ok := s.sdk.MethodByName(op)
	if !ok || m.Type.NumIn() != 4 || m.Type.NumOut() != 2 {
		return operation{}, fmt.Errorf("%s has no operation %q", name, op)
	}
	return operation{m.Type.In(2).Elem(), m.Type.Out(0).Elem()}, nil
}

// check finds names in a step that the service does not have, without running it.
func (s *Step) check() error {
	if s.Verb != "call" {
		return nil
	}
	op, err := operationOf(s.Service, s.Op)
	if err != nil {
		return err
	}
	if s.Params != nil {
		if err := fits(s.Params, op.in, s.Op, true); err != nil {
			return err
		}
	}
	if s.Want.Answer != nil {
		return fits(s.Want.Answer, op.out, s.Op+"'s answer", false)
	}
	return nil
}

// isReference tells whether a string consists of a single reference, which can become any value.
func isReference(s string) bool {
	return strings.HasPrefix(s, "${") && strings.IndexByte(s, '}') == len(s)-1
}

// fits checks that a scenario's JSON fits a type: every member must exist in the type.
func fits(v any, t reflect.Type, where string, input bool) error {
	t = shapeOf(t)
	if s, ok := v.(string); ok && (isReference(s) || !input && strings.HasPrefix(s, "#")) {
		return nil
	}
	if v == nil {
		return nil
	}
	switch {
	case t == reflect.TypeFor[time.Time](), t == reflect.TypeFor[[]byte]():
		return need[string](v, where)
	case t.Kind() == reflect.String:
		switch v.(type) {
		case string, map[string]any, []any:
			return nil // JSON for a policy document
		}
		return need[string](v, where)
	case t.Kind() == reflect.Bool:
		return need[bool](v, where)
	case t.Kind() == reflect.Int32, t.Kind() == reflect.Int64, t.Kind() == reflect.Float64:
		return need[json.Number](v, where)
	case t.Kind() == reflect.Slice:
		return fitsList(v, t, where, input)
	case t.Kind() == reflect.Map, t.Kind() == reflect.Struct, unions[t] != nil:
		return fitsMembers(v, t, where, input)
	}
	return fmt.Errorf("%s is of a type that scenarios do not know: %s", where, t)
}

// field returns the field of an SDK struct for a member. Its name begins with a capital letter.
func field(t reflect.Type, member string) (reflect.StructField, bool) {
	if member == "" || member == "ResultMetadata" {
		return reflect.StructField{}, false
	}
	f, ok := t.FieldByName(strings.ToUpper(member[:1]) + member[1:])
	return f, ok && f.IsExported()
}

func need[T any](v any, where string) error {
	if _, ok := v.(T); !ok {
		return fmt.Errorf("%s is %v: not what the API has there", where, v)
	}
	return nil
}

func fitsList(v any, t reflect.Type, where string, input bool) error {
	if n, of, ok := times(v); ok && n >= 0 {
		return fits(of, t.Elem(), where, input)
	}
	list, ok := v.([]any)
	if !ok {
		return fmt.Errorf("%s is %v: the API has a list there", where, v)
	}
	for i, x := range list {
		if i == 0 && x == "…" && !input {
			continue
		}
		if err := fits(x, t.Elem(), fmt.Sprintf("%s[%d]", where, i), input); err != nil {
			return err
		}
	}
	return nil
}

func fitsMembers(v any, of reflect.Type, where string, input bool) error {
	object, ok := v.(map[string]any)
	if !ok {
		return fmt.Errorf("%s is %v: the API has members there", where, v)
	}
	for name, x := range object {
		t, ok := memberOf(of, name)
		if !ok {
			return fmt.Errorf("%s has no member %q", where, name)
		}
		if err := fits(x, t, where+"."+name, input); err != nil {
			return err
		}
	}
	return nil
}

// asTyped converts a call's values to the types of its input. JSON becomes text if the API wants a text. null is
// omitted.
func asTyped(v any, t reflect.Type) (any, error) {
	t = shapeOf(t)
	switch x := v.(type) {
	case map[string]any:
		if t.Kind() == reflect.String {
			return compact(x)
		}
		out := map[string]any{}
		for name, value := range x {
			of, ok := memberOf(t, name)
			if !ok {
				return nil, fmt.Errorf("%s has no member %q", t, name)
			}
			if value == nil {
				continue
			}
			typed, err := asTyped(value, of)
			if err != nil {
				return nil, err
			}
			out[name] = typed
		}
		return out, nil
	case []any:
		if t.Kind() == reflect.String {
			return compact(x)
		}
		out := make([]any, len(x))
		for i := range x {
			var err error
			if out[i], err = asTyped(x[i], t.Elem()); err != nil {
				return nil, err
			}
		}
		return out, nil
	case string:
		if t.Kind() == reflect.Int32 || t.Kind() == reflect.Int64 {
			return json.Number(x), nil
		}
	}
	return v, nil
}

func compact(v any) (any, error) {
	raw, err := json.Marshal(v)
	return string(raw), err
}

// fill sets an SDK struct's fields from a call's parameters.
func fill(v any, to reflect.Value) error {
	t := to.Type()
	if t.Kind() == reflect.Pointer {
		to.Set(reflect.New(t.Elem()))
		return fill(v, to.Elem())
	}
	switch x := v.(type) {
	case *os.File:
		to.Set(reflect.ValueOf(x))
		return nil
	case string:
		switch {
		case t == reflect.TypeFor[io.Reader]():
			raw, err := base64.StdEncoding.DecodeString(x)
			to.Set(reflect.ValueOf(bytes.NewReader(raw)))
			return err
		case t.Kind() == reflect.String:
			to.SetString(x)
			return nil
		case t == reflect.TypeFor[[]byte]():
			raw, err := base64.StdEncoding.DecodeString(x)
			to.SetBytes(raw)
			return err
		case t == reflect.TypeFor[time.Time]():
			when, err := time.Parse(time.RFC3339, x)
			to.Set(reflect.ValueOf(when))
			return err
		}
	case bool:
		if t.Kind() == reflect.Bool {
			to.SetBool(x)
			return nil
		}
	case json.Number:
		if n, err := x.Float64(); err == nil && to.CanFloat() {
			to.SetFloat(n)
			return nil
		}
		if n, err := x.Int64(); err == nil && to.CanInt() && !to.OverflowInt(n) {
			to.SetInt(n)
			return nil
		}
	case []any:
		if t.Kind() == reflect.Slice {
			to.Set(reflect.MakeSlice(t, len(x), len(x)))
			for i := range x {
				if err := fill(x[i], to.Index(i)); err != nil {
					return err
				}
			}
			return nil
		}
	case map[string]any:
		return fillMembers(x, to)
	}
	return fmt.Errorf("%v cannot be a %s", v, t)
}

// fillMembers fills a structure, a map or a union.
func fillMembers(members map[string]any, to reflect.Value) error {
	t := to.Type()
	if t.Kind() == reflect.Map {
		to.Set(reflect.MakeMap(t))
	}
	for name, v := range members {
		of, ok := memberOf(t, name)
		if !ok {
			return fmt.Errorf("%s has no member %q", t, name)
		}
		value := reflect.New(of).Elem()
		if err := fill(v, value); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		switch t.Kind() {
		case reflect.Map:
			to.SetMapIndex(reflect.ValueOf(name), value)
		case reflect.Struct:
			f, _ := field(t, name)
			to.FieldByIndex(f.Index).Set(value)
		default:
			variant := reflect.New(unions[t][name])
			variant.Elem().FieldByName("Value").Set(value)
			to.Set(variant)
		}
	}
	return nil
}

// plain converts an SDK struct to a client's answer and omits nil members. Streams stay unread.
func plain(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Pointer:
		return plain(v.Elem())
	case reflect.Interface:
		if stream, ok := v.Interface().(io.ReadCloser); ok {
			return stream
		}
		variant := v.Elem().Elem() // of a union
		name := strings.TrimPrefix(variant.Type().Name(), v.Type().Name()+"Member")
		return map[string]any{name: plain(variant.FieldByName("Value"))}
	case reflect.Struct:
		if when, ok := v.Interface().(time.Time); ok {
			return when.UTC().Format(time.RFC3339)
		}
		out := map[string]any{}
		for i := range v.NumField() {
			f := v.Type().Field(i)
			field := v.Field(i)
			kind := field.Kind()
			if !f.IsExported() || f.Name == "ResultMetadata" || (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && field.IsNil() ||
				kind == reflect.Interface && field.IsNil() ||
				kind == reflect.String && field.Len() == 0 { // an enum that was not in the answer
				continue
			}
			out[f.Name] = plain(field)
		}
		return out
	case reflect.Slice:
		if raw, ok := v.Interface().([]byte); ok {
			return base64.StdEncoding.EncodeToString(raw)
		}
		out := make([]any, v.Len())
		for i := range out {
			out[i] = plain(v.Index(i))
		}
		return out
	case reflect.Map:
		out := map[string]any{}
		for _, key := range v.MapKeys() {
			out[key.String()] = plain(v.MapIndex(key))
		}
		return out
	case reflect.Bool:
		return v.Bool()
	case reflect.Int32, reflect.Int64:
		return json.Number(strconv.FormatInt(v.Int(), 10))
	case reflect.Float32, reflect.Float64:
		return json.Number(strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits()))
	}
	return v.String()
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
