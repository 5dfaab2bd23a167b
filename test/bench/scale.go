package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/test/rig"
)

const (
	scaleClients  = 16
	scalePrefixes = 64  // keys ascend within each
	splitSeeds    = 640 // keys from which the cluster chooses its split points
	scaleTimeout  = 20 * time.Minute
)

// scaleVariant is a cluster that is measured at each size.
type scaleVariant struct {
	name, bin string
	split     bool
}

// scaleRow has the results of one cluster.
type scaleRow struct {
	put, get        row
	disk            float64 // bytes for each byte of the objects
	busiest         float64 // share of the PUTs' CPU time
	idle            float64 // cores
	groups, holders int     // index groups, and the most nodes that hold one
}

// scale prints how the cost of small objects changes with the number of nodes. One cluster runs at a time.
func (b *bench) scale(ctx context.Context) error {
	fmt.Fprintf(b.out, "\n### Scale: %d objects of 4 KiB, %d clients over all nodes\n\n", b.objects, scaleClients)
	fmt.Fprintln(b.out, "| nodes | variant | index groups | nodes per group | PUT, CPU ms | busiest node | PUT/s | "+
		"bytes on disk per byte | GET, CPU ms | idle, % of a core |")
	fmt.Fprintln(b.out, "| ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
	variants := []scaleVariant{{"baseline", b.baseline, false}, {"default", b.bin, false}, {"split", b.bin, true}}
	var failures []error
	for _, n := range b.scaleSizes {
		for _, v := range variants {
			if v.bin == "" || v.split && !b.scaleSplit || ctx.Err() != nil {
				continue
			}
			r, err := b.scaleCluster(ctx, n, v)
			if err != nil { // a baseline may be unable to run at a size at which the binary can
				failures = append(failures, fmt.Errorf("%d nodes, %s: %w", n, v.name, err))
				fmt.Fprintf(b.out, "| %d | %s | **failed** |\n", n, v.name)
				continue
			}
			fmt.Fprintf(b.out, "| %d | %s | %d | %d | %.2f | %.0f%% | %.0f | %.2f | %.2f | %.1f |\n",
				n, v.name, r.groups, r.holders, ms(r.put.cpu), 100*r.busiest, r.put.rate(), r.disk, ms(r.get.cpu), 100*r.idle)
		}
	}
	return errors.Join(append(failures, ctx.Err())...)
}

func (b *bench) scaleCluster(ctx context.Context, n int, v scaleVariant) (scaleRow, error) {
	ctx, cancel := context.WithTimeout(ctx, scaleTimeout)
	defer cancel()
	dir := filepath.Join(b.dir, fmt.Sprint(v.name, n))
	s, err := b.startHive(ctx, v.bin, dir, n)
	if err != nil {
		return scaleRow{}, err
	}
	run := &scaleRun{subject: s, payload: noise(small)}
	for i := range scaleClients * n {
		run.conns = append(run.conns, s.client(i))
	}
	if err = s.createBucket(); err == nil && v.split {
		err = run.split(ctx)
	}
	if err == nil {
		err = run.measureRow(ctx)
	}
	if err != nil {
		err = errors.Join(err, errors.New(s.Logs(3)))
	}
	return run.result, errors.Join(err, closeClients(run.conns), s.stop(), os.RemoveAll(dir))
}

// scaleRun measures one cluster.
type scaleRun struct {
	*subject
	conns   []*client // of each client to each node
	payload []byte
	written int
	result  scaleRow
}

func (s *scaleRun) measureRow(ctx context.Context) (err error) {
	if s.result.idle, err = s.idleCores(ctx); err != nil {
		return err
	}
	if _, err := s.write(ctx, s.objects/4); err != nil { // opens connections and files
		return err
	}
	if err := s.measurePuts(ctx); err != nil {
		return err
	}
	s.result.get, err = s.send(ctx, "GET", s.objects/2, func(i int) ask {
		return ask{method: "GET", path: scaleKey(i * 7919 % s.written), want: s.payload}
	})
	if err != nil {
		return err
	}
	return s.countHolders(ctx)
}

func scaleKey(i int) string { return object(fmt.Sprintf("%02d", i%scalePrefixes), i) }

// send sends n requests. Each client uses the nodes in turn, because there may be more nodes than clients.
func (s *scaleRun) send(ctx context.Context, op string, n int, request func(i int) ask) (row, error) {
	nodes, sent := len(s.Nodes), make([]int, scaleClients)
	return measure(ctx, s.servers, work{
		op: op, conc: scaleClients, time: scaleTimeout, max: max(n, 1), clients: s.conns,
		requests: func(_ *client, worker, i int) error {
			sent[worker]++
			_, err := s.conns[worker*nodes+(worker*nodes/scaleClients+sent[worker])%nodes].do(request(i))
			return err
		},
	})
}

// write writes n new objects.
func (s *scaleRun) write(ctx context.Context, n int) (row, error) {
	r, err := s.send(ctx, "PUT", n, func(i int) ask {
		return ask{method: "PUT", path: scaleKey(s.written + i), body: s.payload}
	})
	s.written += r.ops
	return r, err
}

func (s *scaleRun) measurePuts(ctx context.Context) error {
	cpuBefore, diskBefore, err := s.usage()
	if err != nil {
		return err
	}
	if s.result.put, err = s.write(ctx, s.objects); err != nil {
		return err
	}
	used, disk, err := s.usage()
	if err != nil {
		return err
	}
	var total time.Duration
	for i := range used {
		used[i] -= cpuBefore[i]
		total += used[i]
	}
	s.result.busiest = float64(slices.Max(used)) / float64(total)
	s.result.disk = float64(disk-diskBefore) / float64(s.result.put.ops*len(s.payload))
	return nil
}

// usage returns the CPU time of each node, and the disk space of all.
func (s *scaleRun) usage() (times []time.Duration, disk int64, err error) {
	times = make([]time.Duration, len(s.servers))
	for i, p := range s.servers {
		if times[i], err = p.CPU(); err != nil {
			return nil, 0, err
		}
	}
	_, disk, err = s.disk()
	return times, disk, err
}

// countHolders uses the Raft configurations, which every release reports.
func (s *scaleRun) countHolders(ctx context.Context) error {
	var groups []admin.PeerGroup
	err := s.Nodes[0].Admin().Do(ctx, "GET", "/v1/raft/peers", nil, &groups)
	for _, g := range groups {
		if g.Group != fsm.ControlGroup {
			s.result.groups++
			s.result.holders = max(s.result.holders, len(g.Peers))
		}
	}
	return err
}

// split gives the index at least one group for every five nodes, as many keys would. No split runs afterwards.
func (s *scaleRun) split(ctx context.Context) error {
	if _, err := s.write(ctx, splitSeeds); err != nil {
		return err
	}
	limit := splitSeeds / max(len(s.Nodes)/5, 2)
	if err := s.setSplitKeys(ctx, strconv.Itoa(limit)); err != nil {
		return err
	}
	err := rig.AwaitPromptly(ctx, "the splits", func(ctx context.Context) error {
		var groups []admin.IndexGroup
		err := errors.Join(wait(ctx, time.Second), s.Nodes[0].Admin().Do(ctx, "GET", "/v1/index", nil, &groups))
		for _, g := range groups {
			if g.State != admin.IndexReady || g.Keys > limit || g.Error != "" {
				return fmt.Errorf("%s is %s with %d keys", g.Group, g.State, g.Keys)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(s.setSplitKeys(ctx, ""), closeClients(s.conns)) // the servers may have closed idle connections
}

func (s *scaleRun) setSplitKeys(ctx context.Context, value string) error {
	change := admin.Settings{Values: []admin.Setting{{Key: "index.split-keys", Value: value}}}
	return s.Nodes[0].Admin().Do(ctx, "PATCH", "/v1/settings", change, new(admin.Settings))
}
