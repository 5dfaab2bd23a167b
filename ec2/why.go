package ec2

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
)

// Why tells which nodes could run an instance, and why others could not. The error is fsm.ErrNotFound if there is none with that id.
func (s *Service) Why(ctx context.Context, id fsm.InstanceID) (out fsm.Fits, err error) {
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		i, ok := fsm.Instances.Get(v, id)
		if !ok {
			return fsm.RefuseID(fsm.ErrNotFound, id)
		}
		out = fsm.Fits{ID: i.ID, State: i.State, Node: i.Node, StaysDown: i.StaysDown, Absent: fsm.IsAbsent(v, i.Node), Nodes: s.fits(v, i), GPUs: i.Devices}
		return nil
	})
	return out, err
}

// fits judges every member by the rules of place.
func (s *Service) fits(v *fsm.View, i fsm.Instance) (out []fsm.Fit) {
	known := map[fsm.NodeID]NodeInfo{}
	for _, n := range s.cfg.Nodes() {
		known[n.ID] = n
	}
	only := fsm.NodeID("")
	for _, n := range fsm.InterfacesOf(v, i.ID) {
		if node := fsm.NodeOfInterface(v, n.ID); node != "" {
			only = node
		}
	}
	for id, m := range fsm.Members.Scan(v, "") {
		out = append(out, fsm.Fit{Node: id, No: s.unfit(v, i, m, known[id], only)})
	}
	return out
}

// unfit returns why a member cannot run an instance, or "". only is the node that alone has the instance's public addresses, if there is one.
func (s *Service) unfit(v *fsm.View, i fsm.Instance, m fsm.Member, n NodeInfo, only fsm.NodeID) string {
	used := fsm.UseOf(v, m.ID)
	if i.Node == m.ID && i.Runs() { // what it has there counts for it
		used.VCPUs -= i.VCPUs
		used.Memory -= i.Memory
	}
	if !i.Runs() && reservedFor(v, i).on(m.ID) >= 0 { // likewise
		used.VCPUs -= i.VCPUs
		used.Memory -= i.Memory
	}
	with := companyOf(v, i.PlacementGroup, i.Partition, i.ID)
	want := demandOf(v, i)
	apart, lacks, gpus := with.parts(m.ID), n.lacks(want), want.gpus.left(n)
	switch {
	case !n.Alive || fsm.IsAbsent(v, m.ID):
		return "does not answer"
	case m.GivesInstances():
		return "is being drained"
	case !m.TakesInstances():
		return "gets no new instances (hive node uncordon would change that)"
	case !slices.Contains(n.Caps, CapEC2):
		return "runs no instances"
	case n.NoGuests != "":
		return "runs no instances: " + n.NoGuests
	case !n.runs(i.Arch):
		return fmt.Sprintf("runs no guests of the architecture %s (on that node, hive config emulate=%s would permit them, and they would be slow)", i.Arch, i.Arch)
	case lacks != "":
		return lacks
	case only != "" && only != m.ID:
		return fmt.Sprintf("does not answer for the instance's public address, which is for %s alone", only)
	case n.Zone != i.Zone && !s.cfg.OtherZones():
		return fmt.Sprintf("is in zone %s, and the instance belongs to %s (the setting instances.other-zones would permit it)", n.Zone, i.Zone)
	case apart != "":
		return apart
	case gpus < i.GPUs && (i.Node != m.ID || !i.Runs()):
		return fmt.Sprintf("has %d GPUs left, and %s needs %d", gpus, i.Type, i.GPUs)
	case n.MemoryMiB-used.Memory < i.Memory:
		return fmt.Sprintf("has %d MiB of memory left, and %s needs %d", max(n.MemoryMiB-used.Memory, 0), i.Type, i.Memory)
	case n.VCPUs-used.VCPUs < i.VCPUs:
		return fmt.Sprintf("has %d vCPUs left, and %s needs %d", max(n.VCPUs-used.VCPUs, 0), i.Type, i.VCPUs)
	}
	return ""
}

// whyNowhere says of each node why it cannot run an instance.
func (s *Service) whyNowhere(v *fsm.View, i fsm.Instance) string {
	var out []string
	for _, f := range s.fits(v, i) {
		if f.No != "" {
			out = append(out, string(f.Node)+" "+f.No)
		}
	}
	return strings.Join(out, "; ")
}
