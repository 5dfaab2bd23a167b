//go:build system

package dataplane

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
)

// followTrace checks that a host blocks a connection, that its trace says so, and that the trace's fix works.
func followTrace(t *testing.T, w *nettest.World, from *guest, to string, nodes ...*node) {
	t.Helper()
	q := fsm.TraceQuestion{From: from.Address, To: to, Protocol: "tcp", Port: 7}
	trace := traceOn(t, w, q, nodes...)
	if _, err := from.once("tcp4", to); err == nil || trace.Passes {
		t.Fatalf("%s to %s is not blocked: %v, %+v", from.Address, to, err, trace)
	}
	for _, s := range trace.Steps {
		for _, n := range nodes {
			if s.Kind == fsm.StepHost && s.Node == n.cfg.Node {
				t.Logf("%s\n%s", s.Text, s.Change)
				must(t, inside(n.from, exec.Command("sh", "-ec", s.Change).Run))
			}
		}
	}
	if trace = traceOn(t, w, q, nodes...); !trace.Passes {
		t.Fatalf("after the fix: %+v", trace)
	}
	eventually(t, func() error { _, err := from.once("tcp4", to); return err })
}

func TestTracesKnowTheFirewallsOfHosts(t *testing.T) {
	t.Parallel()
	const public = "203.0.113.50"
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	w.Online(1)
	permit(w, 1)
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}
	w.Launch(near, far)
	expose(w, public, &far)
	nodes, internet, _ := lan(t, w, 2)
	a, b := ready(t, nodes[0], near), ready(t, nodes[1], far)
	a.echo("tcp4", b)
	says(t, a, internet.Address, "203.0.113.11 hello at "+internet.Address)
	for _, policy := range []string{
		"iptables-nft -P %s DROP", "iptables-legacy -P %s DROP",
		"nft add table inet own; add chain inet own %s { type filter hook %s priority 0; policy drop; }",
	} {
		drop := func(n *node, chain string) {
			command(t, n.from, strings.NewReplacer("hook %s", "hook "+strings.ToLower(chain), "%s", chain).Replace(policy))
		}
		drop(nodes[0], "FORWARD")
		followTrace(t, w, a, internet.Address, nodes...)
		drop(nodes[1], "FORWARD")
		followTrace(t, w, internet, public, nodes...)
		drop(nodes[0], "INPUT") // only the reply is affected
		followTrace(t, w, a, far.Address, nodes...)
	}
	for _, n := range nodes {
		command(t, n.from, "nft delete table inet own; delete table ip filter")
	}
	trace := traceOn(t, w, fsm.TraceQuestion{From: a.Address, To: "internet", Protocol: "icmp"}, nodes...)
	if trace.Passes || !strings.Contains(fmt.Sprint(trace.Steps), "node n1 has no route") {
		t.Errorf("without a default route: %+v", trace)
	}
}
