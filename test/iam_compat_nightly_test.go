//go:build system && nightly

package test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"hive/awsd/catalogue"
	"hive/node/admin"
	"hive/test/compat"
	"hive/test/rig"
)

// between distributes the calls of each scenario over the running nodes. Calls wait while it kills a node.
type between struct {
	cluster *rig.Cluster
	turn    atomic.Int64
	made    atomic.Int64 // accounts

	mu    sync.RWMutex // guards nodes; read-locked during a call
	nodes []*rig.Node
}

// client wraps a client and chooses the endpoint for each call.
type client struct {
	*between
	inner compat.Client
}

// Do sends a call to the next node.
func (c client) Do(ctx context.Context, call compat.Call) (map[string]any, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	call.Endpoint = c.next().Endpoint()
	return c.inner.Do(ctx, call)
}

func (b *between) next() *rig.Node { return b.nodes[int(b.turn.Add(1))%len(b.nodes)] }

// admin sends an operator's request to the next node.
func (b *between) admin(ctx context.Context, method, path string, in, out any) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.next().Admin().Do(ctx, method, path, in, out)
}

func (b *between) account(ctx context.Context) (compat.Account, error) {
	var key admin.RootKey
	err := b.admin(ctx, http.MethodPost, "/v1/accounts", admin.NewAccount{Name: fmt.Sprintf("scenario-%d", b.made.Add(1))}, &key)
	return compat.Account{ID: string(key.AccountID), Root: compat.Credentials{ID: key.AccessKey, Secret: key.Secret}}, err
}

func (b *between) oidcKeys(ctx context.Context, account, url string, jwks []byte) error {
	return b.admin(ctx, http.MethodPut, "/v1/accounts/"+account+"/oidc-keys", admin.ProviderKeys{Provider: url, JWKS: string(jwks)}, nil)
}

// killLeading kills the leader of the control group between calls. The calls then go to the other nodes.
func (b *between) killLeading(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	leader, err := b.cluster.Leader(ctx, "control")
	if err != nil {
		return err
	}
	if err := leader.Kill(); err != nil {
		return err
	}
	if _, err := b.cluster.Leader(ctx, "control"); err != nil {
		return err
	}
	var left []*rig.Node
	for _, n := range b.nodes {
		if n != leader {
			left = append(left, n)
		}
	}
	b.nodes = left
	return nil
}

// work is one scenario with one client.
type work struct {
	name     string
	client   compat.Client
	scenario compat.Scenario
}

// byTheCLI lists the scenarios that also run with the aws CLI. There are few, because the CLI takes most of a second
// for a call.
var byTheCLI = map[string]bool{"aws_iam_role_policy_attachment": true, "aws_iam_instance_profile": true, "aws_iam_openid_connect_provider": true}

// TestScenariosOfIAMGoOnWithoutOneNode runs the scenarios of IAM and STS with boto3, the Go SDK and the aws CLI, and
// sends the calls to all three nodes in turn. Halfway, it kills the leader. All must succeed with the other two nodes.
//
//hive:test cluster 5m
func TestScenariosOfIAMGoOnWithoutOneNode(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	boto, err := compat.NewBoto()
	must(t, err)
	t.Cleanup(func() {
		if err := boto.Close(); err != nil {
			t.Error(err)
		}
	})
	known, err := catalogue.New()
	must(t, err)
	b := &between{cluster: c, nodes: c.Nodes}
	world := &compat.World{Region: rig.Region, Account: b.account, Clock: time.Now, Endpoint: func() string { return "" }, Provider: key, OIDCKeys: b.oidcKeys, Known: known.Check}
	all := b.share(t, boto)
	queue := make(chan work, len(all)) // one of the workers also kills the leader
	for _, w := range all {
		queue <- w
	}
	close(queue)
	var begun atomic.Int64
	var g errgroup.Group
	for range 4 {
		g.Go(func() error {
			for w := range queue {
				if begun.Add(1) == int64(len(all)/2) {
					if err := b.killLeading(t.Context()); err != nil {
						return err
					}
				}
				if err := compat.Run(t.Context(), world, w.client, &w.scenario); err != nil {
					t.Errorf("%q by %s: %v", w.scenario.Title, w.name, err)
				}
			}
			return nil
		})
	}
	must(t, g.Wait())
	must(t, c.StartAll(soon(t)))
	t.Logf("%d scenarios, %d accounts", len(all), b.made.Load())
}

// share assigns a client to each scenario. Terraform's scenarios run with both clients, and some with the CLI too.
func (b *between) share(t *testing.T, boto *compat.Boto) []work {
	t.Helper()
	scenarios, err := compat.All()
	must(t, err)
	sdk := client{b, &compat.SDK{HTTP: http.DefaultClient, Clock: time.Now}}
	python := client{b, boto}
	var all []work
	clis := 0
	for i, s := range scenarios {
		if s.NeedsClock() || s.NeedsForms() || s.Large() || s.Launches() {
			continue // they run in test/compat
		}
		both, known := s.File == "terraform", s.Knows(boto.Knows)
		if known && (both || i%2 == 0) {
			all = append(all, work{"boto3", python, s})
		}
		if !known || both || i%2 == 1 {
			all = append(all, work{"the Go SDK", sdk, s})
		}
		if byTheCLI[s.Title] {
			all = append(all, work{"the aws CLI", client{b, compat.CLI{}}, s})
			clis++
		}
	}
	if clis != len(byTheCLI) {
		t.Errorf("%d scenarios for the CLI, want %d", clis, len(byTheCLI))
	}
	return all
}
