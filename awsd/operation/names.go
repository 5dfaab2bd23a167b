package operation

import (
	"context"
	"reflect"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// askNames is the key of a context in which List tells which filters it takes, and lists nothing.
type askNames struct{}

// TakesFilters tells whether an operation has the filters that List knows, which have a name. A few operations call the
// member Filter, which the notes do not count.
func TakesFilters(op *protocol.Operation) bool {
	member := "Filter"
	if op.Notes.Filters {
		member = "Filters"
	}
	f, ok := op.InputType().FieldByName(member)
	if !ok || f.Type.Kind() != reflect.Slice || f.Type.Elem().Kind() != reflect.Struct {
		return false
	}
	_, named := f.Type.Elem().FieldByName("Name")
	return named
}

// FilterNames are the names of the filters that an operation takes, for documentation; nil for one that takes none. It reads them
// where requests are held against them, so they have no table of their own. The operation has to begin with List.
func FilterNames(ctx context.Context, op *protocol.Operation, handler protocol.Handler) []string {
	if handler == nil || !TakesFilters(op) {
		return nil
	}
	var names []string
	// The answer is of no interest: List ends as soon as it has told the names.
	_, _ = handler(context.WithValue(ctx, askNames{}, &names), new(principal.Caller), reflect.New(op.InputType()).Interface())
	return names
}
