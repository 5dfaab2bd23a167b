package columnar

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
)

// An ORC file, as this package writes it. Source: "ORC Specification v1" and orc_proto.proto of apache/orc-format.
//
//	"ORC"
//	for each group of rows, which ORC calls a stripe:
//	  for each column: the streams PRESENT (only of optional ones), DATA, and LENGTH or SECONDARY
//	  StripeFooter                     protobuf: kind, column and length of each stream
//	Footer                             protobuf: the schema, and where each stripe is
//	PostScript                         protobuf, not compressed: the length of Footer, the compression
//	length of PostScript (1 byte)
//
//	stream       String                                Int64              Bool             Time
//	DATA         the bytes of all strings              signed integers    bits             seconds since 2015, signed
//	LENGTH       the lengths of the strings, unsigned
//	SECONDARY                                                                              nanoseconds, unsigned
//
// PRESENT has a bit for each row; the other streams have the values that exist. orcrle.go has the encodings of bits and integers.
// Streams and footers are compressed in chunks with a header of 3 bytes: length * 2, and 1 if the bytes are as they were.

const orcMagic = "ORC"

// Numbers of orc_proto.proto.
const (
	orcStruct                                    = 12 // Type.Kind
	orcPresent, orcData, orcLength, orcSecondary = 0, 1, 2, 5
	orcZlib                                      = 1
	orcWriterVersion                             = 6 // statistics of strings and times are right; there are none
)

// orcChunk is how many bytes are compressed at once.
const orcChunk = 256 << 10

// orcEpoch is what times are relative to: 2015-01-01 in UTC, in seconds.
const orcEpoch = 1_420_070_400

type orc struct {
	zip     *flate.Writer
	stripes [][]byte // StripeInformation
	rows    int
	values  []int // how many values each column has
}

// NewORC returns a writer of an ORC file.
func NewORC(columns []Column) *Writer {
	w := newWriter(columns, &orc{values: make([]int, len(columns))})
	w.file.WriteString(orcMagic)
	return w
}

func (o *orc) group(file *bytes.Buffer, columns []*column, rows int) error {
	start, foot := file.Len(), &protobuf{}
	for i, c := range columns {
		for _, s := range c.orcStreams() {
			at := file.Len()
			if err := o.compress(file, s.data); err != nil {
				return err
			}
			foot.message(1, new(protobuf).number(1, s.kind).number(2, i+1).number(3, file.Len()-at))
		}
		o.values[i] += len(c.numbers)
	}
	for range len(columns) + 1 {
		foot.message(2, new(protobuf).number(1, 0)) // DIRECT
	}
	foot.text(3, "UTC")
	data := file.Len() - start
	if err := o.compress(file, foot.b); err != nil {
		return err
	}
	o.stripes = append(o.stripes, new(protobuf).number(1, start).number(2, 0).number(3, data).number(4, file.Len()-start-data).number(5, rows).b)
	o.rows += rows
	return nil
}

type orcStream struct {
	kind int
	data []byte
}

// orcStreams encodes the values of a column.
func (c *column) orcStreams() (all []orcStream) {
	if !c.Required {
		all = append(all, orcStream{orcPresent, orcBits(c.present)})
	}
	switch c.Kind {
	case String:
		all = append(all, orcStream{orcData, c.text}, orcStream{orcLength, orcIntegers(c.numbers, appendUnsigned)})
	case Int64:
		all = append(all, orcStream{orcData, orcIntegers(c.numbers, binary.AppendVarint)})
	case Bool:
		bits := make([]bool, len(c.numbers))
		for i, n := range c.numbers {
			bits[i] = n != 0
		}
		all = append(all, orcStream{orcData, orcBits(bits)})
	case Time:
		seconds, nanos := make([]int64, len(c.numbers)), make([]int64, len(c.numbers))
		for i, ms := range c.numbers { // readers correct the seconds of times before 1970
			seconds[i], nanos[i] = ms/1000-orcEpoch, orcNanos((ms%1000+1000)%1000)
		}
		all = append(all, orcStream{orcData, orcIntegers(seconds, binary.AppendVarint)}, orcStream{orcSecondary, orcIntegers(nanos, appendUnsigned)})
	}
	return all
}

// orcNanos encodes milliseconds as nanoseconds. The lowest three bits tell how many decimal zeros were cut off, less one.
func orcNanos(ms int64) int64 {
	if ms == 0 {
		return 0
	}
	zeros := int64(5)
	for ms%10 == 0 {
		ms, zeros = ms/10, zeros+1
	}
	return ms<<3 | zeros
}

// compress appends a stream or a footer.
func (o *orc) compress(file *bytes.Buffer, plain []byte) error {
	for len(plain) > 0 {
		chunk := plain[:min(len(plain), orcChunk)]
		plain = plain[len(chunk):]
		var packed bytes.Buffer
		if o.zip == nil {
			o.zip, _ = flate.NewWriter(nil, flate.DefaultCompression) // a level that exists
		}
		o.zip.Reset(&packed)
		if _, err := o.zip.Write(chunk); err != nil {
			return fmt.Errorf("compress a stream: %w", err)
		}
		if err := o.zip.Close(); err != nil {
			return fmt.Errorf("compress a stream: %w", err)
		}
		head, body := packed.Len()*2, packed.Bytes()
		if packed.Len() >= len(chunk) {
			head, body = len(chunk)*2+1, chunk
		}
		file.Write([]byte{byte(head), byte(head >> 8), byte(head >> 16)})
		file.Write(body)
	}
	return nil
}

func (o *orc) end(file *bytes.Buffer, columns []*column) error {
	foot := new(protobuf).number(1, len(orcMagic)).number(2, file.Len()-len(orcMagic))
	for _, s := range o.stripes {
		foot.bytes(3, s)
	}
	root := new(protobuf).number(1, orcStruct)
	for i := range columns {
		root.number(2, i+1)
	}
	for _, c := range columns {
		root.text(3, c.Name)
	}
	foot.message(4, root)
	for _, c := range columns {
		foot.message(4, new(protobuf).number(1, c.Kind.orc()))
	}
	foot.number(6, o.rows)
	foot.message(7, new(protobuf).number(1, o.rows).number(10, 0))
	for _, n := range o.values {
		missing := 0
		if n < o.rows {
			missing = 1
		}
		foot.message(7, new(protobuf).number(1, n).number(10, missing))
	}
	foot.number(8, 0) // no index of rows
	start := file.Len()
	if err := o.compress(file, foot.b); err != nil {
		return err
	}
	last := new(protobuf).number(1, file.Len()-start).number(2, orcZlib).number(3, orcChunk).bytes(4, []byte{0, 12}).number(5, 0).number(6, orcWriterVersion).text(8000, orcMagic)
	file.Write(last.b)
	file.WriteByte(byte(len(last.b))) // some 20 bytes
	return nil
}

func (k Kind) orc() int { return [...]int{7, 4, 0, 9}[k] } // STRING, LONG, BOOLEAN, TIMESTAMP
