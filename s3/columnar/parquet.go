package columnar

import (
	"bytes"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	metadata "github.com/parquet-go/parquet-go/format"
)

type parquetFile struct{ out *parquet.GenericWriter[any] }

// NewParquet returns a writer of a Snappy-compressed Parquet file whose schema has the given name.
func NewParquet(name string, columns []Column) *Writer {
	root := orderedGroup{Group: parquet.Group{}}
	for _, c := range columns {
		root.Group[c.Name] = c.parquetNode()
		root.fields = append(root.fields, parquet.Group{c.Name: root.Group[c.Name]}.Fields()...)
	}
	f := &parquetFile{}
	w := newWriter(columns, f)
	// More readers support version 1 of data pages. Without a write buffer, Writer.Len is exact.
	f.out = parquet.NewGenericWriter[any](&w.file, parquet.NewSchema(name, root),
		parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1), parquet.WriteBufferSize(0))
	return w
}

// orderedGroup keeps the order of the columns, which parquet.Group sorts by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

// Fields implements parquet.Node.
func (g orderedGroup) Fields() []parquet.Field { return g.fields }

// bareInt64 is INT64 without the annotation that parquet-go adds, as the inventory's manifest declares it.
type bareInt64 struct{ parquet.Type }

func (bareInt64) LogicalType() *metadata.LogicalType       { return nil }
func (bareInt64) ConvertedType() *deprecated.ConvertedType { return nil }

func (c Column) parquetNode() parquet.Node {
	node := parquet.Encoded([...]parquet.Node{
		String: parquet.String(),
		Int64:  parquet.Leaf(bareInt64{parquet.Int64Type}),
		Bool:   parquet.Leaf(parquet.BooleanType),
		Time:   parquet.Timestamp(parquet.Millisecond),
	}[c.Kind], &parquet.Plain)
	if c.Required {
		return node
	}
	return parquet.Optional(node)
}

func (p *parquetFile) group(_ *bytes.Buffer, columns []*column, _ int) error {
	for i, out := range p.out.ColumnWriters() {
		if _, err := out.WriteRowValues(columns[i].parquetValues(i)); err != nil {
			return err
		}
	}
	return p.out.Flush()
}

// parquetValues returns a value or a null for each row. index is the column's position in the schema.
func (c *column) parquetValues(index int) []parquet.Value {
	values := make([]parquet.Value, len(c.present))
	numbers, text := c.numbers, c.text
	for row, present := range c.present {
		value, definition := parquet.NullValue(), 0
		if present {
			switch n := numbers[0]; c.Kind {
			case String:
				value, text = parquet.ByteArrayValue(text[:n]), text[n:]
			case Bool:
				value = parquet.BooleanValue(n != 0)
			case Int64, Time:
				value = parquet.Int64Value(n)
			}
			numbers = numbers[1:]
			if !c.Required {
				definition = 1
			}
		}
		values[row] = value.Level(0, definition, index)
	}
	return values
}

func (p *parquetFile) end(*bytes.Buffer, []*column) error { return p.out.Close() }
