// Package columnar writes tables as files of Apache Parquet and Apache ORC: flat ones, with the few types that inventories have.
// It reads no files, and it has no options. parquet-go encodes Parquet; orc.go describes and encodes ORC.
//
// Both formats keep the values of a column together. So a Writer collects rows, and writes them as one group when they take
// groupSize. No more than that and the file itself is in memory.
package columnar

import (
	"bytes"
	"fmt"
	"time"
)

// Kind is the type of a column.
type Kind int

// The kinds of columns, with the Go types of their values.
const (
	String Kind = iota // string; "" is stored as no value in an optional column
	Int64              // int64
	Bool               // bool
	Time               // time.Time, in ms; the zero time is stored as no value
)

// Column describes a column. Required ones have a value in each row.
type Column struct {
	Name     string
	Kind     Kind
	Required bool
}

// groupSize is how many bytes of values a group of rows has, about.
const groupSize = 8 << 20

// column is a column with the values of the current group.
type column struct {
	Column
	present []bool
	numbers []int64 // each value of an Int64; 0 or 1 for a Bool; Unix ms for a Time; the length in text for a String
	text    []byte  // the bytes of all strings
}

// add appends a value. nil is no value.
func (c *column) add(value any) error {
	kind, n := String, int64(0)
	switch v := value.(type) {
	case nil:
		kind = c.Kind
	case string:
		n = int64(len(v))
		c.text = append(c.text, v...)
		if v == "" && !c.Required {
			value = nil
		}
	case int64:
		kind, n = Int64, v
	case bool:
		if kind = Bool; v {
			n = 1
		}
	case time.Time:
		if kind, n = Time, v.UnixMilli(); v.IsZero() {
			value = nil
		}
	default:
		kind = -1
	}
	if kind != c.Kind || value == nil && c.Required {
		return fmt.Errorf("the column %s cannot have the value %v", c.Name, value)
	}
	c.present = append(c.present, value != nil)
	if value != nil {
		c.numbers = append(c.numbers, n)
	}
	return nil
}

func (c *column) reset() { c.present, c.numbers, c.text = c.present[:0], c.numbers[:0], c.text[:0] }

// format writes groups of rows and the end of a file. A new one is needed for each file.
type format interface {
	group(file *bytes.Buffer, columns []*column, rows int) error
	end(file *bytes.Buffer, columns []*column) error
}

// Writer writes one file in memory.
type Writer struct {
	columns []*column
	format  format
	rows    int // of the current group
	size    int // of their values
	file    bytes.Buffer
}

func newWriter(columns []Column, f format) *Writer {
	w := &Writer{format: f}
	for _, c := range columns {
		w.columns = append(w.columns, &column{Column: c})
	}
	return w
}

// Row appends a row, which has a value or nil for each column.
func (w *Writer) Row(values []any) error {
	if len(values) != len(w.columns) {
		return fmt.Errorf("a row has %d values for %d columns", len(values), len(w.columns))
	}
	for i, v := range values {
		if err := w.columns[i].add(v); err != nil {
			return err
		}
		w.size += 9
		if s, ok := v.(string); ok {
			w.size += len(s)
		}
	}
	if w.rows++; w.size < groupSize {
		return nil
	}
	return w.flush()
}

// flush writes the current group.
func (w *Writer) flush() error {
	if w.rows == 0 {
		return nil
	}
	if err := w.format.group(&w.file, w.columns, w.rows); err != nil {
		return err
	}
	for _, c := range w.columns {
		c.reset()
	}
	w.rows, w.size = 0, 0
	return nil
}

// Len returns how many bytes the file has, without the rows that are not written yet.
func (w *Writer) Len() int { return w.file.Len() }

// Close returns the complete file. The Writer cannot be used any more.
func (w *Writer) Close() ([]byte, error) {
	if err := w.flush(); err != nil {
		return nil, err
	}
	err := w.format.end(&w.file, w.columns)
	return w.file.Bytes(), err
}
