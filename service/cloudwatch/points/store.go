package points

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// ErrOneCopy means that no second node has stored the points, so that the loss of this node would lose them.
var ErrOneCopy = errors.New("no other node is available to replicate the data points")

// Config is what a Store needs.
type Config struct {
	Node    fsm.NodeID
	Dir     string
	Client  *http.Client          // resolves the ids of nodes
	Members func() []fsm.NodeID   // all nodes of the cluster
	Alive   func(fsm.NodeID) bool // whether gossip considers a node alive
	Clock   func() time.Time
	// ExpiryClock decides what has expired. It stays behind Clock while that is in doubt. The default is Clock.
	ExpiryClock func() time.Time
	Log         *slog.Logger
}

// Store has the points of all nodes. Each point lies on two of them.
type Store struct {
	Config
	file atomic.Pointer[file]
	next atomic.Uint32 // chooses the node for copies
}

const trimEvery = 10 * time.Minute

// New returns a Store, which works while it runs.
func New(c Config) *Store { return &Store{Config: c} }

// Run keeps the node's file open until ctx ends, and removes old points.
func (s *Store) Run(ctx context.Context) error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	f, err := openFile(filepath.Join(s.Dir, "points.db"), string(s.Node), s.Clock, s.Log)
	if err != nil {
		return err
	}
	s.file.Store(f)
	expiry := s.ExpiryClock
	if expiry == nil {
		expiry = s.Clock
	}
	for ctx.Err() == nil {
		if err := f.trim(expiry()); err != nil {
			s.Log.Warn("cannot delete expired data points", "err", err)
		}
		select {
		case <-tick.After(trimEvery):
		case <-ctx.Done():
		}
	}
	s.file.Store(nil)
	return f.db.Close()
}

func (s *Store) open() (*file, error) {
	if f := s.file.Load(); f != nil {
		return f, nil
	}
	return nil, ErrClosed
}

// Put stores points on this node and on another one. It returns ErrTooMany or ErrOneCopy.
func (s *Store) Put(ctx context.Context, all []Point) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	rows, err := f.add(all)
	if err != nil {
		return err
	}
	return s.copyRows(ctx, rows)
}

// copyRows has one other node store rows. A copy can be sent again, also to several nodes.
func (s *Store) copyRows(ctx context.Context, rows batch) error {
	members := s.Members()
	if len(members) == 0 {
		return ErrOneCopy // the node does not know
	}
	others := slices.DeleteFunc(members, func(n fsm.NodeID) bool { return n == s.Node })
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	var why error
	first := int(s.next.Add(1) % uint32(len(others)))
	for _, node := range append(others[first:], others[:first]...) {
		if !s.Alive(node) {
			continue
		}
		err := s.call(ctx, node, "keep", rows, nil)
		if err == nil {
			return nil
		}
		why = errors.Join(why, err)
	}
	return errors.Join(ErrOneCopy, why)
}

// Reading is what a question brought.
type Reading[T any] struct {
	Found []T
	// Partial means that points can be missing, because two nodes or more do not answer.
	Partial bool
}

// Bucket is what was measured in one step of time.
type Bucket struct {
	Time int64
	Unit string
	Set  Set
}

// Read returns the points of a series from one time to another, by the coarsest resolution that divides them into steps. Steps below a
// minute have only the points that were sent with such a resolution.
func (s *Store) Read(ctx context.Context, series Series, from, to, step int64) (Reading[Bucket], error) {
	q := ask{Series: []id{series.id()}, Level: s.level(from, to, step), From: from, To: to}
	answers, partial, err := all(ctx, s, "read", q, (*file).read)
	if err != nil {
		return Reading[Bucket]{}, err
	}
	newest := map[string]Set{}
	for _, r := range answers {
		set, err := decodeSet(r.Value)
		if err != nil || len(r.Key) < originAt {
			return Reading[Bucket]{}, cmp.Or(err, errRow)
		}
		if have, ok := newest[string(r.Key)]; !ok || set.Count > have.Count {
			newest[string(r.Key)] = set
		}
	}
	joined := map[string]*Bucket{} // by the key without the origin
	for key, set := range newest {
		b := joined[key[:originAt]]
		if b == nil {
			b = &Bucket{Time: rowTime([]byte(key)), Unit: unitName(key[unitAt])}
			joined[key[:originAt]] = b
		}
		b.Set.Join(set)
	}
	out := Reading[Bucket]{Partial: partial}
	for _, b := range joined {
		if b.Time >= from {
			out.Found = append(out.Found, *b)
		}
	}
	slices.SortFunc(out.Found, func(a, b Bucket) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Unit, b.Unit))
	})
	return out, nil
}

// level chooses the tier for a question. The finest has only points that were sent for it.
func (s *Store) level(from, to, step int64) int {
	if step < tiers[1].seconds {
		return 0
	}
	now, best := s.Clock(), len(tiers)-1
	for level := len(tiers) - 1; level > 0; level-- {
		t := tiers[level]
		if from < now.Add(-t.keep).Unix() {
			break // it has forgotten the beginning
		}
		best = level
		if step%t.seconds != 0 || from%t.seconds != 0 {
			continue
		}
		if to%t.seconds == 0 || to >= now.Unix() || from < now.Add(-tiers[level-1].least).Unix() {
			break // a finer one would cut off the last step more exactly, but a full file may have forgotten its beginning
		}
	}
	return best
}

// Listed is a series with the time of its last point.
type Listed struct {
	Series
	Last int64
}

// List returns the series of an account with points since a time, in order. Namespace and name can be "".
func (s *Store) List(ctx context.Context, account, namespace, name string, since time.Time) (Reading[Listed], error) {
	answers, partial, err := all(ctx, s, "names", names{account, namespace, name, since.Unix()}, (*file).names)
	if err != nil {
		return Reading[Listed]{}, err
	}
	last := map[string]int64{}
	for _, r := range answers {
		if len(r.Value) != 8 {
			return Reading[Listed]{}, errRow
		}
		last[string(r.Key)] = max(last[string(r.Key)], int64(binary.BigEndian.Uint64(r.Value)))
	}
	out := Reading[Listed]{Partial: partial}
	for key, at := range last {
		out.Found = append(out.Found, Listed{parseSeries(key), at})
	}
	slices.SortFunc(out.Found, func(a, b Listed) int { return cmp.Compare(a.key(), b.key()) })
	return out, nil
}

// all asks every node. Each point lies on two nodes, so nothing is missing if one does not answer.
func all[Q any](ctx context.Context, s *Store, path string, q Q, own func(*file, Q) ([]row, error)) (out []row, partial bool, err error) {
	f, err := s.open()
	if err != nil {
		return nil, false, err
	}
	if out, err = own(f, q); err != nil {
		return nil, false, err
	}
	var (
		mu      sync.Mutex // guards out and silent
		silent  int
		waiting supervise.WaitGroup
	)
	for _, node := range s.Members() {
		if node == s.Node {
			continue
		}
		waiting.Go(func() {
			var rows []row
			err := errSilent
			if s.Alive(node) {
				err = s.call(ctx, node, path, q, &rows)
			}
			mu.Lock()
			defer mu.Unlock()
			if out = append(out, rows...); err != nil && !errors.Is(err, errOlder) {
				silent++
			}
		})
	}
	waiting.Wait()
	return out, silent > 1, ctx.Err()
}

var (
	errSilent = errors.New("the node is not responding")
	errOlder  = errors.New("the node runs an older version that does not support metrics") // so it has no points either
)

const (
	callTime = 5 * time.Second
	maxBody  = 256 << 20
	basePath = "/points/"
)

func (s *Store) call(ctx context.Context, node fsm.NodeID, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	body, err := cbor.Marshal(in)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+string(node)+basePath+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := s.Client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // read to its end
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusNotFound:
		return errOlder
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("node %s: %s: %s", node, resp.Status, answer[:min(len(answer), 512)])
	case out == nil:
		return nil
	}
	return cbor.Unmarshal(answer, out)
}

// ServeHTTP answers other nodes.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out, err := s.serve(r)
	if err != nil {
		s.Log.Debug("metrics request from peer failed", "path", r.URL.Path, "err", err)
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	answer, err := cbor.Marshal(out)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	if _, err := w.Write(answer); err != nil {
		s.Log.Debug("cannot send metrics response", "err", err)
	}
}

func (s *Store) serve(r *http.Request) ([]row, error) {
	f, err := s.open()
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		return nil, err
	}
	switch r.URL.Path {
	case basePath + "keep":
		var b batch
		if err := cbor.Unmarshal(body, &b); err != nil {
			return nil, err
		}
		return nil, f.keep(b)
	case basePath + "read":
		var q ask
		if err := cbor.Unmarshal(body, &q); err != nil {
			return nil, err
		}
		return f.read(q)
	case basePath + "names":
		var q names
		if err := cbor.Unmarshal(body, &q); err != nil {
			return nil, err
		}
		return f.names(q)
	}
	return nil, fmt.Errorf("unknown metrics request: %s", r.URL.Path)
}
