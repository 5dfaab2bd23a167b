package archive

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"time"

	"filippo.io/age"

	"hive/fsm"
)

// Log is the part of a place that has the committed log entries of a cluster's groups. It is a series of segments, each of which begins where
// the one before it ends. With the states of a backup and the segments behind them, the state of any moment can be made again.
//
//	log-c-0123abcd/00000007-20261221T135400.250Z.log            a segment: number, and the moment up to which it is complete
//	log-c-0123abcd/00000007-20261221T135400.250Z.data-89abcdef  the ids of the blobs that its entries add, 16 bytes each, and their directory
//
// A number is left out where entries are missing. So the names tell which moments can be restored.
//
// A segment is a SegmentHead as a line of JSON, and behind it the entries: compressed, then encrypted. Each entry is 5 fields:
//
//	uvarint number of the group in the head | uvarint index | varint ns since 1970 | uvarint length | the command
//
// The last one has the number behind that of the last group. It is no entry: it has the keys under which the cluster seals its secrets, for they may
// have changed since the backup.
type Log struct {
	cfg       LogConfig
	recipient age.Recipient
	number    int    // of the next segment
	groups    []Span // of the open segment
	open      *segmentWriter
	since     time.Time
}

// LogConfig says where a Log is, and for whom it is encrypted.
type LogConfig struct {
	To        Store
	Cluster   fsm.ClusterID
	Era       int64  // see fsm.Recover
	Version   string // of the program
	Recipient string
	Spool     string // a directory for segments until they are stored
	SealKeys  func() []byte
	Level     func() int // see Manifest.Level
}

// Span has the entries of a group's log behind After, up to To.
type Span struct {
	Group fsm.GroupID `json:"group"`
	After uint64      `json:"after"`
	To    uint64      `json:"to"`
}

// SegmentHead describes a segment. Everybody who can read the file can read it.
type SegmentHead struct {
	Format    int           `json:"format"`
	Cluster   fsm.ClusterID `json:"cluster_id"`
	Era       int64         `json:"era,omitempty"`
	Version   string        `json:"version"`
	Level     int           `json:"level"`
	Recipient string        `json:"recipient"`
	Until     time.Time     `json:"until"`           // the segment has all that was acknowledged before
	Apart     int64         `json:"clocks_apart_ms"` // how far the clocks of the nodes differed at most
	Groups    []Span        `json:"groups"`
	Size      int64         `json:"size"`   // of what follows
	SHA256    string        `json:"sha256"` // hex, of what follows
}

const logPrefix = "log-"

func logDir(cluster fsm.ClusterID) string { return logPrefix + string(cluster) }

const timeInSegment = "20060102T150405.000Z"

var segmentForm = regexp.MustCompile(`^log-(c-[0-9a-f]{8})/(\d{8})-(\d{8}T\d{6}\.\d{3}Z)\.(log|data-[0-9a-f]{8})$`)

// segmentFile is a file of a Log.
type segmentFile struct {
	File
	cluster fsm.ClusterID
	number  int
	until   time.Time
	data    string // the directory of the blobs that it lists; "" for a segment
}

func parseSegment(f File) (s segmentFile, ok bool) {
	m := segmentForm.FindStringSubmatch(f.Name)
	if m == nil {
		return s, false
	}
	s = segmentFile{File: f, cluster: fsm.ClusterID(m[1])}
	s.number, _ = strconv.Atoi(m[2]) // the expression has checked both
	s.until, _ = time.Parse(timeInSegment, m[3])
	if m[4] != "log" {
		s.data = m[4]
	}
	return s, true
}

// logFiles lists the segments below a prefix, and the lists of their blobs, in order.
func logFiles(ctx context.Context, from Store, prefix string) (segments, blobs []segmentFile, err error) {
	files, err := from.List(ctx, prefix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil // nothing was ever written there
	}
	for _, f := range files {
		if s, ok := parseSegment(f); ok && s.data == "" {
			segments = append(segments, s)
		} else if ok {
			blobs = append(blobs, s)
		}
	}
	return segments, blobs, err
}

// OpenLog finds where a cluster's log at a place ends. Continue goes on there, and Begin behind a gap.
func OpenLog(ctx context.Context, cfg LogConfig) (*Log, error) {
	recipient, err := age.ParseX25519Recipient(cfg.Recipient)
	if err != nil {
		return nil, CheckRecipient(cfg.Recipient)
	}
	l := &Log{cfg: cfg, recipient: recipient, number: 1}
	all, _, err := logFiles(ctx, cfg.To, logDir(cfg.Cluster)+"/")
	if err != nil || len(all) == 0 {
		return l, err
	}
	last := all[len(all)-1]
	l.number = last.number + 1
	head, err := readHead(ctx, cfg.To, last.Name)
	if errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewer) || err == nil && head.Recipient != cfg.Recipient {
		return l, nil // one key and one version must open a backup and the log behind it
	}
	if err != nil {
		return nil, err
	}
	if head.Era != cfg.Era {
		return l, nil // a recovery may have taken logs back, and other entries have their indexes now
	}
	runs := runsOf(all)
	l.since = runs[len(runs)-1].from
	for _, s := range head.Groups {
		l.groups = append(l.groups, Span{s.Group, s.To, s.To})
	}
	return l, nil
}

// Groups returns what the log has of each group, with the segment that is being written. It is empty before Begin if the log cannot go on.
func (l *Log) Groups() []Span { return l.groups }

// Include returns the number of a group in Groups. It adds a new group, whose log is then needed from the beginning.
func (l *Log) Include(id fsm.GroupID) int {
	if i := slices.IndexFunc(l.groups, func(s Span) bool { return s.Group == id }); i >= 0 {
		return i
	}
	l.groups = append(l.groups, Span{Group: id})
	return len(l.groups) - 1
}

// Since returns from which moment on no entry is missing. A backup that was begun before it does not fit to what follows.
func (l *Log) Since() time.Time { return l.since }

// Begin begins behind a gap. To of each group is the entry behind which the log goes on. It returns an empty segment, which marks the place.
func (l *Log) Begin(groups []Span, now time.Time) (*Segment, error) {
	l.Close()
	l.number++ // a number is missing, and so are entries
	for i := range groups {
		groups[i].After = groups[i].To
	}
	l.groups, l.since = groups, now.UTC().Truncate(time.Millisecond)
	return l.Seal(now, 0)
}

// Add appends an entry of a group, and names the blobs that it adds.
func (l *Log) Add(group int, e fsm.Entry, blobs []fsm.BlobRef) error {
	if err := l.begin(); err != nil {
		return err
	}
	l.open.blobs = append(l.open.blobs, blobs...)
	return l.open.add(group, e)
}

// Reached says that the segment has all entries of a group up to an index.
func (l *Log) Reached(group int, to uint64) { l.groups[group].To = to }

// Size returns how long the open segment is so far, before it is compressed.
func (l *Log) Size() int64 {
	if l.open == nil {
		return 0
	}
	return l.open.plain
}

func (l *Log) begin() (err error) {
	if l.open == nil {
		l.open, err = newSegmentWriter(l.cfg.Spool, l.recipient)
	}
	return err
}

// Close gives up the open segment. What it had is still in the groups' logs.
func (l *Log) Close() {
	if l.open != nil {
		l.open.spool.Close() //nolint:errcheck // it has no name, and nobody reads it any more
		l.open = nil
	}
}

// Seal ends the open segment, which has everything that was acknowledged before until. apart is how far the clocks of the nodes differ. The next
// Add begins another one.
func (l *Log) Seal(until time.Time, apart time.Duration) (*Segment, error) {
	if err := l.begin(); err != nil {
		return nil, err
	}
	w := l.open
	l.open = nil
	s := &Segment{to: l.cfg.To, spool: w.spool, Blobs: w.blobs, data: dataDir(l.cfg.Recipient)}
	s.name = fmt.Sprintf("%s/%08d-%s", logDir(l.cfg.Cluster), l.number, until.UTC().Format(timeInSegment))
	head := SegmentHead{
		Format: Format, Cluster: l.cfg.Cluster, Version: l.cfg.Version, Level: l.cfg.Level(), Recipient: l.cfg.Recipient,
		Until: until.UTC().Truncate(time.Millisecond), Apart: apart.Milliseconds(), Groups: slices.Clone(l.groups),
		Era: l.cfg.Era,
	}
	err := w.add(len(head.Groups), fsm.Entry{At: time.Unix(0, 0), Data: l.cfg.SealKeys()})
	if err == nil {
		err = w.close(&head)
	}
	if err == nil {
		s.size = head.Size
		s.head, err = json.Marshal(head)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.head = append(s.head, '\n')
	l.number++
	for i := range l.groups {
		l.groups[i].After = l.groups[i].To
	}
	return s, nil
}

// segmentWriter compresses and encrypts entries into a file without a name.
type segmentWriter struct {
	spool  *spool
	sum    hash.Hash
	sealed io.WriteCloser
	zip    *gzip.Writer
	buf    []byte
	plain  int64
	blobs  []fsm.BlobRef
}

func newSegmentWriter(dir string, to age.Recipient) (*segmentWriter, error) {
	s, err := newSpool(dir, to)
	if err != nil {
		return nil, err
	}
	w := &segmentWriter{spool: s, sum: sha256.New()}
	w.sealed, err = age.Encrypt(io.MultiWriter(s.f, w.sum), to)
	if err == nil {
		w.zip, err = gzip.NewWriterLevel(w.sealed, gzip.BestSpeed)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return w, nil
}

func (w *segmentWriter) add(group int, e fsm.Entry) error {
	b := binary.AppendUvarint(w.buf[:0], uint64(group))
	b = binary.AppendUvarint(b, e.Index)
	b = binary.AppendVarint(b, e.At.UnixNano())
	b = binary.AppendUvarint(b, uint64(len(e.Data)))
	w.buf = append(b, e.Data...)
	w.plain += int64(len(w.buf))
	_, err := w.zip.Write(w.buf)
	return err
}

func (w *segmentWriter) close(head *SegmentHead) (err error) {
	if err := errors.Join(w.zip.Close(), w.sealed.Close()); err != nil {
		return err
	}
	head.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	head.Size, err = w.spool.f.Seek(0, io.SeekCurrent)
	return err
}

// Segment is a whole segment that is not stored yet.
type Segment struct {
	Blobs []fsm.BlobRef // that its entries add

	to    Store
	name  string // without a suffix
	data  string
	head  []byte
	spool *spool
	size  int64 // of what is in the spool
}

// Put stores the segment, and before it the list of its blobs, so that nobody deletes them.
func (s *Segment) Put(ctx context.Context) error {
	if len(s.Blobs) > 0 {
		var ids bytes.Buffer
		for _, b := range s.Blobs {
			ids.Write(b.ID[:])
		}
		if err := s.to.Put(ctx, s.name+"."+s.data, bytes.NewReader(ids.Bytes()), int64(ids.Len())); err != nil {
			return err
		}
	}
	return s.to.Put(ctx, s.name+".log", headed{s.head, s.spool.f}, int64(len(s.head))+s.size)
}

// Size returns how much room the segment takes until Close.
func (s *Segment) Size() int64 { return s.size }

// Close releases the room.
func (s *Segment) Close() error { return s.spool.Close() }

// headed reads a head and then a body.
type headed struct {
	head []byte
	body io.ReaderAt
}

func (h headed) ReadAt(p []byte, off int64) (n int, err error) {
	if off < int64(len(h.head)) {
		n = copy(p, h.head[off:])
	}
	if n == len(p) {
		return n, nil
	}
	m, err := h.body.ReadAt(p[n:], off+int64(n-len(h.head)))
	return n + m, err
}
