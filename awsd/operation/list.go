package operation

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"hive/awsd/protocol"
	"hive/fsm"
)

// Limits are the least and the most that MaxResults can be, and how many rows a page has that names no number. 0 stands for all.
type Limits struct{ Least, Most, Usual int32 }

// usual are the limits of most listings.
var usual = Limits{Least: 5, Most: 1000}

// Listing is a listing of rows of one kind.
type Listing[T any] struct {
	Filters Filters[T]
	Limits  Limits         // of MaxResults; most listings' unless given
	Key     func(T) string // unique: what rows are sorted by, and what IDs name
	// Kind and IDs are what was asked for by id; an id that no row has is refused. Without ids it is all rows.
	Kind string
	IDs  []string
	Rows func(v *fsm.View) ([]T, error) // those of the account, in any order
}

// List answers the page of rows that an input asks for by its Filters, MaxResults and NextToken, in the order of their keys, and
// the next page's token. It answers the input's DryRun too.
func List[T any](ctx context.Context, s *Steps, in any, l Listing[T]) ([]T, *string, error) {
	if names, asked := ctx.Value(askNames{}).(*[]string); asked {
		*names = l.Filters.All()
		return nil, nil, nil
	}
	asked, codes := membersOf(in), &s.Service.Parameters
	if len(l.IDs) > 0 {
		if err := s.CheckIDs(l.Kind, l.IDs); err != nil {
			return nil, nil, err
		}
	}
	matches, err := l.Filters.Compile(codes, asked.filters())
	if err != nil {
		return nil, nil, err
	}
	p, err := asked.page(s.Service, l.Limits)
	if err != nil {
		return nil, nil, err
	}
	if err := DryRun(member[*bool](asked, "DryRun")); err != nil { // whether the ids exist is not asked
		return nil, nil, err
	}
	var rows []T
	err = s.Read(ctx, func(v *fsm.View) (err error) {
		rows, err = l.Rows(v)
		return err
	})
	if err == nil {
		rows, err = chosen(s, rows, l.IDs, l.Key)
	}
	if err != nil {
		return nil, nil, err
	}
	rows = slices.DeleteFunc(rows, func(x T) bool { return !matches(x) })
	SortByKey(rows, l.Key)
	rows, next := Cut(p, rows, l.Key)
	return rows, next, nil
}

// SortByKey sorts rows by their keys.
func SortByKey[T any](rows []T, key func(T) string) {
	slices.SortFunc(rows, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

// chosen are the rows whose key is among ids, or all.
func chosen[T any](s *Steps, rows []T, ids []string, key func(T) string) ([]T, error) {
	if len(ids) == 0 {
		return rows, nil
	}
	var unknown []string
	for _, want := range ids {
		if !slices.ContainsFunc(rows, func(x T) bool { return key(x) == want }) {
			unknown = append(unknown, want)
		}
	}
	if unknown != nil {
		return nil, s.NotFound(unknown...)
	}
	return slices.DeleteFunc(rows, func(x T) bool { return !slices.Contains(ids, key(x)) }), nil
}

// members are those of an input of the SDK, by name: the inputs of listings have the same ones and no type in common.
type members struct{ reflect.Value }

func membersOf(in any) members { return members{reflect.Indirect(reflect.ValueOf(in))} }

// member is the member of a name, the zero value when the input has none.
func member[T any](m members, name string) (value T) {
	if f := m.FieldByName(name); f.IsValid() {
		value, _ = f.Interface().(T)
	}
	return value
}

// filters are an input's Filters: a list of structures with a Name and Values, of whichever service. Some operations call it Filter.
func (m members) filters() []Filter {
	list := m.FieldByName("Filters")
	if !list.IsValid() {
		list = m.FieldByName("Filter")
	}
	if !list.IsValid() {
		return nil
	}
	out := make([]Filter, list.Len())
	for i := range out {
		f := members{list.Index(i)}
		out[i] = Filter{member[*string](f, "Name"), member[[]string](f, "Values")}
	}
	return out
}

// page reads an input's MaxResults and NextToken. Some services call them MaxRecords, or PageSize and Marker.
func (m members) page(s *protocol.Service, limits Limits) (Page, error) {
	if limits == (Limits{}) {
		limits = usual
	}
	p, name := Page{Max: int(limits.Usual)}, "maxResults"
	most := member[*int32](m, "MaxResults")
	if most == nil {
		most, name = member[*int32](m, "MaxRecords"), "maxRecords"
	}
	if most == nil {
		most, name = member[*int32](m, "PageSize"), "pageSize"
	}
	if most != nil {
		switch n := *most; {
		case n < limits.Least && limits.Least == 1:
			return p, s.Invalid("Value ( %d ) for parameter %s is invalid. Expecting a value greater than 0.", n, name)
		case n < limits.Least: // the message says so, though the least itself is taken
			return p, s.Invalid("Value ( %d ) for parameter %s is invalid. Expecting a value greater than %d.", n, name, limits.Least)
		case n > limits.Most:
			return p, s.Invalid("Value ( %d ) for parameter %s is invalid. Expecting a value less than or equal to %d.", n, name, limits.Most)
		}
		p.Max = int(*most)
	}
	token := member[*string](m, "NextToken")
	if token == nil {
		token = member[*string](m, "Marker")
	}
	if token != nil && *token != "" {
		var ok bool
		if p.After, ok = After(*token); !ok {
			return p, s.BadPage
		}
	}
	return p, nil
}
