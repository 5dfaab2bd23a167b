package dataplane

import (
	"cmp"
	"errors"
	"slices"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/net/vpc"
)

// worker is the name under which the supervisor reports panics.
const worker = "network"

var errQuarantined = errors.New("the VPC is quarantined on this node: see `hive status`")

// plan computes the desired network. A VPC whose plan panics keeps the network that it has. The caller holds d.mu.
func (d *Dataplane) plan(v *fsm.View) vpc.State {
	d.planner.Isolate = func(x fsm.VPC, compute func()) bool {
		current := fsm.VPCs.Revision(d.cfg.Control, x.ID)
		return d.supervised(supervise.Record("network plan of VPC", x.ID, x.Rev, current), compute)
	}
	want := d.planner.Wanted(v, d.cfg.Node, d.underlay(v))
	for _, id := range want.Skipped {
		if s := d.spaces[id]; s != nil && s.want.VPC == id {
			want.Spaces = append(slices.Clip(want.Spaces), s.want)
			slices.SortFunc(want.Spaces, func(a, b vpc.Space) int { return cmp.Compare(a.VPC, b.VPC) })
		}
	}
	return want
}

// ensureUnlessQuarantined calls ensure, so that a panic affects no other VPC. The caller holds d.mu.
func (d *Dataplane) ensureUnlessQuarantined(want vpc.Space, look bool) error {
	current := fsm.VPCs.Revision(d.cfg.Control, want.VPC)
	rev, err := current()
	if err != nil {
		return err
	}
	network := supervise.Record("network of VPC", want.VPC, rev, current)
	if !d.supervised(network, func() { _, err = d.ensure(want, look) }) {
		return errQuarantined
	}
	return err
}

// supervised is supervise.Do with the supervisor of Run's context. Before Run there is none. The caller holds d.mu.
func (d *Dataplane) supervised(r supervise.Resource, handle func()) bool {
	if d.run == nil {
		handle()
		return true
	}
	return supervise.Do(d.run, r, handle)
}
