package main

import (
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/diagnosis"
)

// operators are the types of the operations for operators, which answer in Go's JSON.
var operators = []any{
	admin.Status{}, diagnosis.Problem{}, admin.Instance{}, admin.Observed{}, admin.Placement{}, admin.Drain{}, admin.Token{}, admin.NewToken{},
	admin.Account{}, admin.RootKey{}, admin.Settings{}, admin.BackupPlan{}, admin.Key{}, admin.Effect{}, admin.Progress{}, admin.Program{},
	admin.NodeDisk{}, admin.AddressPool{}, admin.ImageAlias{}, fsm.Trace{},
	admin.CatalogImage{}, admin.ImagePull{}, admin.DailyUsage{}, admin.BackupContent{}, admin.RestoreJob{},
	admin.RestoreRequest{},
}

// plainTypes writes an interface for each Go type that the given ones need.
func (w *writer) plainTypes(values []any) {
	var todo []reflect.Type
	for _, v := range values {
		todo = append(todo, reflect.TypeOf(v))
	}
	for len(todo) > 0 {
		t := todo[0]
		todo = todo[1:]
		if w.done[t.Name()] {
			continue
		}
		w.done[t.Name()] = true
		w.line("export interface %s {", t.Name())
		for i := range t.NumField() {
			f := t.Field(i)
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == "-" || !f.IsExported() {
				continue
			}
			if name == "" {
				name = f.Name
			}
			optional := ""
			if strings.Contains(options, "omit") || f.Type.Kind() == reflect.Pointer {
				optional = "?"
			}
			w.line("\t%s%s: %s;", name, optional, plainType(f.Type, &todo))
		}
		w.line("}")
	}
}

func plainType(t reflect.Type, todo *[]reflect.Type) string {
	if t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[json.RawMessage]() {
		return "string"
	}
	switch t.Kind() {
	case reflect.Pointer:
		return plainType(t.Elem(), todo)
	case reflect.Bool:
		return "boolean"
	case reflect.String:
		return "string"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "string"
		}
		return plainType(t.Elem(), todo) + "[]"
	case reflect.Map:
		return "Record<string, " + plainType(t.Elem(), todo) + ">"
	case reflect.Struct:
		*todo = append(*todo, t)
		return t.Name()
	}
	return "number"
}
