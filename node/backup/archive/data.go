package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"filippo.io/age"

	"hive/fsm"
	"hive/internal/supervise"
)

// Data describes the blobs that a backup names: the content of objects, and of volumes up to their last checkpoint. Blobs never change. So each
// is stored once, in a directory that all backups for the same key share.
type Data struct {
	Dir     string `json:"dir"`
	Blobs   int    `json:"blobs"`
	Missing int    `json:"missing,omitempty"` // blobs that were deleted or lost before they could be read
	List    Part   `json:"list"`              // the ids of the blobs, 16 bytes each, in order
}

const fileBlobs = "blobs"

func dataDir(recipient string) string {
	sum := sha256.Sum256([]byte(recipient))
	return "data-" + hex.EncodeToString(sum[:4])
}

func blobFile(dir string, id fsm.BlobID) string {
	name := id.String()
	return dir + "/" + name[:2] + "/" + name + ".age"
}

func blobOf(file string) (id fsm.BlobID, ok bool) {
	_, name, _ := strings.Cut(file, "/")
	_, name, _ = strings.Cut(name, "/")
	name, ok = strings.CutSuffix(name, ".age")
	n, err := hex.Decode(id[:], []byte(name[:min(len(name), 2*len(id))]))
	return id, ok && err == nil && n == len(id) && len(name) == 2*len(id)
}

func compareBlobs(a, b fsm.BlobID) int { return bytes.Compare(a[:], b[:]) }

// Blobs are the blobs of a cluster.
type Blobs interface {
	Live(ctx context.Context, yield func(fsm.BlobRef) bool) error
	Read(ctx context.Context, ref fsm.BlobRef, off, n int64) (io.ReadCloser, error)
	// KeyHash returns what is needed to write the blob again.
	KeyHash(ctx context.Context, ref fsm.BlobRef) ([32]byte, error)
	// Gone tells whether an error means that there is no such blob any more.
	Gone(err error) bool
}

// Sender sends the blobs that a store lacks. It needs 32 bytes of memory for each blob.
type Sender struct {
	to        Store
	dir       string
	recipient age.Recipient
	spool     string
	have      []fsm.BlobID // sorted

	mu      sync.Mutex // guards the fields below
	named   []fsm.BlobID
	missing int
	failure error
	next    time.Time // when the next bytes may be sent
}

// NewSender looks up what the store has already.
func NewSender(ctx context.Context, to Store, recipient, spool string) (*Sender, error) {
	s, err := newSender(to, recipient, spool)
	if err != nil {
		return nil, err
	}
	files, err := to.List(ctx, s.dir+"/")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if id, ok := blobOf(f.Name); ok {
			s.have = append(s.have, id)
		}
	}
	slices.SortFunc(s.have, compareBlobs)
	return s, nil
}

func newSender(to Store, recipient, spool string) (*Sender, error) {
	r, err := age.ParseX25519Recipient(recipient)
	if err != nil {
		return nil, CheckRecipient(recipient)
	}
	return &Sender{to: to, dir: dataDir(recipient), recipient: r, spool: spool}, nil
}

// listed are blobs of which only some are sent.
type listed struct {
	Blobs
	refs []fsm.BlobRef
}

func (l listed) Live(_ context.Context, yield func(fsm.BlobRef) bool) error {
	for _, ref := range l.refs {
		if !yield(ref) {
			break
		}
	}
	return nil
}

// SendBlobs sends new blobs, and returns those that are left after an error. Blobs that are gone already are none of them.
func SendBlobs(ctx context.Context, to LogConfig, from Blobs, refs []fsm.BlobRef) (left []fsm.BlobRef, err error) {
	s, err := newSender(to.To, to.Recipient, to.Spool)
	if err != nil {
		return refs, err
	}
	if err = s.Send(ctx, listed{from, refs}, func(string) {}); err == nil {
		return nil, nil
	}
	return slices.DeleteFunc(slices.Clone(refs), func(ref fsm.BlobRef) bool { return slices.Contains(s.named, ref.ID) }), err
}

const (
	senders  = 8
	dataRate = 64 << 20 // bytes a second, so that clients notice little
)

// Send sends all live blobs that were not sent yet. If it is interrupted, the next one continues.
func (s *Sender) Send(ctx context.Context, from Blobs, did func(step string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work supervise.WaitGroup
	free := make(chan struct{}, senders)
	known := slices.Clone(s.named)
	slices.SortFunc(known, compareBlobs)
	sent := 0
	s.missing = 0 // what was missing before and is still live is found again
	err := from.Live(ctx, func(ref fsm.BlobRef) bool {
		if ref.Size == 0 {
			return true
		}
		if _, again := slices.BinarySearchFunc(known, ref.ID, compareBlobs); again {
			return true
		}
		if _, has := slices.BinarySearchFunc(s.have, ref.ID, compareBlobs); has {
			s.name(ref.ID)
			return true
		}
		select {
		case free <- struct{}{}:
		case <-ctx.Done():
			return false
		}
		if sent++; sent%1000 == 0 {
			did(fmt.Sprintf("sent %d blobs", sent))
		}
		work.Go(func() {
			defer func() { <-free }()
			if err := s.send(ctx, from, ref); err != nil {
				s.fail(fmt.Errorf("blob %v: %w", ref.ID, err))
				cancel()
			}
		})
		return true
	})
	work.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.failure, err)
}

func (s *Sender) name(id fsm.BlobID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.named = append(s.named, id)
}

func (s *Sender) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = cmp.Or(s.failure, err)
}

// smallBlob is the size up to which a blob is encrypted in memory.
const smallBlob = 1 << 20

func (s *Sender) send(ctx context.Context, from Blobs, ref fsm.BlobRef) (err error) {
	if err := s.wait(ctx, ref.Size); err != nil {
		return err
	}
	key, err := from.KeyHash(ctx, ref)
	var body io.ReadCloser
	if err == nil {
		body, err = from.Read(ctx, ref, 0, -1)
	}
	if err != nil && from.Gone(err) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.missing++
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, body.Close()) }()
	var small bytes.Buffer
	var out io.Writer = &small
	var file *os.File
	if ref.Size > smallBlob {
		kept, err := newSpool(s.spool, s.recipient)
		if err != nil {
			return err
		}
		defer kept.Close()
		file, out = kept.f, kept.f
	}
	sealed, err := age.Encrypt(out, s.recipient)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sealed, io.MultiReader(bytes.NewReader(key[:]), body)); err != nil {
		return err
	}
	if err := sealed.Close(); err != nil {
		return err
	}
	var content io.ReaderAt = bytes.NewReader(small.Bytes())
	size := int64(small.Len())
	if file != nil {
		content = file
		size, err = file.Seek(0, io.SeekCurrent)
	}
	if err == nil {
		err = s.to.Put(ctx, blobFile(s.dir, ref.ID), content, size)
	}
	if err == nil {
		s.name(ref.ID)
	}
	return err
}

// wait keeps to dataRate.
func (s *Sender) wait(ctx context.Context, size int64) error {
	s.mu.Lock()
	now := time.Now()
	if s.next.Before(now) {
		s.next = now
	}
	pause := s.next.Sub(now)
	s.next = s.next.Add(time.Duration(size) * time.Second / dataRate)
	s.mu.Unlock()
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// List stores the list of the blobs that a backup names.
func (s *Sender) List(ctx context.Context, backup string) (*Data, error) {
	slices.SortFunc(s.named, compareBlobs)
	s.named = slices.Compact(s.named)
	var raw bytes.Buffer
	for _, id := range s.named {
		raw.Write(id[:])
	}
	sum := sha256.Sum256(raw.Bytes())
	d := &Data{Dir: s.dir, Blobs: len(s.named), Missing: s.missing, List: Part{File: fileBlobs, Size: int64(raw.Len()), SHA256: hex.EncodeToString(sum[:])}}
	return d, s.to.Put(ctx, backup+"/"+fileBlobs, bytes.NewReader(raw.Bytes()), d.List.Size)
}

// Blob decrypts a blob for fn. It returns fs.ErrNotExist if the store lacks it.
func (o *Opened) Blob(ctx context.Context, id fsm.BlobID, fn func(key [32]byte, content io.Reader) error) error {
	if o.Data == nil {
		return fmt.Errorf("%s contains no object data: %w", o.Name, fs.ErrNotExist)
	}
	r, err := o.from.Get(ctx, blobFile(o.Data.Dir, id))
	if err != nil {
		return err
	}
	defer r.Close()
	plain, err := age.Decrypt(reading(ctx, r), o.key.identity)
	if err != nil {
		return fmt.Errorf("blob %v: %w", id, err)
	}
	var key [32]byte
	if _, err := io.ReadFull(plain, key[:]); err != nil {
		return fmt.Errorf("%w: blob %v: %w", ErrDamaged, id, err)
	}
	return fn(key, plain)
}

// list reads the ids of the blobs that a backup names.
func (m *Manifest) list(ctx context.Context, from Store) (out []fsm.BlobID, err error) {
	err = m.check(ctx, from, m.Data.List, func(r io.Reader) (err error) {
		out, err = readIDs(r)
		return err
	})
	return out, err
}

func readIDs(r io.Reader) (out []fsm.BlobID, err error) {
	for in := bufio.NewReader(r); ; {
		var id fsm.BlobID
		if _, err := io.ReadFull(in, id[:]); errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return out, err
		}
		out = append(out, id)
	}
}

// namedBy reads lists of blobs, several at once, for there is one a minute.
func namedBy(ctx context.Context, from Store, lists []segmentFile) (map[string][]fsm.BlobID, error) {
	found := make([][]fsm.BlobID, len(lists))
	failures := make([]error, len(lists))
	var work supervise.WaitGroup
	free := make(chan struct{}, senders)
	for i, l := range lists {
		free <- struct{}{}
		work.Go(func() {
			defer func() { <-free }()
			found[i], failures[i] = blobIDs(ctx, from, l.Name)
		})
	}
	work.Wait()
	named := map[string][]fsm.BlobID{}
	for i, l := range lists {
		named[l.data] = append(named[l.data], found[i]...)
	}
	return named, errors.Join(failures...)
}

// pruneData deletes the blobs that neither a backup nor the log names any more. lists are those of the log.
func pruneData(ctx context.Context, from Store, kept []Found, lists []segmentFile) error {
	named, err := namedBy(ctx, from, lists)
	if err != nil {
		return err
	}
	for _, b := range kept {
		if b.Manifest == nil || b.Manifest.Data == nil {
			continue
		}
		ids, err := b.Manifest.list(ctx, from)
		if err != nil {
			return err // a damaged list must not cost the blobs
		}
		named[b.Manifest.Data.Dir] = append(named[b.Manifest.Data.Dir], ids...)
	}
	for dir, ids := range named {
		slices.SortFunc(ids, compareBlobs)
		files, err := from.List(ctx, dir+"/")
		if err != nil {
			return err
		}
		for _, f := range files {
			id, ok := blobOf(f.Name)
			if _, needed := slices.BinarySearchFunc(ids, id, compareBlobs); !ok || needed {
				continue
			}
			if err := from.Delete(ctx, f.Name); err != nil {
				return err
			}
		}
	}
	return nil
}
