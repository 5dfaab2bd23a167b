package ec2

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// membersFor returns the members that can have an instance with these interfaces. The pool of an Elastic IP address can be for one node.
func (s *Service) membersFor(v *fsm.View, nics []fsm.InterfaceID) []NodeInfo {
	out := s.members(v)
	for _, id := range nics {
		if node := fsm.NodeOfInterface(v, id); node != "" {
			out = slices.DeleteFunc(out, func(n NodeInfo) bool { return n.ID != node })
		}
	}
	return out
}

// placeAgain chooses a node for an instance that has run before, but none of without. The list is empty if none has room.
func (s *Service) placeAgain(v *fsm.View, i fsm.Instance, without ...fsm.NodeID) []spot {
	used := func(id fsm.NodeID) fsm.NodeUse { return fsm.UseOf(v, id) }
	nodes := slices.DeleteFunc(s.membersFor(v, interfaceIDs(fsm.InterfacesOf(v, i.ID))), func(n NodeInfo) bool { return slices.Contains(without, n.ID) })
	want := demandOf(v, i)
	want.zones, want.with = []string{i.Zone}, companyOf(v, i.PlacementGroup, i.Partition, i.ID)
	if !i.Runs() { // otherwise it brings its room along
		want.reserved = reservedFor(v, i)
	}
	chosen := place(nodes, used, want, 1)
	if len(chosen) == 0 && s.cfg.OtherZones() {
		for _, n := range nodes {
			want.zones = append(want.zones, n.Zone)
		}
		chosen = place(nodes, used, want, 1)
	}
	return chosen
}

// existing returns the interfaces that a launch takes and does not make.
func (l *launch) existing() (out []fsm.InterfaceID) {
	if l.nic != "" {
		out = append(out, fsm.InterfaceID(l.nic))
	}
	for _, x := range l.more {
		if x.id != "" {
			out = append(out, fsm.InterfaceID(x.id))
		}
	}
	return out
}

func interfaceIDs(nics []fsm.Interface) (out []fsm.InterfaceID) {
	for _, n := range nics {
		out = append(out, n.ID)
	}
	return out
}

// errNoHost refuses instances in zones whose nodes all have a lasting reason to run none. No zones stands for all.
func (s *Service) errNoHost(zones []string) (err error) {
	for _, n := range s.cfg.Nodes() {
		if !slices.Contains(n.Caps, CapEC2) || len(zones) > 0 && !slices.Contains(zones, n.Zone) {
			continue
		}
		if n.NoGuests == "" {
			return nil
		}
		err = errUnrunnable(fmt.Sprintf("in %s, %s, runs no instances because %s", n.Zone, n.ID, n.NoGuests))
	}
	return err
}

// errLacking refuses instances for which every node of their architecture lacks something, however empty it is.
func (s *Service) errLacking(want demand) error {
	if err := s.errNoHost(want.zones); err != nil {
		return err
	}
	why := ""
	for _, n := range s.cfg.Nodes() {
		if !n.runs(want.arch) || !slices.Contains(n.Caps, CapEC2) {
			continue
		}
		if why = n.lacks(want); why == "" {
			return nil
		}
	}
	if why == "" {
		return nil
	}
	return errUnrunnable(why)
}

func errUnrunnable(why string) error {
	return base.Bad("Unsupported", "The requested configuration is currently not supported. Please check the documentation for supported configurations. No node can run it: one %s.", why)
}

// errNotOffered refuses a type that no node of the zones could run even if it was empty. Clients retry errCapacity.
func (s *Service) errNotOffered(typ string, zones ...string) error {
	t, _ := typeNamed(typ)
	mayFit := func(n NodeInfo) bool { return slices.Contains(zones, n.Zone) && (!n.Alive || n.fits(t)) }
	if slices.ContainsFunc(s.cfg.Nodes(), mayFit) {
		return nil
	}
	return base.Bad("Unsupported",
		"Your requested instance type (%s) is not supported in your requested Availability Zone (%s). "+
			"No node there offers %d vCPUs and %d MiB: see aws ec2 describe-instance-type-offerings.",
		typ, strings.Join(zones, ", "), t.VCPUs, t.Memory)
}

// errCapacityOf is errCapacity for an instance with these interfaces. It names the node on which the instance has to be.
func errCapacityOf(v *fsm.View, nics []fsm.InterfaceID, typ, zone string) error {
	for _, id := range nics {
		if node := fsm.NodeOfInterface(v, id); node != "" {
			return protocol.Errorf(http.StatusInternalServerError, "InsufficientInstanceCapacity",
				"We currently do not have sufficient %s capacity on the node %s, for which the Elastic IP addresses of %s are. Disassociate them, or make room there.", typ, node, id)
		}
	}
	return errCapacity(typ, zone)
}
