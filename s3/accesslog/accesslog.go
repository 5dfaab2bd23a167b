// Package accesslog writes S3's server access logs: it collects a line for each request that this node has answered, and hands over
// the text of a log object every few minutes. It never stores an object itself. Lines that are not delivered when the node dies are
// lost, as AWS promises no more either.
package accesslog

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// Operation sets the log of a bucket. The targets are read from its configurations (see fsm.BucketConfig).
const Operation = "PutBucketLogging"

// Target says where the log of a bucket goes.
type Target struct {
	Owner       fsm.AccountID // of the logged bucket and of the one with its log
	Bucket      fsm.BucketName
	Prefix      string
	Partitioned bool // keys contain the account, the region, the bucket and the date
	ByEvent     bool // the date is that of the requests, not that of the delivery
	Grants      Grants
}

// Grants are what the access control lists of log objects say, as the headers of a PUT have it.
type Grants struct{ Read, Full string }

// ErrRefused means that the log's bucket does not admit the log. It is not tried again.
var ErrRefused = errors.New("the target bucket does not allow log delivery")

// Group gives access to the records of the control Raft group.
type Group interface {
	View(fn func(*fsm.View) error) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Config holds the dependencies of a Writer.
type Config struct {
	Region  string
	Control Group
	// Read returns where the log of a bucket goes, from its configuration.
	Read    func(fsm.BucketConfig) (Target, error)
	Deliver func(context.Context, Batch) error
	Every   time.Duration // between two deliveries; 0 means 5 minutes
	Clock   func() time.Time
	Rand    io.Reader // for the keys; must be safe for concurrent use
	Log     *slog.Logger
}

const (
	fullAt  = 1 << 20 // bytes of lines that are delivered at once
	maxKept = 8 << 20 // bytes of lines that wait for a target which does not take them; the oldest are dropped
	// lastChance limits the delivery when the node ends. The other nodes may be ending too.
	lastChance = 2 * time.Second
)

// Writer collects the lines of one node. It implements protocol.AccessLog.
type Writer struct {
	cfg     Config
	targets atomic.Pointer[map[string]Target] // by the name of the logged bucket
	full    chan struct{}                     // has a value when lines should be delivered now

	mu   sync.Mutex // guards what is below
	open map[pile]*bytes.Buffer
}

// pile identifies lines that go to the same object.
type pile struct {
	source fsm.BucketName
	target Target
	day    string // of the requests, if the target's keys contain it
}

// New returns a Writer without logs.
func New(cfg Config) *Writer {
	if cfg.Every == 0 {
		cfg.Every = 5 * time.Minute
	}
	w := &Writer{cfg: cfg, full: make(chan struct{}, 1), open: map[pile]*bytes.Buffer{}}
	w.targets.Store(&map[string]Target{})
	return w
}

// Wants tells whether requests to a bucket are logged.
func (w *Writer) Wants(bucket string) bool {
	_, ok := (*w.targets.Load())[bucket]
	return ok
}

// Note adds a line to the log of the bucket.
func (w *Writer) Note(s protocol.Served) {
	target, ok := (*w.targets.Load())[s.Bucket]
	if !ok {
		return
	}
	p := pile{source: fsm.BucketName(s.Bucket), target: target}
	if target.ByEvent {
		p.day = s.Began.UTC().Format(time.DateOnly)
	}
	text := line(target.Owner, &s)
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := w.open[p]
	if lines == nil {
		lines = &bytes.Buffer{}
		w.open[p] = lines
	}
	lines.WriteString(text)
	if lines.Len() >= fullAt {
		select {
		case w.full <- struct{}{}:
		default: // it has been told already
		}
	}
}

// Run follows the buckets' configurations and delivers their logs until ctx ends.
func (w *Writer) Run(ctx context.Context) error {
	due := tick.After(w.cfg.Every)
	for {
		changed := w.cfg.Control.Changed(fsm.BucketConfigs)
		if err := w.follow(ctx); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-w.full:
			w.deliver(ctx, fullAt)
		case <-due:
			w.deliver(ctx, 0)
			due = tick.After(w.cfg.Every)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastChance)
			defer cancel()
			w.deliver(last, 0)
			return nil
		}
	}
}

// follow reads which buckets have a log.
func (w *Writer) follow(ctx context.Context) error {
	targets := map[string]Target{}
	err := w.cfg.Control.View(func(v *fsm.View) error {
		for key, found := range fsm.BucketConfigs.Scan(v, "") {
			bucket, operation, _ := key.Split()
			if operation != Operation {
				continue
			}
			current := fsm.BucketConfigs.Revision(w.cfg.Control, key)
			supervise.Do(ctx, supervise.Record("access logging of bucket", bucket, found.Rev, current), func() {
				target, err := w.cfg.Read(found)
				if err != nil {
					w.cfg.Log.ErrorContext(ctx, "cannot read bucket logging configuration",
						"bucket", bucket, "err", err)
					return
				}
				targets[string(bucket)] = target
			})
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("access logs: %w", err)
	}
	w.targets.Store(&targets)
	return nil
}

// deliver hands over all piles of at least that many bytes. Those that cannot be delivered now are kept for the next time.
func (w *Writer) deliver(ctx context.Context, least int) {
	w.mu.Lock()
	ready := map[pile]*bytes.Buffer{}
	for p, lines := range w.open {
		if lines.Len() >= max(1, least) {
			ready[p] = lines
			delete(w.open, p)
		}
	}
	w.mu.Unlock()
	for p, lines := range ready {
		err := supervise.Guard(ctx, "s3-access-logs", func() error { return w.send(ctx, p, lines.Bytes()) })
		if err != nil {
			retry := !errors.Is(err, ErrRefused)
			w.cfg.Log.WarnContext(ctx, "an access log cannot be delivered", "bucket", p.source, "target", p.target.Bucket, "again", retry, "err", err)
			if retry {
				w.keep(p, lines.Bytes())
			}
		}
	}
}

func (w *Writer) send(ctx context.Context, p pile, text []byte) error {
	var unique [8]byte
	if _, err := io.ReadFull(w.cfg.Rand, unique[:]); err != nil {
		return fmt.Errorf("generate log name: %w", err)
	}
	name := strings.ToUpper(hex.EncodeToString(unique[:]))
	return w.cfg.Deliver(ctx, Batch{
		Source: p.source, Target: p.target.Bucket, Owner: p.target.Owner, Text: text, Grants: p.target.Grants,
		Key: p.target.keyOf(p.source, w.cfg.Region, p.day, name, w.cfg.Clock()),
	})
}

// keep puts lines back before those that have come since.
func (w *Writer) keep(p pile, old []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := &bytes.Buffer{}
	all.Write(old)
	if since := w.open[p]; since != nil {
		all.Write(since.Bytes())
	}
	for all.Len() > maxKept {
		if _, err := all.ReadBytes('\n'); err != nil {
			break // every line ends with a newline
		}
	}
	w.open[p] = all
}
