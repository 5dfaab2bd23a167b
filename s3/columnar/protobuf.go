package columnar

import "google.golang.org/protobuf/encoding/protowire"

// protobuf builds one message of ORC's metadata.
type protobuf struct{ b []byte }

func (p *protobuf) number(id protowire.Number, n int) *protobuf {
	p.b = protowire.AppendVarint(protowire.AppendTag(p.b, id, protowire.VarintType), uint64(n))
	return p
}

func (p *protobuf) bytes(id protowire.Number, b []byte) *protobuf {
	p.b = protowire.AppendBytes(protowire.AppendTag(p.b, id, protowire.BytesType), b)
	return p
}

func (p *protobuf) text(id protowire.Number, s string) *protobuf       { return p.bytes(id, []byte(s)) }
func (p *protobuf) message(id protowire.Number, m *protobuf) *protobuf { return p.bytes(id, m.b) }
