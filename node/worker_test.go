package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/diagnosis"
	"hive/node/testcluster"
	"hive/service"
)

func TestEveryNodeReportsAQuarantine(t *testing.T) {
	t.Parallel()
	var rev atomic.Uint64
	parcels := new(depot).register(service.Env{})
	parcels.Controllers = nil
	// A request's context carries the node's supervisor, as that of a worker does.
	protocol.Bind(parcels.Handlers, "SendParcel",
		func(ctx context.Context, _ *principal.Caller, in *SendParcelInput) (*SendParcelOutput, error) {
			current := func() (uint64, error) { return rev.Load(), nil }
			supervise.Do(ctx, supervise.Record("parcel", *in.To, 0, current), func() { panic("torn") })
			supervise.Go(ctx, "courier", func() { panic("lost") })
			return &SendParcelOutput{}, nil
		})
	c := testcluster.Start(t, 2, func(service.Env) service.Definition { return parcels })
	c.ExpectPanics.Store(true)
	root := rootOf(t, c)
	root.Endpoint, root.Region = endpoint(c), testcluster.Region
	if err := newClient(t, root).send(t, "ann"); err != nil {
		t.Fatal(err)
	}
	await := func(n *testcluster.Node, text string, reported bool) {
		t.Helper()
		testcluster.Eventually(t, fmt.Sprintf("%s reports %s: %t", n.Name, text, reported), func() error {
			var s admin.Status
			err := n.Admin.Do(t.Context(), "GET", "/v1/status?nodes=all", nil, &s)
			if found := fmt.Sprint(diagnosis.Of(s, time.Now())); err == nil && strings.Contains(found, text) != reported {
				return errors.New(found)
			}
			return err
		})
	}
	for _, n := range c.Nodes {
		await(n, `has quarantined "parcel ann"`, true)
		await(n, "The worker courier", true)
	}
	page, err := c.Nodes[0].Admin.Read(t.Context(), "/v1/metrics")
	for _, want := range []string{"\nhive_quarantined_resources 1\n", "\nhive_worker_panics_total 2\n"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the metrics lack %q: %v", want, err)
		}
	}
	rev.Add(1)
	await(c.Nodes[0], "quarantined", false)
}
