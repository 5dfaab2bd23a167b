package multimd5

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// eachKernel runs a test with each kernel of this processor, with the one for single messages or not, and without any.
func eachKernel(t *testing.T, test func(*testing.T, *Hasher)) {
	for i, k := range append(kernels(), nil) {
		for _, single := range slices.Compact([]bool{false, singleKernel() != nil}) {
			t.Run(fmt.Sprint(i, single), func(t *testing.T) {
				h := New()
				if h.kernel, h.single = k, nil; single {
					h.single = singleKernel()
				}
				test(t, h)
				if h.open != 0 || len(h.lagging) != 0 {
					t.Errorf("%d digests are still open, and %d have a backlog", h.open, len(h.lagging))
				}
			})
		}
	}
}

func noise(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// upload is a message that is written in pieces of random lengths.
type upload struct {
	d           *Digest
	whole, rest []byte
	lends       bool
	lent        [][]byte // the pieces that were not returned yet
	returned    int64
}

func newUpload(h *Hasher, r *rand.Rand, data []byte) *upload {
	whole := data[r.IntN(1000):][:r.IntN([]int{1, 200, 3 * turn, 3 * backlogSize}[r.IntN(4)])]
	return &upload{d: h.Begin(), whole: whole, rest: whole, lends: r.IntN(2) == 0}
}

// step writes a piece, and reports whether the upload goes on. Some are given up, and some ask for their sum on the way.
func (u *upload) step(t *testing.T, r *rand.Rand) bool {
	n := min(len(u.rest), r.IntN([]int{2, 130, turn, 5 * turn}[r.IntN(4)]))
	if u.lends {
		u.lend(slices.Clone(u.rest[:n]), r)
	} else if written, err := u.d.Write(u.rest[:n]); written != n || err != nil {
		t.Errorf("wrote %d of %d bytes: %v", written, n, err)
	}
	u.rest = u.rest[n:]
	if len(u.rest) == 0 || r.IntN(100) == 0 {
		so := u.whole[:len(u.whole)-len(u.rest)]
		if got, want := u.d.Sum(), md5.Sum(so); !bytes.Equal(got, want[:]) {
			t.Errorf("MD5 of %d bytes is %x, want %x", len(so), got, want)
		}
	}
	if len(u.rest) == 0 || r.IntN(200) == 0 {
		u.d.Close()
		return false
	}
	return true
}

// lend lends a piece, and spoils some of the oldest ones after their return.
func (u *upload) lend(p []byte, r *rand.Rand) {
	u.d.Lend(p[:len(p)/3])
	u.d.Lend(p[len(p)/3:])
	for u.lent = append(u.lent, p); len(u.lent) > 0 && r.IntN(2) == 0; u.lent = u.lent[1:] {
		u.returned += int64(len(u.lent[0]))
		u.d.Return(u.returned)
		clear(u.lent[0])
	}
}

func TestInterleavedMessagesHaveTheirOwnSums(t *testing.T) {
	data := noise(4 * backlogSize)
	eachKernel(t, func(t *testing.T, h *Hasher) {
		r := rand.New(rand.NewPCG(1, 2))
		for _, count := range []int{1, 2, 3, lanes, lanes + 1, 3 * maxBacklogs} {
			var open []*upload
			for range count {
				open = append(open, newUpload(h, r, data))
			}
			for len(open) > 0 {
				if i := r.IntN(len(open)); !open[i].step(t, r) {
					open = append(open[:i], open[i+1:]...)
				}
				if len(h.lagging) > maxBacklogs {
					t.Fatalf("%d backlogs", len(h.lagging))
				}
			}
		}
	})
}

func TestConcurrentMessagesHaveTheirOwnSums(t *testing.T) {
	data := noise(4 * backlogSize)
	eachKernel(t, func(t *testing.T, h *Hasher) {
		var all sync.WaitGroup
		for i := range maxBacklogs + 4 {
			all.Go(func() {
				r := rand.New(rand.NewPCG(3, uint64(i)))
				for range 4 {
					for u := newUpload(h, r, data); u.step(t, r); {
					}
				}
			})
		}
		all.Wait()
	})
}

func TestOneSumDoesTheWorkOfAllLanes(t *testing.T) {
	data := noise(backlogSize + lanes)
	eachKernel(t, func(t *testing.T, h *Hasher) {
		var all [lanes]*Digest
		for i := range all {
			all[i] = h.Begin()
			defer all[i].Close()
		}
		for i, d := range all {
			d.Write(data[i:][:backlogSize])
		}
		for i, d := range all {
			if i > 0 && d.hashed != backlogSize {
				t.Errorf("lane %d has hashed %d bytes", i, d.hashed)
			}
			if got, want := d.Sum(), md5.Sum(data[i:][:backlogSize]); !bytes.Equal(got, want[:]) {
				t.Errorf("lane %d: %x, want %x", i, got, want)
			}
		}
	})
}

// BenchmarkUploads has uploads take turns with a MiB each. The last kernel is none, which is crypto/md5.
func BenchmarkUploads(b *testing.B) {
	data := noise(turn)
	for i, k := range append(kernels(), nil) {
		for _, count := range []int{1, 2, 4, lanes} {
			b.Run(fmt.Sprintf("kernel=%d/uploads=%d", i, count), func(b *testing.B) {
				h := New()
				if h.kernel = k; k == nil {
					h.single = nil
				}
				all := make([]*Digest, count)
				for i := range all {
					all[i] = h.Begin()
				}
				b.SetBytes(1 << 20)
				for i := 0; b.Loop(); i++ {
					for range 1 << 20 / turn {
						all[i%count].Write(data)
					}
				}
			})
		}
	}
}
