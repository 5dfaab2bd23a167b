package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"hive/test/rig"
)

const (
	bucket   = "bench"
	location = "<CreateBucketConfiguration><LocationConstraint>" + rig.Region + "</LocationConstraint></CreateBucketConfiguration>"
)

// sizes has the sizes of the objects in bytes.
var sizes = []int{small, medium, large}

const (
	small  = 4 << 10
	medium = 1 << 20
	large  = 64 << 20
)

var concurrencies = []int{1, 16}

func sizeName(size int) string {
	if size < 1<<20 {
		return fmt.Sprintf("%d KiB", size>>10)
	}
	return fmt.Sprintf("%d MiB", size>>20)
}

// subject is a running cluster, or another object store, and its measurements.
type subject struct {
	*bench
	*rig.Cluster             // nil for another store
	stores       []store     // where its clients go, in turn
	access       credentials // of the clients
	servers      []rig.Proc
	rows         []row
	notes        []string
	listed       int           // number of small objects in the listing
	tls          *tls.Config   // nil for HTTP
	turn         chan struct{} // held during a row, if the subject shares the host with others
	stop         func() error
}

// store is one server process, with the directories of its objects' bytes and of all its data.
type store struct {
	addr       string
	blobs, all []string
}

// startHive forms a cluster of n nodes in dir. Its clients use HTTPS.
func (b *bench) startHive(ctx context.Context, bin, dir string, n int) (*subject, error) {
	bin, err := filepath.Abs(bin)
	if err := errors.Join(err, os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	begin := time.Now()
	c, err := rig.Form(ctx, rig.Options{Bin: bin, Dir: dir, Nodes: n})
	if err != nil {
		return nil, err
	}
	s := b.subjectOf(c)
	s.note("formed and serving in %.1f s", time.Since(begin).Seconds())
	s.stop = func() error { return errors.Join(c.Kill(), c.ClearHost(context.WithoutCancel(ctx))) }
	if err := s.trust(filepath.Join(c.Nodes[0].Dir, "ca.pem")); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// cluster measures a cluster of n nodes and prints its table.
func (b *bench) cluster(ctx context.Context, n int) error {
	s, err := b.startHive(ctx, b.bin, filepath.Join(b.dir, fmt.Sprint("c", n)), n)
	if err != nil {
		return err
	}
	if err = s.measureAll(ctx); err != nil {
		err = errors.Join(err, errors.New(s.Logs(5)))
	}
	fmt.Fprintf(b.out, "\n### Cluster of %d\n\n", n)
	printRows(b.out, s.rows)
	for _, note := range s.notes {
		fmt.Fprintf(b.out, "- %s\n", note)
	}
	return errors.Join(err, s.stop())
}

func (b *bench) subjectOf(c *rig.Cluster) *subject {
	s := &subject{bench: b, Cluster: c, access: credentials{rig.Region, c.AccessKey, c.Secret}}
	for _, node := range c.Nodes {
		s.servers = append(s.servers, node.Proc())
		s.stores = append(s.stores, store{
			addr: strings.TrimPrefix(node.Endpoint(), "http://"), blobs: []string{filepath.Join(node.Dir, "shard")}, all: []string{node.Dir},
		})
	}
	return s
}

func (s *subject) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (s *subject) measureAll(ctx context.Context) error {
	if err := s.createBucket(); err != nil {
		return err
	}
	var failed []error
	for _, step := range []struct {
		name  string
		run   func(context.Context) error
		nodes int // of Hive that it needs; 0 for any store
	}{
		{"idle", s.idle, 0}, {"small", s.small, 0}, {"medium", s.larger(medium), 0}, {"large", s.larger(large), 0},
		{"deletes", s.deletes, 0}, {"proposals", s.proposals, 1}, {"failovers", s.failovers, 3},
	} {
		if s.has(step.nodes) && (s.steps == nil || slices.Contains(s.steps, step.name)) {
			failed = append(failed, step.run(ctx))
		}
	}
	return errors.Join(failed...)
}

func (s *subject) createBucket() error {
	one := s.client(0)
	_, err := one.do(ask{method: "PUT", path: "/" + bucket, body: []byte(location)})
	return errors.Join(err, one.close())
}

// has tells whether the subject is a cluster of Hive with so many nodes.
func (s *subject) has(nodes int) bool {
	return nodes == 0 || s.Cluster != nil && len(s.Nodes) >= nodes
}

// A cluster is idle some time after it has formed.
const (
	untilIdle = 15 * time.Second
	idleFor   = 20 * time.Second
)

// idleCores returns how many cores the cluster uses while it has no requests.
func (s *subject) idleCores(ctx context.Context) (float64, error) {
	if err := wait(ctx, untilIdle); err != nil {
		return 0, err
	}
	before, err := cpu(s.servers)
	if err == nil {
		err = wait(ctx, idleFor)
	}
	if err != nil {
		return 0, err
	}
	after, err := cpu(s.servers)
	return float64(after-before) / float64(idleFor), err
}

// idle measures the cluster while it has no requests.
func (s *subject) idle(ctx context.Context) error {
	cores, err := s.idleCores(ctx)
	if err != nil {
		return err
	}
	var r row
	if err := r.memory(s.servers); err != nil {
		return err
	}
	s.note("idle: %.1f %% of a core, %d MiB of memory, all processes together", cores*100, r.rss>>20)
	return nil
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// client returns a client of store i modulo the number of stores.
func (s *subject) client(i int) *client {
	return &client{addr: s.stores[i%len(s.stores)].addr, credentials: s.access, tls: s.tls}
}

func clients(n int, addr string, access credentials) []*client {
	out := make([]*client, n)
	for i := range out {
		out[i] = &client{addr: addr, credentials: access}
	}
	return out
}

func closeClients(all []*client) error {
	var errs []error
	for _, c := range all {
		errs = append(errs, c.close())
	}
	return errors.Join(errs...)
}

// measure runs w with clients spread over the nodes and records the row.
func (s *subject) measure(ctx context.Context, w work) (row, error) {
	for i := range w.conc {
		w.clients = append(w.clients, s.client(i))
	}
	if s.turn != nil {
		s.turn <- struct{}{}
		defer func() { <-s.turn }()
	}
	r, err := measure(ctx, s.servers, w)
	s.rows = append(s.rows, r)
	return r, errors.Join(err, closeClients(w.clients))
}

// object returns the path of the i-th object of a set.
func object(set string, i int) string { return fmt.Sprintf("/%s/%s/%06d", bucket, set, i) }

// put writes objects with the same content and returns their number.
func (s *subject) put(ctx context.Context, set string, w work, payload []byte) (int, error) {
	w.op = "PUT " + sizeName(len(payload))
	w.requests = func(c *client, _, i int) error {
		_, err := c.do(ask{method: "PUT", path: object(set, i), body: payload})
		return err
	}
	r, err := s.measure(ctx, w)
	return r.ops, err
}

// get reads n objects with the same content repeatedly.
func (s *subject) get(ctx context.Context, set string, conc, n int, payload []byte) error {
	_, err := s.measure(ctx, work{op: "GET " + sizeName(len(payload)), conc: conc, time: s.cell, requests: func(c *client, _, i int) error {
		_, err := c.do(ask{method: "GET", path: object(set, i*7919%n), want: payload})
		return err
	}})
	return err
}

// disk returns the disk space of the blobs and of everything.
func (s *subject) disk() (blobs, all int64, err error) {
	for _, at := range s.stores {
		for _, d := range []struct {
			sum  *int64
			dirs []string
		}{{&blobs, at.blobs}, {&all, at.all}} {
			for _, dir := range d.dirs {
				size, err := stored(dir)
				if err != nil {
					return 0, 0, err
				}
				*d.sum += size
			}
		}
	}
	return blobs, all, nil
}

// weigh measures the disk space that fill uses. fill returns how many bytes the clients wrote.
func (s *subject) weigh(size int, fill func() (int, error)) error {
	blobs, all, err := s.disk()
	if err != nil {
		return err
	}
	n, err := fill()
	if err != nil {
		return err
	}
	blobs2, all2, err := s.disk()
	if err != nil {
		return err
	}
	payload := float64(n) * float64(size)
	s.note("%d objects of %s: %.2f bytes of disk for each byte in the blobs' files, %.2f with index and log",
		n, sizeName(size), float64(blobs2-blobs)/payload, float64(all2-all)/payload)
	return nil
}

// small measures objects of 4 KiB and the operations that transfer no data.
func (s *subject) small(ctx context.Context) error {
	payload := noise(small)
	if _, err := s.put(ctx, "a", work{conc: 1, time: s.cell}, payload); err != nil {
		return err
	}
	n := 0
	err := s.weigh(len(payload), func() (_ int, err error) {
		n, err = s.put(ctx, "b", work{conc: 16, time: s.fill, max: s.objects}, payload)
		return n, err
	})
	if err != nil {
		return err
	}
	for _, conc := range concurrencies {
		if err := s.get(ctx, "b", conc, n, payload); err != nil {
			return err
		}
		_, err := s.measure(ctx, work{op: "HEAD", conc: conc, time: s.cell, requests: func(c *client, _, i int) error {
			_, err := c.do(ask{method: "HEAD", path: object("b", i*7919%n)})
			return err
		}})
		if err != nil {
			return err
		}
		if err := s.list(ctx, conc, n); err != nil {
			return err
		}
	}
	s.listed = n
	return nil
}

// list reads the whole listing of n objects, page by page.
func (s *subject) list(ctx context.Context, conc, n int) error {
	_, err := s.measure(ctx, work{op: fmt.Sprintf("LIST of %d", n), conc: conc, time: s.cell, requests: func(c *client, _, _ int) error {
		seen, token := 0, ""
		for {
			// The parameters are in the order of Signature Version 4's canonical query.
			query := "list-type=2&prefix=b%2F"
			if token != "" {
				query = "continuation-token=" + strings.ReplaceAll(url.QueryEscape(token), "+", "%20") + "&" + query
			}
			page, err := c.do(ask{method: "GET", path: "/" + bucket, query: query})
			if err != nil {
				return err
			}
			count, err := strconv.Atoi(element(page, "KeyCount"))
			if err != nil {
				return fmt.Errorf("a listing without KeyCount: %w", err)
			}
			seen += count
			if token = element(page, "NextContinuationToken"); token == "" {
				break
			}
		}
		if seen != n {
			return fmt.Errorf("the listing has %d of %d objects", seen, n)
		}
		return nil
	}})
	return err
}

// element returns the text of the first XML element with the name.
func element(page []byte, name string) string {
	_, rest, _ := strings.Cut(string(page), "<"+name+">")
	text, _, found := strings.Cut(rest, "</"+name+">")
	if !found {
		return ""
	}
	return text
}

// deletes removes the listed objects within the time limit: up to an eighth with one client, and the others with
// sixteen. It runs after weigh, because freed space would distort the result.
func (s *subject) deletes(ctx context.Context) error {
	from, n := 0, s.listed
	for _, w := range []work{{conc: 1, max: max(n/8, 1)}, {conc: 16, max: n}} {
		first := from
		w.op, w.time, w.max = "DELETE", s.cell, w.max-first
		w.requests = func(c *client, _, i int) error {
			_, err := c.do(ask{method: "DELETE", path: object("b", first+i), expect: 204})
			return err
		}
		r, err := s.measure(ctx, w)
		if err != nil {
			return err
		}
		from += r.ops
	}
	return nil
}

// larger measures objects of a size.
func (s *subject) larger(size int) func(context.Context) error {
	return func(ctx context.Context) error {
		payload := noise(size)
		for _, conc := range concurrencies {
			set := fmt.Sprintf("m%d-%d", size, conc)
			n := 0
			fill := func() (_ int, err error) {
				n, err = s.put(ctx, set, work{conc: conc, time: s.cell}, payload)
				return n, err
			}
			if err := s.weigh(size, fill); err != nil {
				return err
			}
			if err := s.get(ctx, set, conc, n, payload); err != nil {
				return err
			}
		}
		return nil
	}
}

// noise returns incompressible bytes.
func noise(n int) []byte {
	b := make([]byte, n)
	rand.Read(b) // never fails, as its documentation says
	return b
}
