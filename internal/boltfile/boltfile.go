// Package boltfile reads a bbolt file page by page, without a memory map, and verifies its structure. It tells a
// valid file from a truncated or corrupt one. bbolt itself trusts its pages: on a damaged one it panics in its own
// goroutine, causes a fault outside of the map, or silently omits records. The package never writes.
package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// Errors for a file that cannot be trusted.
var (
	ErrTruncated = errors.New("the file is truncated")
	ErrCorrupt   = errors.New("the file is corrupt")
)

// Source of the layout: go.etcd.io/bbolt, internal/common (file format version 2, native byte order):
//
//	page    8 bytes id | 2 flags | 2 count | 4 overflow | elements
//	branch  element: 4 bytes offset of key from the element | 4 length of key | 8 page id of the child
//	leaf    element: 4 bytes flags | 4 offset of key from the element | 4 length of key | 4 length of value
//	meta    4 bytes magic | 4 version | 4 page size | 4 flags | 8 root page | 8 sequence |
//	        8 freelist page | 8 high-water mark | 8 transaction | 8 FNV-1a of all before
//	bucket  value of a leaf element with flag 1: 8 bytes root page | 8 sequence | if the root is 0, a page
const (
	pageHeader  = 16
	pageElement = 16
	bucketValue = 16
	flagBranch  = 1
	flagLeaf    = 2
	flagMeta    = 4
	flagBucket  = 1
	metaSize    = 64
	maxPageSize = 16 << 20 // the largest that bbolt tries
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	maxDepth    = 64 // of a tree; a deeper one would need more than 2^64 pages, as each has at least two keys
)

// Visit is called for each record, bucket by bucket and in order of key. The slices are valid only during the call.
type Visit func(bucket, key, value []byte) error

// Check reads every used page of the file, which is size bytes long, and calls visit for each record. It returns
// ErrTruncated, ErrCorrupt or visit's error. It treats nested buckets as corrupt.
//
// Both meta pages must be valid. If the newer one is not, bbolt silently uses the older one and loses the last
// transaction.
func Check(f io.ReaderAt, size int64, visit Visit) error {
	c := &check{f: f, size: size}
	root, err := c.metas()
	if err != nil {
		return err
	}
	return c.tree(root, keyRange{}, 0, func(flags uint32, name, value []byte) error {
		if flags != flagBucket {
			return corruptf("a record outside of all buckets")
		}
		return c.bucket(value, func(flags uint32, k, v []byte) error {
			if flags != 0 {
				return corruptf("a bucket inside of bucket %q", name)
			}
			return visit(name, k, v)
		})
	})
}

func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

type check struct {
	f        io.ReaderAt
	size     int64
	pageSize int64  // read from the file; it is the page size of the host that created it
	high     uint64 // high-water mark: every used page has a lower id
	seen     bitset
	free     [][]byte // buffers of one page
}

type bitset []uint64

func (b bitset) has(i uint64) bool { return i/64 < uint64(len(b)) && b[i/64]>>(i%64)&1 == 1 }

func (b *bitset) add(i uint64) {
	for uint64(len(*b)) <= i/64 {
		*b = append(*b, 0)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

// meta is the content of a meta page.
type meta struct {
	pageSize         int64
	root, high, txid uint64
}

func (c *check) meta(i int) (meta, error) {
	page := make([]byte, pageHeader+metaSize)
	if _, err := c.f.ReadAt(page, int64(i)*c.pageSize); err != nil {
		return meta{}, corruptf("meta page %d: %v", i, err)
	}
	m, ne := page[pageHeader:], binary.NativeEndian
	sum := fnv.New64a()
	sum.Write(m[:metaSize-8])
	size := int64(ne.Uint32(m[8:]))
	if ne.Uint16(page[8:]) != flagMeta || ne.Uint32(m) != boltMagic || ne.Uint32(m[4:]) != boltVersion ||
		size < pageHeader+metaSize || size > maxPageSize || ne.Uint64(m[56:]) != sum.Sum64() {
		return meta{}, corruptf("meta page %d", i)
	}
	return meta{pageSize: size, root: ne.Uint64(m[16:]), high: ne.Uint64(m[40:]), txid: ne.Uint64(m[48:])}, nil
}

func (c *check) metas() (root uint64, err error) {
	if c.size < pageHeader+metaSize {
		return 0, fmt.Errorf("%w: %d bytes", ErrTruncated, c.size)
	}
	first, err := c.meta(0)
	if err != nil {
		return 0, err
	}
	if c.pageSize = first.pageSize; c.size < 2*c.pageSize {
		return 0, fmt.Errorf("%w: %d bytes", ErrTruncated, c.size)
	}
	newest, err := c.meta(1)
	switch {
	case err != nil:
		return 0, err
	case newest.pageSize != first.pageSize:
		return 0, corruptf("meta pages of %d and %d bytes", first.pageSize, newest.pageSize)
	case first.txid+1 != newest.txid && newest.txid+1 != first.txid:
		return 0, corruptf("meta pages of transactions %d and %d", first.txid, newest.txid)
	case first.txid > newest.txid:
		newest = first
	}
	c.high = newest.high
	if c.high > uint64(math.MaxInt64/c.pageSize) || int64(c.high)*c.pageSize > c.size {
		return 0, fmt.Errorf("%w: %d bytes, %d pages of %d bytes", ErrTruncated, c.size, c.high, c.pageSize)
	}
	return newest.root, nil
}

// keyRange limits a subtree's keys: from min on and before max, if they are set.
type keyRange struct{ min, max []byte }

func (r keyRange) holds(k []byte) bool {
	return bytes.Compare(k, r.min) >= 0 && (r.max == nil || bytes.Compare(k, r.max) < 0)
}

type visitElement func(flags uint32, key, value []byte) error

func (c *check) bucket(value []byte, visit visitElement) error {
	if len(value) < bucketValue {
		return corruptf("a bucket of %d bytes", len(value))
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return c.tree(root, keyRange{}, 0, visit)
	}
	page := value[bucketValue:]
	if len(page) < pageHeader || binary.NativeEndian.Uint16(page[8:]) != flagLeaf {
		return corruptf("an inline bucket")
	}
	return c.leaf(page, keyRange{}, visit)
}

func (c *check) tree(id uint64, in keyRange, depth int, visit visitElement) error {
	page, err := c.page(id, depth)
	if err != nil {
		return err
	}
	defer c.reuse(page)
	switch binary.NativeEndian.Uint16(page[8:]) {
	case flagLeaf:
		return c.leaf(page, in, visit)
	case flagBranch:
		return c.branch(page, in, depth, visit)
	default:
		return corruptf("page %d is neither branch nor leaf", id)
	}
}

// page reads a page with one system call, unless it has overflow pages.
func (c *check) page(id uint64, depth int) ([]byte, error) {
	if id < 2 || id >= c.high || depth > maxDepth {
		return nil, corruptf("page %d of %d is out of range", id, c.high)
	}
	page := c.room()
	if _, err := c.f.ReadAt(page, int64(id)*c.pageSize); err != nil {
		return nil, corruptf("page %d: %v", id, err)
	}
	overflow := uint64(binary.NativeEndian.Uint32(page[12:]))
	if binary.NativeEndian.Uint64(page) != id || overflow >= c.high-id {
		return nil, corruptf("header of page %d", id)
	}
	if overflow > 0 {
		page = append(page, make([]byte, int64(overflow)*c.pageSize)...) // within the file: metas has checked its size
		if _, err := c.f.ReadAt(page[c.pageSize:], int64(id+1)*c.pageSize); err != nil {
			return nil, corruptf("page %d: %v", id, err)
		}
	}
	for i := id; i <= id+overflow; i++ {
		if c.seen.has(i) {
			return nil, corruptf("page %d is referenced twice", i)
		}
		c.seen.add(i)
	}
	return page, nil
}

// room returns a buffer for one page. reuse takes it back when nothing refers to the page any more.
func (c *check) room() []byte {
	if n := len(c.free); n > 0 {
		page := c.free[n-1]
		c.free = c.free[:n-1]
		return page
	}
	return make([]byte, c.pageSize)
}

func (c *check) reuse(page []byte) {
	if int64(len(page)) == c.pageSize {
		c.free = append(c.free, page)
	}
}

// bbolt writes the keys and values of a page contiguously behind its elements. Checking that reveals a damaged count,
// which would hide records.
func (c *check) leaf(page []byte, in keyRange, visit visitElement) error {
	var last []byte
	count := int(binary.NativeEndian.Uint16(page[10:]))
	next := uint64(pageHeader + count*pageElement) // where the next key must begin
	for i := range count {
		at := pageHeader + i*pageElement
		if at+pageElement > len(page) {
			return corruptf("a leaf with too many elements")
		}
		e := page[at:]
		flags, pos := binary.NativeEndian.Uint32(e), uint64(binary.NativeEndian.Uint32(e[4:]))
		ksize, vsize := uint64(binary.NativeEndian.Uint32(e[8:])), uint64(binary.NativeEndian.Uint32(e[12:]))
		if pos+ksize+vsize > uint64(len(e)) || uint64(at)+pos != next {
			return corruptf("an element out of place in its leaf")
		}
		next += ksize + vsize
		k, v := e[pos:pos+ksize], e[pos+ksize:pos+ksize+vsize]
		if !in.holds(k) || i > 0 && bytes.Compare(last, k) >= 0 {
			return corruptf("a leaf out of order")
		}
		if err := visit(flags, k, v); err != nil {
			return err
		}
		last = k
	}
	return nil
}

func (c *check) branch(page []byte, in keyRange, depth int, visit visitElement) error {
	count := int(binary.NativeEndian.Uint16(page[10:]))
	if count == 0 || pageHeader+count*pageElement > len(page) {
		return corruptf("a branch of %d elements", count)
	}
	next := uint64(pageHeader + count*pageElement)
	element := func(i int) (key []byte, child uint64, err error) {
		e := page[pageHeader+i*pageElement:]
		pos, ksize := uint64(binary.NativeEndian.Uint32(e)), uint64(binary.NativeEndian.Uint32(e[4:]))
		if pos+ksize > uint64(len(e)) || i == 0 && pageHeader+pos != next {
			return nil, 0, corruptf("an element out of place in its branch")
		}
		return e[pos : pos+ksize], binary.NativeEndian.Uint64(e[8:]), nil
	}
	for i := range count {
		key, child, err := element(i)
		if err != nil {
			return err
		}
		below := keyRange{min: key, max: in.max}
		if i+1 < count {
			if below.max, _, err = element(i + 1); err != nil {
				return err
			}
		}
		if !in.holds(key) || below.max != nil && bytes.Compare(key, below.max) >= 0 {
			return corruptf("a branch out of order")
		}
		if err := c.tree(child, below, depth+1, visit); err != nil {
			return err
		}
	}
	return nil
}
