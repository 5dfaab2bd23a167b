package operation

import (
	"fmt"
	"reflect"
	"slices"

	"hive/awsd/protocol"
)

// Constants are members of requests that have one value here, which the descriptions report: who asks for it asks for
// nothing, so what a description answered can be given back. The key is the SDK's type and the member: "Placement.Tenancy".
type Constants map[string]string

// Supports refuses a request that sets a member besides the named ones and DryRun: what Hive cannot do it does not
// pretend to do. in is a pointer to the SDK's input struct, or to one in it. Empty lists, empty texts, 0 and false, constants,
// and structures of nothing else, count as not set.
func (always Constants) Supports(codes *protocol.Parameters, in any, members ...string) error {
	v := reflect.ValueOf(in).Elem()
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "DryRun" || slices.Contains(members, name) {
			continue
		}
		if path, is := always.wish(v, i); path != "" && is != "" {
			return codes.NotSupported("%s is always %s in Hive.", path, is)
		} else if path != "" {
			return codes.NotSupported("The parameter %s is not supported. Omit it.", path)
		}
	}
	return nil
}

// wish is the path of what a structure's member asks for, "" when it asks for nothing, and what that always is, "" when it
// is no constant.
func (always Constants) wish(in reflect.Value, member int) (path, is string) {
	field := in.Type().Field(member)
	v := in.Field(member)
	for v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	switch {
	case !field.IsExported() || v.IsZero():
		return "", ""
	case v.Kind() == reflect.Slice && v.Len() == 0:
		return "", ""
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if path, is = always.wish(v, i); path != "" {
				return field.Name + "." + path, is
			}
		}
		return "", ""
	}
	if is = always[in.Type().Name()+"."+field.Name]; is == fmt.Sprint(v) {
		return "", ""
	}
	return field.Name, is
}
