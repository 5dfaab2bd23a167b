package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"hive/test/rig"
)

// patience is the time limit for steps that take moments on an idle host.
const patience = 3 * time.Minute

// run is one run of the program.
type run struct {
	options
	long          bool  // takes minutes
	host          *host // nil without root
	cluster       *rig.Cluster
	plain, secure []*s3.Client // one for each node, without and with TLS
	begin         time.Time
	drawn         atomic.Int64 // bytes of all objects so far

	mu     sync.Mutex // guards the fields below
	counts map[string]int
	faults int
}

func newRun(ctx context.Context, o options, dir string) (*run, error) {
	r := &run{options: o, long: o.time > 5*time.Minute, begin: time.Now(), counts: map[string]int{}}
	place := rig.Options{Bin: o.bin, Dir: dir, Nodes: o.nodes}
	if missing := tools(); os.Geteuid() != 0 || len(missing) > 0 {
		r.say("no troubles with networks and disks: they need root and %s", strings.Join(missing, ", "))
		r.troubles = nil
		for _, t := range o.troubles {
			if !t.host {
				r.troubles = append(r.troubles, t)
			}
		}
	} else {
		var err error
		if r.host, err = newHost(ctx, dir, o.nodes, rand.Uint64()); err != nil {
			r.host = nil
			return r, err
		}
		r.host.options(&place)
	}
	r.say("seed %d, %d nodes, %d clients, %s", o.seed, o.nodes, o.clients, o.time)
	within, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var err error
	if r.cluster, err = rig.Form(within, place); err != nil {
		return r, err
	}
	out, err := exec.CommandContext(ctx, o.bin, "cluster", "settings", "s3.day="+day.String(), "--hive-dir", r.cluster.Nodes[0].Dir).CombinedOutput()
	if err != nil {
		return r, fmt.Errorf("settings: %w: %s", err, out)
	}
	if o.nodes >= coldNodes {
		if out, err := exec.CommandContext(ctx, o.bin, "placement", "cold", "--yes", "--hive-dir", r.cluster.Nodes[0].Dir).CombinedOutput(); err != nil {
			return r, fmt.Errorf("cold places: %w: %s", err, out)
		}
	}
	return r, r.connect()
}

// mostDrawn is how many bytes a run writes at most. The nodes' disks have to hold them, with what repairs add for a time.
const mostDrawn = 8 << 30

// room reports whether a large object may be written now. They are spread over the time of the run.
func (r *run) room() bool {
	return float64(r.drawn.Load()) < mostDrawn*min(time.Since(r.begin).Seconds()/r.time.Seconds(), 1)
}

// connect makes a client for each node, which never repeats a request.
func (r *run) connect() error {
	pem, err := os.ReadFile(r.cluster.CA)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%s has no certificate", r.cluster.CA)
	}
	web := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext, MaxIdleConnsPerHost: 32,
	}}
	for _, n := range r.cluster.Nodes {
		for _, by := range []struct {
			to  *[]*s3.Client
			url string
		}{{&r.plain, n.Endpoint()}, {&r.secure, "https://" + n.IP + ":9999"}} {
			*by.to = append(*by.to, s3.New(s3.Options{
				Region: rig.Region, BaseEndpoint: &by.url, UsePathStyle: true, Retryer: aws.NopRetryer{}, HTTPClient: web,
				Credentials: credentials.NewStaticCredentialsProvider(r.cluster.AccessKey, r.cluster.Secret, ""),
			}))
		}
	}
	return nil
}

// worker sends requests until ctx ends, and checks in the end, when the troubles are over, what has become of them.
type worker interface {
	work(ctx context.Context) error
	verify(ctx context.Context) error
}

// all lets clients and troubles work for the time of the run, and then checks everything.
func (r *run) all(ctx context.Context) error {
	var workers []worker
	for i := range r.clients {
		workers = append(workers, newClient(r, i+1))
	}
	workers = append(workers, newShared(r, max(r.clients/2, 2)), newExpiring(r), newMoving(r))
	workers = append(workers, newSecrets(r), newQueueing(r, false), newQueueing(r, true))
	if r.nodes >= placedNodes {
		workers = append(workers, newReshaping(r))
	}
	limited, cancel := context.WithTimeout(ctx, r.time)
	defer cancel()
	all, limited := errgroup.WithContext(limited)
	for _, w := range workers {
		all.Go(func() error { return w.work(limited) })
	}
	chaos := &troubles{run: r, rand: rand.New(rand.NewPCG(r.seed, 0)), list: r.troubles}
	all.Go(func() error { return chaos.work(limited) })
	if err := errors.Join(all.Wait(), ctx.Err()); err != nil {
		return err
	}
	r.say("the troubles are over: %v", r.counts)
	within, cancel := context.WithTimeout(ctx, 5*patience+2*r.time) // there is as much to read as was written
	defer cancel()
	if err := r.cluster.StartAll(within); err != nil {
		return err
	}
	var last errgroup.Group
	for _, w := range workers {
		last.Go(func() error { return w.verify(within) })
	}
	if err := errors.Join(last.Wait(), r.healthy(within)); err != nil {
		return err
	}
	if r.faults > 0 {
		return fmt.Errorf("%d faults", r.faults)
	}
	r.say("nothing acknowledged was lost")
	return nil
}

// end stops the nodes and removes their networks and disks.
func (r *run) end() error {
	var err error
	if r.cluster != nil {
		err = r.cluster.Kill()
	}
	if r.host != nil {
		err = errors.Join(err, r.host.remove())
	}
	return err
}

func (r *run) say(format string, args ...any) {
	fmt.Printf("%7.1f s  %s\n", time.Since(r.begin).Seconds(), fmt.Sprintf(format, args...))
}

// count counts the answers by their kind.
func (r *run) count(err error) {
	what := "answered"
	if code := codeOf(err); code != "" {
		what = code
	} else if err != nil {
		what = "without an answer"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[what]++
}

// maxFaults is the number of faults that are told in full.
const maxFaults = 10

// fault reports an impossible answer, with everything that has happened to the key.
func (r *run) fault(b *bucket, k *key, what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.faults++; r.faults > maxFaults {
		return
	}
	r.say("FAULT in bucket %s: %s", b.name, what)
	if k == nil {
		return
	}
	fmt.Printf("  key %s (versioning %d, object lock %t)\n    %s\n  possible before:\n", k.name, b.state, b.locks, strings.Join(k.story, "\n    "))
	for _, w := range k.possible() {
		fmt.Printf("    %v\n", w)
	}
}
