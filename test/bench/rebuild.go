package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"hive/test/rig"
)

// eachBinary runs a measurement on a new cluster of the baseline, if there is one, and of the binary.
func (b *bench) eachBinary(ctx context.Context, nodes int, run func(*subject, context.Context, string) error) error {
	for _, x := range [][2]string{{"baseline", b.baseline}, {"Hive", b.bin}} {
		if x[1] == "" {
			continue
		}
		dir := filepath.Join(b.dir, "each")
		s, err := b.startHive(ctx, x[1], dir, nodes)
		if err != nil {
			return err
		}
		if err = errors.Join(s.Voters(ctx), s.createBucket()); err == nil {
			err = run(s, ctx, x[0])
		}
		if err != nil {
			err = errors.Join(err, errors.New(s.Logs(5)))
		}
		if err := errors.Join(err, s.stop(), os.RemoveAll(dir)); err != nil {
			return err
		}
	}
	return nil
}

// during runs all loads for as long as fn runs. Requests that are in flight at its end are completed and counted.
func during(ctx context.Context, fn func() error, loads ...work) ([]row, error) {
	rows, errs, stop := make([]row, len(loads)), make([]error, len(loads)), make(chan struct{})
	var wg sync.WaitGroup
	for i, w := range loads {
		w.conc, w.time, w.stop = len(w.clients), time.Hour, stop
		wg.Go(func() {
			r, err := measure(ctx, nil, w)
			rows[i], errs[i] = r, errors.Join(err, closeClients(w.clients))
		})
	}
	err := fn()
	close(stop)
	wg.Wait()
	return rows, errors.Join(err, errors.Join(errs...))
}

// rebuilds prints how long a cluster takes to rebuild a lost node, and the clients' latency meanwhile.
func (b *bench) rebuilds(ctx context.Context) error {
	fmt.Fprint(b.out, "\n### Rebuilding a node\n\n",
		"| binary | phase | seconds | MiB rebuilt | requests/s | GET p99 ms | PUT p99 ms |\n",
		"| --- | --- | --- | --- | --- | --- | --- |\n")
	return b.eachBinary(ctx, 7, (*subject).rebuild)
}

func (s *subject) rebuild(ctx context.Context, name string) error {
	payload := noise(small)
	if _, err := s.put(ctx, "a", work{conc: 16, time: time.Hour, max: s.objects}, payload); err != nil {
		return err
	}
	if _, err := s.put(ctx, "b", work{conc: 4, time: time.Hour, max: s.objects / 10}, noise(medium)); err != nil {
		return err
	}
	get := work{op: "GET", clients: []*client{s.client(0), s.client(1)}, requests: func(c *client, _, i int) error {
		_, err := c.do(ask{method: "GET", path: object("a", i*7919%s.objects), want: payload})
		return err
	}}
	put := work{op: "PUT", clients: []*client{s.client(2), s.client(3)}, requests: func(c *client, _, i int) error {
		_, err := c.do(ask{method: "PUT", path: object("c", i%100), body: payload})
		return err
	}}
	quiet := func() error { return wait(ctx, 3*s.cell) }
	for _, phase := range []struct {
		name  string
		loses bool
		loads []work
	}{
		{"rebuild without clients", true, nil}, {"quiet before", false, []work{get, put}},
		{"rebuild", true, []work{get, put}}, {"quiet after", false, []work{get, put}},
	} {
		run, size := quiet, ""
		if phase.loses {
			lost, err := s.loseNode(ctx)
			if err != nil {
				return err
			}
			run, size = func() error { return s.awaitRebuild(ctx) }, fmt.Sprint(lost>>20)
		}
		began := time.Now()
		rows, err := during(ctx, run, phase.loads...)
		if err != nil {
			return err
		}
		load := "| |"
		if len(rows) > 0 {
			load = fmt.Sprintf("%.0f | %.1f | %.1f", rows[0].rate()+rows[1].rate(), ms(rows[0].p99), ms(rows[1].p99))
		}
		fmt.Fprintf(s.out, "| %s | %s | %.1f | %s | %s |\n", name, phase.name, time.Since(began).Seconds(), size, load)
	}
	return nil
}

// loseNode kills and removes the last node, and returns the size of its shards.
func (s *subject) loseNode(ctx context.Context) (int64, error) {
	first, last := s.Nodes[0], s.Nodes[len(s.Nodes)-1]
	for _, n := range s.Nodes {
		if n.Runs() {
			last = n
		}
	}
	if err := last.Kill(); err != nil {
		return 0, err
	}
	remove := exec.CommandContext(ctx, first.Bin, "node", "remove", last.Name, "--force", "--yes", "--hive-dir", first.Dir)
	if out, err := remove.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("hive node remove: %w: %s", err, out)
	}
	return stored(filepath.Join(last.Dir, "shard"))
}

// awaitRebuild polls rarely, because a status costs as much as many requests.
func (s *subject) awaitRebuild(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	return rig.AwaitPromptly(ctx, "the rebuild", func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		if p := status.Places; err == nil && (p == nil || p.Vacant+p.Filling > 0) {
			return errors.Join(fmt.Errorf("shard slots: %+v", p), wait(ctx, 500*time.Millisecond))
		}
		return err
	})
}
