package shard

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

// borrower looks at the bytes that it has delivered only when it has to give them back.
type borrower struct {
	io.Reader
	borrows bool
	lent    [][]byte
	seen    []byte
}

func (b *borrower) Borrow() { b.borrows = true }

func (b *borrower) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.borrows && n > 0 {
		b.lent = append(b.lent, p[:n])
	}
	return n, err
}

func (b *borrower) Return(n int64) {
	for ; int64(len(b.seen)) < n; b.lent = b.lent[1:] {
		b.seen = append(b.seen, b.lent[0]...)
	}
}

func TestABodyHasItsBytesUntilItReturnsThem(t *testing.T) {
	r := newRig(t, 3)
	store := r.stores["n-a"]
	for _, n := range []int{1, 70_001, 1 << 20, 6<<20 + 333} {
		data := random(uint64(n), n)
		body := &borrower{Reader: bytes.NewReader(data)}
		ref, _, err := store.Write(t.Context(), "k", body, int64(n))
		if err != nil || len(body.lent) > 0 || !bytes.Equal(body.seen, data) {
			t.Fatalf("%d bytes: %d pieces were not taken back, or the others had changed: %v", n, len(body.lent), err)
		}
		r.check("n-b", ref, data)

		broken := errors.New("the client has gone")
		body = &borrower{Reader: io.MultiReader(bytes.NewReader(data), iotest.ErrReader(broken))}
		if _, _, err = store.Write(t.Context(), "k", body, int64(n+1)); !errors.Is(err, broken) || !bytes.Equal(body.seen, data) {
			t.Fatalf("%d bytes and an error: %d were taken back, or they had changed: %v", n, len(body.seen), err)
		}

		body = &borrower{Reader: bytes.NewReader(data)}
		if _, _, err = store.Write(t.Context(), "k", body, -1); err != nil || body.borrows {
			t.Fatalf("a body of unknown size borrows, although its last stripe is moved, or: %v", err)
		}
	}
}
