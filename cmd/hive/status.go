package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/diagnosis"
)

type statusOptions struct{ dir string }

func statusCommand() *cli.Command {
	var o statusOptions
	return &cli.Command{
		Name: "status", Category: categoryCluster, Usage: "show cluster status and problems",
		Description: `Shows this node's view of the cluster, even if there is no leader. Problems and their remedies
are listed last.

Examples:
  hive status
  hive status --hive-dir /var/lib/hive --output json`,
		Flags:  []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error { return runStatus(c, o) },
	}
}

type statusAnswer struct {
	admin.Status
	Problems     []diagnosis.Problem     `json:"problems"`
	SinglePoints []diagnosis.SinglePoint `json:"single_points_of_failure,omitzero"`
}

func runStatus(c *cli.Context, o statusOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	var s admin.Status
	if err := ask(c, o.dir, "GET", "/v1/status?nodes=all", nil, &s); err != nil {
		return err
	}
	a := statusAnswer{s, diagnosis.Of(s, time.Now()), diagnosis.SinglePoints(s)}
	return outputOf(c).answer(a, func(w io.Writer) { showStatus(w, a) })
}

func showStatus(w io.Writer, a statusAnswer) {
	fmt.Fprintf(w, "Cluster %s in %s, reported by %s (hive %s)\n",
		orDash(a.ClusterID), orDash(a.Region), orDash(a.Node), a.Version)
	f := diagnosis.FormationOf(a.Status)
	formed := "formed"
	if !f.Formed {
		formed = "forming"
	}
	fmt.Fprintf(w, "%s: %v; settings epoch %d\n", formed, f, a.Epoch)
	showEndpoint(w, a.Status)
	fmt.Fprintf(w, "Services on this node: %s\n\n", words.Listed(a.Serving))

	row(w, "NODE", "HEALTH", "ROLE", "EPOCH", "ADDRESS", "ZONE", "VERSION", "CAPABILITIES")
	for _, m := range a.Members {
		row(w, m.Node, orDash(m.Health), role(m), m.Epoch, orDash(m.Addr), orDash(m.Zone), orDash(m.Version), words.Listed(m.Caps))
	}
	fmt.Fprintln(w)
	row(w, "GROUP", "LOCAL STATE", "LEADER", "TERM", "COMMITTED", "APPLIED")
	for _, g := range a.Groups {
		row(w, g.Group, g.State, orDash(g.Leader), g.Term, g.Commit, g.Applied)
	}
	r := a.Repair
	fmt.Fprintf(w, "\nRepair: %s pending, %s degraded, %s corrupt, %s to delete\n",
		words.Plural(r.Owed, "shard"), words.Plural(r.Unsafe, "blob"), words.Plural(r.Rotten, "shard"), words.Plural(r.Garbage, "blob"))
	showDisks(w, a.Nodes)
	if c := a.Capacity; c != nil {
		fmt.Fprintf(w, "Usable space: %s free of %s\n", words.Size(c.Free), words.Size(c.Usable))
	}
	showGuests(w, a.Guests)
	showTolerance(w, a)
	if a.Certificates.Endpoint != nil {
		fmt.Fprintf(w, "Certificate: %s\n", certificateSummary(a.Certificates))
	}
	if b := a.Backup; b != nil {
		fmt.Fprintf(w, "Backups: every %s to %s, %s\n", time.Duration(b.Every)*time.Second, b.To, scopeText(b.Data))
	}
	showAlerts(w, a.Alerts)
	if a.NoBackup {
		fmt.Fprintln(w, "Warning: the cluster has data, but no scheduled backup of it. See `hive backup schedule --help`.")
	}
	if a.UntestedKey {
		fmt.Fprintln(w, "Warning: the current backup key has not opened a backup yet. "+
			"After the next backup, run `hive backup verify --key FILE` on a node.")
	}
	if len(a.Problems) == 0 {
		fmt.Fprintln(w, "\nNo problems found.")
		return
	}
	fmt.Fprintln(w, "\nProblems:")
	for _, p := range a.Problems {
		fmt.Fprintf(w, "- %s\n", p.What)
		if p.Costs != "" {
			fmt.Fprintf(w, "  %s\n", p.Costs)
		}
		fmt.Fprintf(w, "  %s\n", p.Do)
	}
}

// showTolerance prints which failures of one node the cluster survives.
func showTolerance(w io.Writer, a statusAnswer) {
	switch {
	case a.SinglePoints == nil:
	case len(a.Members) == 1:
		fmt.Fprintln(w, "Fault tolerance: none, the cluster has one node")
	case len(a.SinglePoints) > 0:
		fmt.Fprintln(w, "Fault tolerance: limited")
		for _, p := range a.SinglePoints {
			fmt.Fprintf(w, "  %s\n", p)
		}
	case len(a.Problems) > 0:
		fmt.Fprintln(w, "Fault tolerance: any one node, once the problems below are resolved")
	default:
		fmt.Fprintln(w, "Fault tolerance: the cluster survives the failure of any one node")
	}
}

// showDisks prints each node's free space for objects and volumes.
func showDisks(w io.Writer, nodes []admin.NodeHealth) {
	var rooms []string
	for _, n := range nodes {
		if d := n.Disk; d != nil && d.Total > 0 {
			rooms = append(rooms, fmt.Sprintf("%s %s of %s", n.Node, words.Size(diagnosis.Room(*d)), words.Size(d.Total)))
		}
	}
	if len(rooms) > 0 {
		fmt.Fprintf(w, "Free space: %s\n", strings.Join(rooms, ", "))
	}
}

// showGuests prints this node's capacity for instances.
func showGuests(w io.Writer, g *admin.Guests) {
	switch {
	case g == nil:
	case g.Network != "":
		fmt.Fprintf(w, "Instances: unavailable on this node: %s\n", g.Network)
	default:
		fmt.Fprintf(w, "Instances: %d of %d vCPUs and %d of %d MiB allocated; accelerator: %s\n",
			g.UsedVCPUs, g.VCPUs, g.UsedMiB, g.MemoryMiB, g.Accel)
		if len(g.Archs) > 0 {
			fmt.Fprintf(w, "Instance architectures: %s\n", strings.Join(g.Archs, ", "))
		}
	}
}

func role(m admin.Member) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Suffrage == "":
		return "-"
	}
	return strings.ToLower(m.Suffrage)
}
