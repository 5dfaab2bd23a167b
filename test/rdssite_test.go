//go:build system && (nightly || clients)

package test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"hive/node/admin"
	"hive/test/rig"
)

// buildDatabaseImage runs the command of the manual. It downloads Debian's packages, so it runs outside of the node's
// network namespace.
func buildDatabaseImage(t *testing.T, n *rig.Node) {
	began := time.Now()
	out, err := command(t, nil, program(t), "rds", "build-image", "--hive-dir", n.Dir)
	must(t, err)
	t.Logf("%s after %s", strings.TrimSpace(out[strings.LastIndex(out, "PostgreSQL"):]), time.Since(began).Round(time.Second))
}

// hostOfDatabase returns the index of the node that runs a DB instance.
func hostOfDatabase(t *testing.T, l *lab, name string) int {
	var list []admin.Instance
	_, asked := l.alive()
	must(t, asked.Admin().Do(soon(t), "GET", "/v1/instances", nil, &list))
	for host, n := range l.Nodes {
		for _, i := range list {
			if strings.HasSuffix(i.Name, "/"+name) && i.State == "running" && string(i.Node) == "n-"+n.Name {
				return host
			}
		}
	}
	t.Fatalf("no node runs %s: %v", name, list)
	return 0
}

// awaitSlowly repeats a script until it prints a text, for as long as an emulated guest may need.
func (s *endpointSite) awaitSlowly(script, want string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 8*patience)
	defer cancel()
	began := time.Now()
	must(s.t, rig.Await(ctx, script, func(context.Context) error {
		out, err := s.try(script)
		if err == nil && strings.TrimSpace(out) == want {
			return nil
		}
		time.Sleep(2 * time.Second) // the clients would take the guests' processors
		return fmt.Errorf("got %q, want %q: %w", out, want, err)
	}))
	s.t.Logf("%s after %s", want, time.Since(began).Round(time.Second))
}

// loseHost cuts a host off and takes its power.
func (s *endpointSite) loseHost(l *lab, host int) {
	s.ip("-n %s link set p%d down", s.sw(), host)
	losePower(s.t, l.Nodes[host])
}

func (s *endpointSite) reviveHost(l *lab, host int) {
	s.ip("-n %s link set p%d up", s.sw(), host)
	must(s.t, l.StartAll(soon(s.t)))
}
