package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"filippo.io/age"

	"hive/fsm"
	"hive/internal/supervise"
)

// BadBlob is content that a backup cannot bring back.
type BadBlob struct {
	Blob  string `json:"blob"`
	Of    string `json:"of"` // the object or the volume
	Cause string `json:"cause"`
}

// badMax is how many bad blobs are described. The others are only counted.
const badMax = 1000

// Checked is what became of the check of a backup's content.
type Checked struct {
	Blobs  int       `json:"blobs"`
	Bytes  int64     `json:"bytes"`
	Bad    []BadBlob `json:"bad,omitempty"`
	BadAll int       `json:"bad_blobs"`
}

// VerifyData is Verify, and also reads and decrypts every blob to which an object or a volume refers. did is told what is checked so far.
func (o *Opened) VerifyData(ctx context.Context, did func(Part), sofar func(Checked)) (Content, Checked, error) {
	if o.Data == nil {
		return Content{}, Checked{}, fmt.Errorf("%s contains only metadata because it was created without --data",
			o.Name)
	}
	ids, err := o.list(ctx, o.from)
	if err != nil {
		return Content{}, Checked{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	k := &blobCheck{o: o, ctx: ctx, cancel: cancel, ids: ids, free: make(chan struct{}, senders), sofar: sofar}
	c, err := o.restoreAll(ctx, did, k.state)
	k.work.Wait()
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return c, k.sum, err
}

// blobCheck reads blobs.
type blobCheck struct {
	o      *Opened
	ctx    context.Context //nolint:containedctx // it ends with the call that made it
	cancel context.CancelCauseFunc
	ids    []fsm.BlobID // that the backup names, in order
	free   chan struct{}
	work   supervise.WaitGroup
	sofar  func(Checked)

	mu   sync.Mutex // guards the fields below
	sum  Checked
	told time.Time
}

// state checks the blobs of a group's chunks, and of its objects and uploads in a span.
func (k *blobCheck) state(v *fsm.View, span fsm.Span) error {
	object := func(id fsm.ObjectID, x fsm.Object) bool {
		if !span.Contains(id) {
			return true
		}
		bucket, key := id.Split()
		of := fmt.Sprintf("s3://%s/%s", bucket, key)
		more := x.Blob == nil || k.begin(*x.Blob, of)
		if x.Upload == "" {
			return more
		}
		parts, _ := fsm.Manifests.Get(v, x.Upload)
		for _, p := range parts.Parts {
			more = more && (p.Blob == nil || k.begin(*p.Blob, of))
		}
		return more
	}
	for id, x := range fsm.Objects.Scan(v, "") {
		if !object(id, x) {
			return context.Cause(k.ctx)
		}
	}
	for key, x := range fsm.Versions.Scan(v, "") {
		if id, _ := key.Split(); !object(id, x) {
			return context.Cause(k.ctx)
		}
	}
	for upload := range fsm.Uploads.Scan(v, "") {
		if !span.Contains(fsm.ObjectID(upload)) {
			continue
		}
		_, _, id := upload.Split()
		for key, x := range fsm.Parts.Scan(v, fsm.PartKey(id)) {
			if x.Blob != nil && !k.begin(*x.Blob, fmt.Sprintf("part %d of an upload", key.Number())) {
				return context.Cause(k.ctx)
			}
		}
	}
	for key, b := range fsm.KeyedBlobsFrom(v, "") {
		if span.Contains(fsm.ObjectID(key)) && !k.begin(b.Ref, fsm.KeyedBlobOwner(key)) {
			return context.Cause(k.ctx)
		}
	}
	fsm.ChunksFrom(v, "", "", func(_ string, c fsm.Chunk) bool {
		if _, named := slices.BinarySearchFunc(k.ids, c.Ref.ID, compareBlobs); !named {
			return k.ctx.Err() == nil // no map had it any more, and it was deleted before it could be sent
		}
		return k.begin(c.Ref, "volume "+string(c.Volume))
	})
	return context.Cause(k.ctx)
}

// begin has a blob read when there is time for it. It reports whether to go on.
func (k *blobCheck) begin(ref fsm.BlobRef, of string) bool {
	if ref.Size == 0 {
		return true
	}
	select {
	case k.free <- struct{}{}:
	case <-k.ctx.Done():
		return false
	}
	k.work.Go(func() {
		defer func() { <-k.free }()
		bad, err := k.o.CheckBlob(k.ctx, ref, nil)
		if err != nil {
			k.cancel(err)
			return
		}
		k.count(ref, of, bad)
	})
	return true
}

func (k *blobCheck) count(ref fsm.BlobRef, of, bad string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sum.Blobs, k.sum.Bytes = k.sum.Blobs+1, k.sum.Bytes+ref.Size
	if bad != "" {
		if k.sum.BadAll++; k.sum.BadAll <= badMax {
			k.sum.Bad = append(k.sum.Bad, BadBlob{ref.ID.String(), of, bad})
		}
	}
	if now := time.Now(); now.Sub(k.told) > time.Second {
		k.told = now
		k.sofar(k.sum)
	}
}

// blobTries is how often a blob is read whose reading ends early, before it counts as unreadable.
const blobTries = 3

// CheckBlob reads a blob to its end, and copies its content to keep unless that is nil. bad says what is wrong with the
// blob. An error means that the location does not respond, or that keep has failed.
func (o *Opened) CheckBlob(ctx context.Context, ref fsm.BlobRef, keep io.WriterAt) (bad string, err error) {
	for try := 1; ; try++ {
		r, err := o.from.Get(ctx, blobFile(o.Data.Dir, ref.ID))
		if errors.Is(err, fs.ErrNotExist) {
			return "it is missing", nil
		}
		if err != nil {
			return "", err
		}
		in := &remembering{r: reading(ctx, r)}
		n := int64(0)
		plain, err := age.Decrypt(in, o.key.identity)
		if err == nil {
			decrypted := &remembering{r: plain}
			if n, err = drainBlob(decrypted, ref.Size, keep); err != nil && decrypted.err == nil {
				return "", errors.Join(err, r.Close())
			}
		}
		err = errors.Join(err, r.Close())
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case in.err != nil && try < blobTries:
			continue
		case in.err != nil:
			return "it cannot be read: " + in.err.Error(), nil
		case err != nil:
			return "it is damaged: " + err.Error(), nil
		case n != ref.Size:
			return fmt.Sprintf("it is damaged: it has %d bytes instead of %d", n, ref.Size), nil
		}
		return "", nil
	}
}

// drainBlob returns the size of a decrypted blob's content, and copies up to size bytes of it.
func drainBlob(r io.Reader, size int64, keep io.WriterAt) (n int64, err error) {
	if _, err := io.Copy(io.Discard, io.LimitReader(r, sha256.Size)); err != nil { // the hash of its key
		return 0, err
	}
	if keep != nil {
		if n, err = io.Copy(io.NewOffsetWriter(keep, 0), io.LimitReader(r, size)); err != nil {
			return n, err
		}
	}
	rest, err := io.Copy(io.Discard, r)
	return n + rest, err
}

// remembering keeps the error of a reader, so that it can be told from that of who reads.
type remembering struct {
	r   io.Reader
	err error
}

func (r *remembering) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}
