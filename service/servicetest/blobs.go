// Package servicetest has fakes of the platform for the tests of services.
package servicetest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"hive/fsm"
)

// Blobs implements service.Blobs in memory.
type Blobs struct {
	Stored sync.Map // []byte by fsm.BlobID
	Reads  atomic.Int64
	Away   atomic.Bool // missing blobs may return
}

// Write stores a blob.
func (b *Blobs) Write(_ context.Context, _ string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error) {
	ref := fsm.BlobRef{ID: fsm.BlobID([]byte(rand.Text())), Size: size}
	data, err := io.ReadAll(r)
	b.Stored.Store(ref.ID, data)
	return ref, nil, err
}

// Read returns a whole blob.
func (b *Blobs) Read(_ context.Context, ref fsm.BlobRef, _, _ int64) (io.ReadCloser, error) {
	b.Reads.Add(1)
	stored, _ := b.Stored.Load(ref.ID)
	if data, ok := stored.([]byte); ok {
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	return nil, errors.New("the blob is missing")
}

// Delete removes a blob.
func (b *Blobs) Delete(_ context.Context, ref fsm.BlobRef) (bool, error) {
	b.Stored.Delete(ref.ID)
	return true, nil
}

// Lost reports whether a blob is missing for good.
func (b *Blobs) Lost(_ context.Context, ref fsm.BlobRef) (bool, error) {
	_, ok := b.Stored.Load(ref.ID)
	return !ok && !b.Away.Load(), nil
}

// Count returns the number of blobs.
func (b *Blobs) Count() (n int) {
	for range b.Stored.Range {
		n++
	}
	return n
}

// NoQuota is a service.Charge that admits everything.
func NoQuota(context.Context, fsm.AccountID, int64) error { return nil }
