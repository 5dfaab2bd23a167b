// Package s3import copies buckets from another S3 service into an account, and translates MinIO's users. The Importer
// runs in the operator's command and sends to the Receiver on the admin socket, so no node fetches a URL or sees the
// source's key. It never writes to the source. DESIGN.md explains the decisions.
package s3import

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"hive/fsm"
	"hive/internal/awscall"
	"hive/node/admin"
)

// Mode selects what a run does.
type Mode int

// Every mode can be repeated.
const (
	Copy   Mode = iota // copies what Hive lacks
	Final              // also applies deletions, changed tags and locks, and lifecycle rules
	Verify             // compares the content of all versions, and changes nothing
)

// MaxParallel is the highest Config.Parallel.
const MaxParallel = 64

// Config describes an import.
type Config struct {
	Source      awscall.Config
	Buckets     []string // NAME or NAME=NEW-NAME; none selects all
	Node        *admin.Client
	Account     fsm.AccountID
	Mode        Mode
	Parallel    int       // keys at once
	AllowPublic bool      // import policies that grant public access
	SourceMoved bool      // the source's URL has changed since the last run
	Report      io.Writer // receives every Finding as a line of JSON; may be nil
}

// Finding is something that was not carried over.
type Finding struct {
	Bucket  string `json:"bucket"`
	Config  string `json:"configuration,omitempty"`
	Key     string `json:"key,omitempty"`
	Version string `json:"source_version_id,omitempty"`
	Reason  string `json:"reason"`
	Failed  bool   `json:"failed"` // false if it was left out on purpose
}

// Result counts versions and delete markers.
type Result struct {
	Buckets  int       `json:"buckets"`
	Listed   int       `json:"listed"`
	Copied   int       `json:"copied"`
	Bytes    int64     `json:"bytes"` // read from the source
	Compared int       `json:"compared"`
	Updated  int       `json:"updated"`
	Deleted  int       `json:"deleted"`
	Skipped  int       `json:"skipped"`
	Failed   int       `json:"failed"`
	Findings []Finding `json:"not_carried_over"` // the first maxFindings failures, and as many others
}

const maxFindings = 100

// Importer is one run of an import.
type Importer struct {
	cfg Config

	mu        sync.Mutex // guards the fields below and cfg.Report
	result    Result
	reportErr error
}

func New(cfg Config) *Importer { return &Importer{cfg: cfg, result: Result{Findings: []Finding{}}} }

// Result returns the progress so far.
func (im *Importer) Result() Result {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.result
}

func (im *Importer) count(change func(*Result)) {
	im.mu.Lock()
	defer im.mu.Unlock()
	change(&im.result)
}

func (im *Importer) add(f Finding) {
	im.count(func(r *Result) {
		n := &r.Skipped
		if f.Failed {
			n = &r.Failed
		}
		if *n++; *n <= maxFindings {
			r.Findings = append(r.Findings, f)
		}
		if im.cfg.Report != nil && im.reportErr == nil {
			im.reportErr = json.NewEncoder(im.cfg.Report).Encode(f)
		}
	})
}

// Run checks all buckets before it changes the first. Failures of single versions are in the Result, not in the error.
func (im *Importer) Run(ctx context.Context) error {
	transport, err := newTransport(im.cfg.Source.CAFile)
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	from, err := newSource(im.cfg.Source, transport)
	if err != nil {
		return err
	}
	buckets, err := im.buckets(ctx, from)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		im.count(func(r *Result) { r.Buckets++ })
		if err := b.run(ctx); err != nil {
			return fmt.Errorf("bucket %s: %w", b.name, cmp.Or(ctx.Err(), err))
		}
	}
	return im.reportErr
}

func (im *Importer) buckets(ctx context.Context, from source) (all []*bucket, err error) {
	names := im.cfg.Buckets
	if len(names) == 0 {
		if names, err = from.buckets(ctx); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		there, here, _ := strings.Cut(name, "=")
		b := &bucket{Importer: im, from: from, name: cmp.Or(here, there)}
		if b.from.Bucket = there; there == "" || strings.Contains(there, "/") {
			return nil, fmt.Errorf("invalid bucket %q: expected NAME or NAME=NEW-NAME", name)
		}
		if slices.ContainsFunc(all, func(other *bucket) bool { return other.name == b.name }) {
			return nil, fmt.Errorf("bucket %s is specified twice", b.name)
		}
		if err := b.inspect(ctx); hasStatus(err, http.StatusMovedPermanently) {
			reason := fmt.Sprintf("it is in the region %q: import it from that region's endpoint", b.from.Region)
			im.add(Finding{Bucket: b.name, Reason: reason, Failed: true})
			continue
		} else if err != nil {
			return nil, fmt.Errorf("bucket %s: %w", there, err)
		}
		all = append(all, b)
	}
	return all, nil
}
