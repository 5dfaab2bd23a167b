package peer

import (
	"encoding/binary"
	"io"
	"net/http"
)

// gather collects small parts of a message, so that they leave together with what follows them.
type gather struct {
	conn *Conn
	buf  [headRoom / 2]byte
	b    []byte // the part of buf in use, or a larger one
}

func (g *gather) begin() { g.b = append(g.buf[:0], 0, 0, 0, 0) }

func (g *gather) text(s string) {
	g.b = binary.LittleEndian.AppendUint16(g.b, uint16(min(len(s), maxHead-1)))
	g.b = append(g.b, s[:min(len(s), maxHead-1)]...)
}

func (g *gather) headers(h http.Header) {
	count := 0
	at := len(g.b)
	g.b = append(g.b, 0, 0)
	for name, values := range h {
		for _, value := range values {
			g.text(name)
			g.text(value)
			count++
		}
	}
	binary.LittleEndian.PutUint16(g.b[at:], uint16(count))
}

func (g *gather) length(n int64) { g.b = binary.LittleEndian.AppendUint64(g.b, uint64(n)) }

// headEnds sets the length of the head, which is all that was written since begin.
func (g *gather) headEnds() { binary.LittleEndian.PutUint32(g.b, uint32(len(g.b)-4)) }

// Write sends p, or keeps it when it is small.
func (g *gather) Write(p []byte) (int, error) {
	if len(g.b)+len(p) <= len(g.buf) {
		g.b = append(g.b, p...)
		return len(p), nil
	}
	_, err := g.conn.send(g.b, p)
	if g.b = g.buf[:0]; err != nil {
		return 0, err
	}
	return len(p), nil
}

func (g *gather) flush() error {
	if len(g.b) == 0 {
		return nil
	}
	_, err := g.conn.send(g.b)
	g.b = g.buf[:0]
	return err
}

// head is what precedes the body of a message.
type head struct {
	b   []byte
	bad bool // it has ended too early
}

func readHead(from io.Reader) (*head, error) {
	var size [4]byte
	if _, err := io.ReadFull(from, size[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(size[:])
	if n > 16*maxHead {
		return nil, errBroken
	}
	h := &head{b: make([]byte, n)}
	_, err := io.ReadFull(from, h.b)
	return h, err
}

func (h *head) take(n int) []byte {
	if len(h.b) < n {
		h.b, h.bad = nil, true
		return make([]byte, n)
	}
	out := h.b[:n]
	h.b = h.b[n:]
	return out
}

func (h *head) number() uint16 { return binary.LittleEndian.Uint16(h.take(2)) }
func (h *head) text() string   { return string(h.take(int(h.number()))) }
func (h *head) length() int64  { return int64(binary.LittleEndian.Uint64(h.take(8))) }

func (h *head) headers() http.Header {
	n := h.number()
	out := make(http.Header, min(n, 16))
	for ; n > 0 && !h.bad; n-- {
		name := h.text()
		out[name] = append(out[name], h.text())
	}
	return out
}
