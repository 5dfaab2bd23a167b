package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
)

// Explain reports for each member why it cannot run an instance, by the rules of Place.
func (c Cluster) Explain(v *fsm.View, i fsm.Instance) (out []fsm.Fit) {
	known := map[fsm.NodeID]Node{}
	for _, n := range c.All(v) {
		known[n.ID] = n
	}
	only := fsm.NodeID("")
	for _, n := range fsm.InterfacesOf(v, i.ID) {
		if node := fsm.NodeOfInterface(v, n.ID); node != "" {
			only = node
		}
	}
	for id, m := range fsm.Members.Scan(v, "") {
		out = append(out, fsm.Fit{Node: id, No: c.infeasible(v, i, m, known[id], only)})
	}
	return out
}

// infeasible returns why a member cannot run an instance, or "". only is the node to which the instance's public
// addresses are bound, if any.
func (c Cluster) infeasible(v *fsm.View, i fsm.Instance, m fsm.Member, n Node, only fsm.NodeID) string {
	used := fsm.UseOf(v, m.ID)
	if i.Node == m.ID && i.Runs() { // its own allocation is available to it
		used.VCPUs -= i.VCPUs
		used.Memory -= i.Memory
	}
	if !i.Runs() && ReservationsFor(v, i).on(m.ID) >= 0 { // likewise
		used.VCPUs -= i.VCPUs
		used.Memory -= i.Memory
	}
	with := GroupOf(v, i.PlacementGroup, i.Partition, i.ID)
	want := RequestFor(v, i)
	apart, lacks, gpus := with.conflict(m.ID), n.Lacks(want), want.gpus.left(n)
	switch {
	case !n.Alive || fsm.IsAbsent(v, m.ID):
		return "is not responding"
	case m.GivesInstances():
		return "is being drained"
	case !m.TakesInstances():
		return "is cordoned (run hive node uncordon to allow new instances)"
	case !slices.Contains(n.Caps, CapEC2):
		return "cannot run instances"
	case n.NoGuests != "":
		return "cannot run instances: " + n.NoGuests
	case n.Unready != "":
		return n.Unready
	case !n.Supports(i.Arch):
		return fmt.Sprintf("cannot run %s instances (hive config emulate=%s on that node enables slow emulation)",
			i.Arch, i.Arch)
	case lacks != "":
		return lacks
	case only != "" && only != m.ID:
		return fmt.Sprintf("does not serve the instance's public IP address, which is bound to %s", only)
	case !n.Serves(i.Zone) && !c.mayLeaveZone(v, i):
		return fmt.Sprintf("is in zone %s, but the instance belongs to %s (the setting instances.other-zones would permit it)", n.Zone, i.Zone)
	case apart != "":
		return apart
	case gpus < i.GPUs && (i.Node != m.ID || !i.Runs()):
		return fmt.Sprintf("has %d GPUs free, but %s needs %d", gpus, i.Type, i.GPUs)
	case n.MemoryMiB-used.Memory < i.Memory:
		return fmt.Sprintf("has %d MiB of memory free, but %s needs %d", max(n.MemoryMiB-used.Memory, 0), i.Type, i.Memory)
	case n.VCPUs-used.VCPUs < i.VCPUs:
		return fmt.Sprintf("has %d vCPUs free, but %s needs %d", max(n.VCPUs-used.VCPUs, 0), i.Type, i.VCPUs)
	}
	return ""
}

// ExplainFailure joins the reasons of Explain.
func (c Cluster) ExplainFailure(v *fsm.View, i fsm.Instance) string {
	var out []string
	for _, f := range c.Explain(v, i) {
		if f.No != "" {
			out = append(out, string(f.Node)+" "+f.No)
		}
	}
	return strings.Join(out, "; ")
}
