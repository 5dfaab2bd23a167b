package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/service/kms/keystore"
)

// source is the state of a backup at one moment. It loads each index group at its first use.
type source struct {
	*archive.Opened
	dir     string
	states  map[fsm.GroupID]*fsm.Machine
	control *fsm.Machine
	box     *seal.Box
	keys    *keystore.Store
}

func openSource(ctx context.Context, from archive.Store, in admin.BackupSource, dir string) (*source, error) {
	key, err := archive.ParseKey(strings.TrimPrefix(in.Key, "\ufeff"))
	if err != nil {
		return nil, err
	}
	name := cmp.Or(in.Backup, archive.Latest)
	if !in.Time.IsZero() {
		m, err := archive.ChooseAt(ctx, from, name, in.Time)
		if err != nil {
			return nil, err
		}
		name = m.Name
	}
	s := &source{states: map[fsm.GroupID]*fsm.Machine{}}
	if s.Opened, err = archive.Open(ctx, from, name, key); err != nil {
		return nil, err
	}
	if in.Backup == "" {
		if err := archive.CheckDefault(ctx, from, &s.Manifest); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp(dir, ""); err != nil {
		return nil, err
	}
	if err := s.load(ctx, in.Time); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *source) load(ctx context.Context, at time.Time) (err error) {
	if s.control, err = s.state(ctx, fsm.ControlGroup); err != nil {
		return err
	}
	if err := s.control.View(s.CheckGroups); err != nil {
		return err
	}
	if !at.IsZero() {
		states := func(id fsm.GroupID) (*fsm.Machine, error) { return s.state(ctx, id) }
		if _, err := s.Replay(ctx, at, states, func(string) {}); err != nil {
			return err
		}
	}
	s.box, err = seal.New(s.SealKey, rand.Reader)
	s.keys = keystore.New(keystore.Config{Sealer: s.box, Rand: rand.Reader})
	return err
}

func (s *source) close() (err error) {
	for _, m := range s.states {
		err = errors.Join(err, m.Close())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// expansion estimates how much larger a state's file is than its compressed copy.
const expansion = 10

func (s *source) state(ctx context.Context, id fsm.GroupID) (*fsm.Machine, error) {
	if m := s.states[id]; m != nil {
		return m, nil
	}
	part, saved := s.Part(id)
	if err := vfs.CheckReserve(s.dir, expansion*part.Size); err != nil {
		return nil, err
	}
	m, err := archive.OpenState(filepath.Join(s.dir, strconv.Itoa(len(s.states))), id)
	if err != nil {
		return nil, err
	}
	s.states[id] = m
	if saved {
		err = s.Load(ctx, part, m)
	}
	return m, err
}

// eachIndex visits the index groups that may have keys with a prefix, each with the span of its valid records. During a
// split, those include the records that it has released but the new group has not adopted.
func (s *source) eachIndex(
	ctx context.Context, control *fsm.View, prefix fsm.ObjectID, visit func(*fsm.View, fsm.Span) error,
) error {
	adopted := map[fsm.GroupID]fsm.ObjectID{}
	for _, g := range slices.Backward(fsm.IndexDirectory(control)) { // a new group before its source
		if g.End != "" && g.End <= prefix || g.Start > prefix+"\xff" {
			continue
		}
		m, err := s.state(ctx, g.ID())
		if err != nil {
			return err
		}
		err = m.View(func(v *fsm.View) error {
			owned := v.OwnedSpan()
			if owned.Empty {
				return nil
			}
			adopted[g.Source] = owned.Start
			if owned.Released {
				owned.End = cmp.Or(adopted[g.ID()], g.End)
			}
			return visit(v.Unbounded(), owned.Span)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// countingStore counts the bytes that are read from a location.
type countingStore struct {
	archive.Store
	bytes *atomic.Int64
}

func (s countingStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	r, err := s.Store.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	return countingReader{r, s.bytes}, nil
}

type countingReader struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.bytes.Add(int64(n))
	return n, err
}
