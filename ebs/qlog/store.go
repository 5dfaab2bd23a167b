package qlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// StoreConfig configures a Store. No other store may use Dir.
type StoreConfig struct {
	Dir         string
	FS          vfs.FS // nil: the operating system's
	Reserve     int64  // free bytes of the disk that no guest's write may use; 0: vfs.Reserve
	Log         *slog.Logger
	SegmentSize int64         // bytes; 0: 64 MiB
	Settle      time.Duration // idle time after which a copy's mark is made durable; 0: 1 s
	Rand        io.Reader     // nil: crypto/rand
}

// Store has this node's copies of the logs of all volumes. Owners on this and on other nodes use it.
type Store struct {
	cfg  StoreConfig
	disk *disk
	pool *buffers

	scanning sync.Mutex // held while a log is read, which needs the memory of a segment

	mu       sync.Mutex // guards what is below
	replicas map[fsm.VolumeID]*replica
	conns    map[net.Conn]bool
	closed   bool
	serving  sync.WaitGroup
}

// maxSegment is the limit of a position in a segment.
const maxSegment = 1 << 30

// OpenStore opens the copies in cfg.Dir and creates the directory if needed. Each copy is read when it is first used.
func OpenStore(cfg StoreConfig) (*Store, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.OS{}
	}
	if cfg.SegmentSize == 0 {
		cfg.SegmentSize = 64 << 20
	}
	if cfg.Settle == 0 {
		cfg.Settle = time.Second
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Reader
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Dir == "" || cfg.SegmentSize < 4<<10 || cfg.SegmentSize > maxSegment {
		return nil, fmt.Errorf("a log store needs a directory and segments of 4 KiB to 1 GiB, not %q and %d", cfg.Dir, cfg.SegmentSize)
	}
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open the log store: %w", err)
	}
	reserve := vfs.Reserve
	if cfg.Reserve > 0 {
		reserve = func(vfs.Space) int64 { return cfg.Reserve }
	}
	return &Store{
		cfg: cfg, disk: &disk{Watch: vfs.NewWatch(cfg.FS, hangsAfter), dir: cfg.Dir, reserve: reserve}, pool: newBuffers(),
		replicas: map[fsm.VolumeID]*replica{}, conns: map[net.Conn]bool{},
	}, nil
}

// Hangs returns the time since which the store's disk has not answered, or zero.
func (s *Store) Hangs() time.Time { return s.disk.Since() }

// replica returns this node's copy of a volume's log. The first call reads it from disk.
func (s *Store) replica(v fsm.VolumeID) (*replica, error) {
	if !validVolume(v) {
		return nil, fmt.Errorf("%w: volume %q", errWire, v)
	}
	if err := s.disk.Err(true); err != nil {
		return nil, fmt.Errorf("log of %s: %w", v, err)
	}
	s.scanning.Lock()
	defer s.scanning.Unlock()
	s.mu.Lock()
	r, closed := s.replicas[v], s.closed
	s.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	if r != nil {
		return r, nil
	}
	r = &replica{
		volume: v, dir: path.Join(s.cfg.Dir, string(v)), fs: s.disk, log: s.cfg.Log, rand: s.cfg.Rand, size: s.cfg.SegmentSize,
	}
	if err := openReplica(r); err != nil {
		return nil, err
	}
	if len(r.holes) > 0 {
		s.cfg.Log.Warn("log replica has corrupt records",
			"volume", v, "first", r.holes[0].first, "places", len(r.holes))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.Join(ErrClosed, r.closeFiles())
	}
	s.replicas[v] = r
	return r, nil
}

// Volumes returns the volumes that have a copy here. filled are those of them whose copies are not just a promise: see
// Empty.
func (s *Store) Volumes() (all, filled []fsm.VolumeID, err error) {
	names, err := s.disk.List(s.cfg.Dir)
	if err != nil {
		return nil, nil, fmt.Errorf("list the logs: %w", err)
	}
	for _, name := range names {
		v := fsm.VolumeID(name)
		if !validVolume(v) {
			continue
		}
		inside, err := s.disk.List(path.Join(s.cfg.Dir, name))
		if err != nil || len(inside) == 0 {
			continue
		}
		all = append(all, v)
		if slices.ContainsFunc(inside, func(name string) bool { _, ok := segmentNumber(name); return ok }) {
			filled = append(filled, v)
		}
	}
	return all, filled, nil
}

// Uses returns a number that grows whenever an owner begins to use the copy of a volume here.
func (s *Store) Uses(v fsm.VolumeID) (uint64, error) {
	r, err := s.replica(v)
	if err != nil {
		return 0, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.uses, nil
}

// Empty removes the records of a copy that the volume's log no longer needs. It does nothing if an owner has used the
// copy since Uses returned uses. What the copy has promised stays, so that older owners cannot write it.
func (s *Store) Empty(v fsm.VolumeID, uses uint64) error {
	r, err := s.replica(v)
	if err != nil {
		return err
	}
	return r.empty(uses)
}

// Remove removes the copy of a deleted volume. An owner that still uses the copy loses it.
func (s *Store) Remove(v fsm.VolumeID) error {
	if !validVolume(v) {
		return fmt.Errorf("remove the log of %q: invalid volume ID", v)
	}
	s.scanning.Lock()
	defer s.scanning.Unlock()
	s.mu.Lock()
	r := s.replicas[v]
	delete(s.replicas, v)
	s.mu.Unlock()
	if r != nil {
		if err := r.close(); err != nil {
			s.cfg.Log.Warn("closing the log of a deleted volume", "volume", v, "err", err)
		}
	}
	dir := path.Join(s.cfg.Dir, string(v))
	names, err := s.disk.List(dir)
	if vfs.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove the log of %s: %w", v, err)
	}
	for _, name := range names {
		if err := s.disk.Remove(path.Join(dir, name)); err != nil && !vfs.IsNotExist(err) {
			return fmt.Errorf("remove the log of %s: %w", v, err)
		}
	}
	if err := s.disk.Remove(dir); err != nil && !vfs.IsNotExist(err) {
		return fmt.Errorf("remove the log of %s: %w", v, err)
	}
	return s.disk.SyncDir(s.cfg.Dir)
}

// Serve serves the connections of owners until ctx ends, the Store is closed or l fails.
func (s *Store) Serve(ctx context.Context, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() { s.endServing(l) })
	defer stop()
	defer s.serving.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			s.endServing(l)
			if s.isClosed() || ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("serve volume logs: %w", err)
		}
		if !s.adopt(ctx, conn) {
			return conn.Close()
		}
		go func() {
			defer s.serving.Done()
			defer s.forget(conn)
			(&server{store: s, wire: &wire{conn: conn}}).run(ctx)
		}()
	}
}

func (s *Store) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// adopt registers a connection. It returns false when the store no longer serves any.
func (s *Store) adopt(ctx context.Context, conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || ctx.Err() != nil {
		return false
	}
	s.conns[conn] = true
	s.serving.Add(1)
	return true
}

func (s *Store) forget(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, conn)
	if err := conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		s.cfg.Log.Debug("closing a log connection", "err", err)
	}
}

// endServing closes the listener and every connection.
func (s *Store) endServing(l io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.conns {
		if err := conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			s.cfg.Log.Debug("closing a log connection", "err", err)
		}
	}
	if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		s.cfg.Log.Debug("closing the volume log listener", "err", err)
	}
}

type nothing struct{}

func (nothing) Close() error { return nil }

// Close ends every connection and closes the copies. Owners on this node lose their logs.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.endServing(nothing{})
	s.serving.Wait()
	s.scanning.Lock()
	defer s.scanning.Unlock()
	var errs []error
	for _, r := range s.replicas {
		errs = append(errs, r.close())
	}
	return errors.Join(errs...)
}
