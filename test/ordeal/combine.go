package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"hive/test/rig"
)

// event is something that happens to a cluster in a combined run. Any of its steps may be nil.
type event struct {
	name string
	// prepare runs on the healthy cluster, before either event begins.
	prepare func(*combined, context.Context) error
	// operate is an operator's task. It runs beside the other event, and is repeated until it succeeds.
	operate func(*combined, context.Context) error
	// inject begins a fault on a node, and returns the function that ends it.
	inject func(c *combined, ctx context.Context, node int) (heal func() error, err error)
	// failsOver says that the instance may restart on another node.
	failsOver bool
}

// events lists the faults in the order in which two of them begin and end.
var events = []event{
	{name: "rotation", operate: (*combined).rotate},
	{name: "backup", prepare: (*combined).createBackupKey, operate: (*combined).backUp},
	{name: "restore", prepare: (*combined).prepareDrill, operate: (*combined).restore},
	{name: "rebalance", prepare: (*combined).addNode, operate: (*combined).rebalance},
	{name: "upgrade", prepare: (*combined).installNew, operate: (*combined).upgrade},
	{name: "wrong clock", inject: (*combined).skewClock},
	{name: "changed address", inject: (*combined).changeAddress, failsOver: true},
	{name: "full disk", inject: (*combined).fillDisk, failsOver: true},
	{name: "partition", inject: (*combined).partition, failsOver: true},
	{name: "recover", prepare: (*combined).quiesce, inject: (*combined).loseMajority, failsOver: true},
}

// pairOf returns the events of a seed. Any 45 consecutive seeds have every pair once.
func pairOf(seed uint64) []event {
	var pairs [][]event
	for i, a := range events {
		for _, b := range events[i+1:] {
			pairs = append(pairs, []event{a, b})
		}
	}
	const stride = 7 // shares no factor with the number of pairs, and spreads few seeds over all events
	return pairs[seed*stride%uint64(len(pairs))]
}

// founders is the number of nodes that a combined run begins with.
const founders = 3

// combined is a run in which two events overlap, while objects are written and an instance writes to a volume.
type combined struct {
	*run
	root    string // directory of the run
	rand    *rand.Rand
	pair    []event
	home    *rig.Node // where the operator works; it survives a recovery
	objects *ledger
	guest   *instance
	drill   drill

	freeDisk func() error // ends a full disk, also if called again; nil without one
	lasting  string       // pattern of a problem that rightly outlasts the run

	// writes is held for reading during each write of the workload. It also guards the addresses of the nodes.
	writes sync.RWMutex
	paused bool // guarded by writes
}

func (o *options) runCombined(ctx context.Context, dir string) (err error) {
	if missing := tools(); os.Geteuid() != 0 || len(missing) > 0 {
		return fmt.Errorf("-combine needs root and these programs: %v", missing)
	}
	c := &combined{run: &run{options: *o, begin: time.Now()}, root: dir, rand: rand.New(rand.NewPCG(o.seed, 0)), pair: pairOf(o.seed)}
	c.say("seed %d: %s and %s", o.seed, c.pair[0].name, c.pair[1].name)
	defer func() { err = errors.Join(err, c.cleanUp()) }()
	for _, phase := range []func(context.Context) error{c.setUp, c.underLoad, c.verify, c.checkDrill} {
		within, cancel := context.WithTimeout(ctx, 2*patience)
		err := phase(within)
		cancel()
		if err != nil {
			return err
		}
	}
	c.say("passed: %d objects, %d sectors, %d boots", len(c.objects.acknowledged()), len(c.guest.synced), len(c.guest.boots))
	return nil
}

func (c *combined) has(name string) bool {
	return slices.ContainsFunc(c.pair, func(e event) bool { return e.name == name })
}

func (c *combined) setUp(ctx context.Context) error {
	h, err := newHost(ctx, c.root, founders+1, rand.Uint64())
	if err != nil {
		return err
	}
	c.host = h
	place := rig.Options{Bin: c.bin, Dir: c.root, Nodes: founders, Zones: 1, Init: []string{"--partitions", "64"}}
	h.options(&place)
	place.IPs = place.IPs[:founders]
	if c.has("upgrade") {
		if place.Bin, err = c.install(ctx, c.from); err != nil {
			return err
		}
	}
	if c.cluster, err = rig.Form(ctx, place); err != nil {
		return err
	}
	c.home = c.cluster.Nodes[c.rand.IntN(founders)]
	c.objects, c.guest = &ledger{}, &instance{root: c.root}
	if err := c.objects.create(ctx, clientConfig(c.cluster, c.home)); err != nil {
		return err
	}
	return c.guest.launch(ctx, c.cluster)
}

// underLoad runs the events while a client at each founding node writes.
func (c *combined) underLoad(ctx context.Context) error {
	var load sync.WaitGroup
	defer load.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	for _, n := range c.cluster.Nodes {
		// Writes may fail during a fault. Only acknowledged ones are promises.
		load.Go(func() {
			c.repeat(running, time.Second/2, func() { _ = c.objects.put(running, clientConfig(c.cluster, n)) })
		})
		load.Go(func() { c.repeat(running, 2*time.Second, func() { _ = c.guest.write(running, n) }) })
	}
	for _, e := range c.pair {
		if e.prepare != nil {
			if err := e.prepare(c, ctx); err != nil {
				return fmt.Errorf("prepare %s: %w", e.name, err)
			}
		}
	}
	all, ctx := errgroup.WithContext(ctx)
	for _, e := range c.pair {
		if e.operate != nil {
			delay := c.upTo(4 * time.Second)
			all.Go(func() error { return c.insist(ctx, e, delay) })
		}
	}
	all.Go(func() error { return c.injectFaults(ctx) })
	return all.Wait()
}

func (c *combined) repeat(ctx context.Context, every time.Duration, write func()) {
	for sleep(ctx, every) {
		c.writes.RLock()
		if !c.paused {
			write()
		}
		c.writes.RUnlock()
	}
}

// betweenWrites calls change while no write of the workload runs.
func (c *combined) betweenWrites(change func()) {
	c.writes.Lock()
	defer c.writes.Unlock()
	change()
}

func (c *combined) upTo(most time.Duration) time.Duration {
	return time.Duration(c.rand.Int64N(int64(most)))
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// errViolation marks a broken promise. Unlike a refusal, it is not retried.
var errViolation = errors.New("violation")

// insist repeats an operator's task until it succeeds, because the other event may make it fail for a while.
func (c *combined) insist(ctx context.Context, e event, delay time.Duration) error {
	var err error
	for ; !errors.Is(err, errViolation) && sleep(ctx, delay); delay = 5 * time.Second {
		c.say("%s on %s", e.name, c.home.Name)
		if err = e.operate(c, ctx); err == nil {
			c.say("%s is done", e.name)
			return nil
		}
		c.say("%s failed: %v", e.name, err)
	}
	return fmt.Errorf("%s: %w", e.name, errors.Join(err, ctx.Err()))
}

func (c *combined) injectFaults(ctx context.Context) error {
	var heals []func() error
	sleep(ctx, c.upTo(4*time.Second))
	for _, e := range c.pair {
		if e.inject == nil {
			continue
		}
		heal, err := e.inject(c, ctx, c.rand.IntN(founders))
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		heals = append(heals, heal)
	}
	if heals == nil {
		return nil
	}
	sleep(ctx, c.upTo(c.time))
	c.say("the faults end")
	for _, heal := range heals {
		if err := heal(); err != nil {
			return err
		}
	}
	return nil
}

// problems returns what `hive status` on a node says is wrong.
func problems(ctx context.Context, n *rig.Node) (string, error) {
	out, err := n.Command(ctx, "status", "--output", "json")
	if err != nil {
		return "", err
	}
	var status struct{ Problems []struct{ What string } }
	err = json.Unmarshal(out, &status)
	var all []string
	for _, p := range status.Problems {
		all = append(all, p.What)
	}
	return strings.Join(all, " "), err
}

// poll is rig.Await for checks that start processes.
func poll(ctx context.Context, what string, try func() error) error {
	last := try()
	for last != nil && sleep(ctx, time.Second) {
		if err := try(); err == nil || ctx.Err() == nil { // the end of ctx would hide the cause
			last = err
		}
	}
	if last != nil {
		return fmt.Errorf("timed out waiting for %s: %w", what, last)
	}
	return nil
}

// awaitStatus waits until the problems in the status of each node match a pattern.
func awaitStatus(ctx context.Context, pattern string, nodes ...*rig.Node) error {
	want := regexp.MustCompile(pattern)
	return poll(ctx, "a status that matches "+pattern, func() error {
		for _, n := range nodes {
			if said, err := problems(ctx, n); err != nil || !want.MatchString(said) {
				return errors.Join(fmt.Errorf("%s says %q", n.Name, said), err)
			}
		}
		return nil
	})
}

// verify takes "Nothing is wrong" at its word: from then on, objects are read and written without retries.
func (c *combined) verify(ctx context.Context) error {
	if err := awaitStatus(ctx, "^("+c.lasting+")?$", c.cluster.Nodes...); err != nil {
		return err
	}
	c.say("status reports no problem")
	for _, n := range c.cluster.Nodes {
		cfg, err := httpsConfig(c.cluster, n)
		if err == nil {
			err = errors.Join(c.objects.put(ctx, cfg), checkObjects(ctx, cfg, c.objects.acknowledged()))
		}
		if err != nil {
			return fmt.Errorf("through %s: %w", n.Name, err)
		}
	}
	if c.has("recover") { // its disks were unreadable while two of three shards were away
		if err := c.guest.restart(ctx, clientConfig(c.cluster, c.home)); err != nil {
			return err
		}
	}
	if err := c.guest.verify(ctx, c.home, c.pair[0].failsOver || c.pair[1].failsOver); err != nil {
		return err
	}
	return c.cluster.Check(ctx)
}

func (c *combined) cleanUp() (err error) {
	if c.cluster != nil {
		err = c.cluster.Kill()
	}
	if c.guest != nil {
		err = errors.Join(err, c.guest.remove())
	}
	return errors.Join(err, c.drill.end(), c.end())
}

func (c *combined) path(name string) string { return filepath.Join(c.root, name) }
