package columnar

import (
	"bytes"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
)

func readParquet(t *testing.T, file []byte) (columns []Column, groups []int, rows [][]any) {
	f, err := parquet.OpenFile(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	if name := f.Schema().Name(); name != "s3.inventory" {
		t.Errorf("schema %q", name)
	}
	kinds := map[string]Kind{
		"STRING": String, "INT64": Int64, "BOOLEAN": Bool, "TIMESTAMP(isAdjustedToUTC=true,unit=MILLIS)": Time,
	}
	for _, field := range f.Schema().Fields() {
		kind, ok := kinds[field.Type().String()]
		if !ok {
			t.Fatalf("column %s has type %s", field.Name(), field.Type())
		}
		columns = append(columns, Column{field.Name(), kind, field.Required()})
	}
	for _, g := range f.RowGroups() {
		groups = append(groups, int(g.NumRows()))
	}
	r := parquet.NewReader(f)
	defer r.Close()
	for range f.NumRows() {
		read, row := make([]parquet.Row, 1), make([]any, len(columns))
		if n, err := r.ReadRows(read); n != 1 {
			t.Fatal(err)
		}
		for i, v := range read[0] {
			switch kind := columns[i].Kind; {
			case v.IsNull():
			case kind == String:
				row[i] = string(v.ByteArray())
			case kind == Int64:
				row[i] = v.Int64()
			case kind == Bool:
				row[i] = v.Boolean()
			case kind == Time:
				row[i] = time.UnixMilli(v.Int64()).UTC()
			}
		}
		rows = append(rows, row)
	}
	return columns, groups, rows
}
