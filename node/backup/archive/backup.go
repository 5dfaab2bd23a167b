// Package archive writes the states of a cluster's Raft groups into a directory or an S3 bucket, reads them back, and removes old ones. It
// encrypts everything for a recipient, so that a node can write backups without being able to open them. It neither starts a cluster nor
// asks one: the states are handed in and out.
//
// ../DESIGN.md has the format and the reasons.
package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"regexp"
	"strings"
	"time"

	"hive/fsm"
)

// Format is the version of the archive's format.
const Format = 1

// Files of a backup, in the directory with its name. The manifest is written last: without it, there is no backup.
const (
	fileManifest = "manifest.json"
	fileSecrets  = "secrets.json.age"
	suffixState  = ".state.gz.age"
)

// Errors of a backup that cannot be used.
var (
	ErrDamaged = errors.New("the backup is damaged")
	ErrNewer   = errors.New("the backup was created by a later version of Hive: use that version")
	ErrNone    = errors.New("there is no backup")
)

// Manifest describes a backup. Everybody who can read the files can read it, so it has no secret.
type Manifest struct {
	Format    int           `json:"format"`
	Name      string        `json:"name"`
	Cluster   fsm.ClusterID `json:"cluster_id"`
	Region    string        `json:"region"`
	Version   string        `json:"version"`        // of the program that has written it
	Level     int           `json:"level"`          // of the cluster, so that a node can read it after a rollback
	Created   time.Time     `json:"created"`        // the moment that the states are of
	Taken     time.Time     `json:"taken,omitzero"` // when they had been read; the log goes on from there
	Recipient string        `json:"recipient"`
	Parts     []Part        `json:"parts"`
	Data      *Data         `json:"data,omitempty"` // nil: the backup has records only
	// Retired are the former index groups, which the change log may still list.
	Retired []fsm.GroupID `json:"retired_groups,omitempty"`
}

// Part is a file of a backup.
type Part struct {
	File   string      `json:"file"`
	Group  fsm.GroupID `json:"group,omitempty"` // whose state it has
	Index  uint64      `json:"index,omitempty"` // of the last log entry in the state
	Size   int64       `json:"size"`
	SHA256 string      `json:"sha256"` // hex, of the file as it is stored
}

// Size returns the number of bytes of all parts.
func (m *Manifest) Size() (sum int64) {
	for _, p := range m.Parts {
		sum += p.Size
	}
	return sum
}

// Indexes returns the index of the last log entry in each group's state.
func (m *Manifest) Indexes() map[fsm.GroupID]uint64 {
	out := map[fsm.GroupID]uint64{}
	for _, id := range m.Retired {
		out[id] = math.MaxUint64 // none of its entries is needed
	}
	for _, p := range m.Parts[:len(m.Parts)-1] {
		out[p.Group] = p.Index
	}
	return out
}

// names sort by time.
const timeInName = "20060102T150405Z"

var dataForm = regexp.MustCompile(`^data-[0-9a-f]{8}$`)

var nameForm = regexp.MustCompile(`^\d{8}T\d{6}Z-c-[0-9a-f]{8}$`)

func nameOf(cluster fsm.ClusterID, at time.Time) string {
	return at.UTC().Format(timeInName) + "-" + string(cluster)
}

// Found is a backup in a store. One without a Manifest is being written, or was interrupted.
type Found struct {
	Name     string
	Manifest *Manifest
	Err      error // why it cannot be used, although it has a manifest
	Files    []File
}

// Time returns the moment that the backup is of.
func (f *Found) Time() time.Time {
	at, _ := time.Parse(timeInName, f.Name[:len(timeInName)]) // List has checked its form
	return at
}

func (f *Found) of(cluster fsm.ClusterID) bool { return strings.HasSuffix(f.Name, string(cluster)) }

// List returns the backups of all clusters in a store, oldest first.
func List(ctx context.Context, from Store) (out []Found, err error) {
	files, err := from.List(ctx, "2") // with which years begin, and no directory of blobs
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		name, file, ok := strings.Cut(f.Name, "/")
		if !ok || !nameForm.MatchString(name) {
			continue
		}
		if len(out) == 0 || out[len(out)-1].Name != name {
			out = append(out, Found{Name: name})
		}
		b := &out[len(out)-1]
		b.Files = append(b.Files, f)
		if file != fileManifest {
			continue
		}
		b.Manifest, b.Err = readManifest(ctx, from, name)
		if b.Err != nil && !errors.Is(b.Err, ErrNewer) && !errors.Is(b.Err, ErrDamaged) {
			return nil, b.Err
		}
	}
	return out, nil
}

// maxManifest is the size above which a manifest is damaged.
const maxManifest = 32 << 20

func readManifest(ctx context.Context, from Store, name string) (*Manifest, error) {
	r, err := from.Get(ctx, name+"/"+fileManifest)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w %s in %s", ErrNone, name, from)
	}
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(r, maxManifest))
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	var m Manifest
	if err := json.Unmarshal(raw, &m); err != nil || m.Name != name || len(m.Parts) < 2 {
		return nil, fmt.Errorf("%w: %s/%s cannot be read", ErrDamaged, name, fileManifest)
	}
	if m.Format > Format || m.Level > fsm.Level {
		return &m, fmt.Errorf("%w (%s, %s)", ErrNewer, name, m.Version)
	}
	if m.Data != nil && (!dataForm.MatchString(m.Data.Dir) || m.Data.List.File != fileBlobs) {
		return nil, fmt.Errorf("%w: %s references the directory %q", ErrDamaged, name, m.Data.Dir)
	}
	for _, p := range m.Parts {
		if p.File == "" || strings.ContainsAny(p.File, `/\`) {
			return nil, fmt.Errorf("%w: %s references the file %q", ErrDamaged, name, p.File)
		}
	}
	return &m, nil
}

func putJSON(ctx context.Context, to Store, name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	raw = append(raw, '\n')
	return to.Put(ctx, name, bytes.NewReader(raw), int64(len(raw)))
}
