package columnar

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var someColumns = []Column{
	{"key", String, true}, {"size", Int64, false}, {"latest", Bool, false}, {"modified", Time, false}, {"tag", String, false}, {"bucket", String, true},
}

// someRow returns a row that is unlike its neighbours, and the row as it has to be read.
func someRow(i int) (row, want []any) {
	modified := time.UnixMilli(1_10_000_000_120 + int64(i)*1_000_000_997).UTC() // from before 2015 on, which ORC counts from
	row = []any{fmt.Sprintf("kläy/%07d", i), int64(i) * 1_000_003, i%3 == 0, modified, fmt.Sprint("t", i%7) + strings.Repeat("x", i%5000), "data"}
	switch i % 5 {
	case 1:
		row[1], row[2] = nil, nil
	case 2:
		row[3], row[4] = time.Time{}, ""
	case 3:
		row[1] = -int64(i) << 40
	}
	want = append(want, row...)
	if i%5 == 2 {
		want[3], want[4] = nil, nil
	}
	return row, want
}

var formats = []struct {
	name string
	open func() *Writer
	read func(*testing.T, []byte) (columns []Column, groups []int, rows [][]any)
}{
	{"Parquet", func() *Writer { return NewParquet("s3.inventory", someColumns) }, readParquet},
	{"ORC", func() *Writer { return NewORC(someColumns) }, readORC},
}

func optional(columns []Column) []Column {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Required = false
	}
	return columns
}

func TestAFileHasEveryValueAndType(t *testing.T) {
	for _, f := range formats {
		for _, n := range []int{0, 1, 7, 1000, 10_000} {
			t.Run(fmt.Sprint(f.name, " ", n), func(t *testing.T) {
				want := someColumns
				if f.name == "ORC" { // which does not know required columns
					want = optional(want)
				}
				w := f.open()
				for i := range n {
					row, _ := someRow(i)
					if err := w.Row(row); err != nil {
						t.Fatal(err)
					}
				}
				file, err := w.Close()
				if err != nil {
					t.Fatal(err)
				}
				columns, groups, rows := f.read(t, file)
				if !reflect.DeepEqual(columns, want) {
					t.Errorf("columns %+v", columns)
				}
				if len(rows) != n || n == 10_000 && len(groups) < 3 {
					t.Fatalf("%d rows in %d groups", len(rows), len(groups))
				}
				for i, got := range rows {
					if _, want := someRow(i); !reflect.DeepEqual(got, want) {
						t.Fatalf("row %d is %v, want %v", i, got, want)
					}
				}
			})
		}
	}
}

func TestAValueThatItsColumnCannotHaveIsRefused(t *testing.T) {
	for name, row := range map[string][]any{
		"of another type": {"k", "12", true, time.Now(), "t", "b"}, "of no type": {"k", 12, true, time.Now(), "t", "b"},
		"missing": {nil, int64(1), true, time.Now(), "t", "b"}, "too few": {"k"},
	} {
		if err := NewParquet("x", someColumns).Row(row); err == nil {
			t.Errorf("a value %s is accepted", name)
		}
	}
}
