package dataplane

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// A connection through a load balancer can outlast the registration of its target. Only the namespace can give the target's answers the
// load balancer's address. So the bridge of Open vSwitch leaves a former target's packets to it while it tracks such a connection.

// withFormerTargets returns the desired namespaces with those guests among Balanced too. Unless look is set, it trusts that the connections
// that it has seen go on. The caller holds d.mu.
func (d *Dataplane) withFormerTargets(want []vpc.Space, look bool) ([]vpc.Space, error) {
	want = slices.Clone(want)
	var errs []error
	for i, w := range want {
		if s := d.spaces[w.VPC]; s != nil {
			if err := s.noteTargets(w, look); err != nil {
				errs = append(errs, fmt.Errorf("%s: connections of former targets: %w", w.VPC, err))
			}
			want[i].Balanced = append(slices.Collect(maps.Keys(s.targets)), w.Balanced...)
		}
	}
	return want, errors.Join(errs...)
}

// noteTargets updates s.targets. After an error they are as before.
func (s *space) noteTargets(want vpc.Space, look bool) error {
	if s.twins == nil { // its links could not be listed yet
		return nil
	}
	targets := map[string]bool{}
	for _, link := range want.Balanced {
		targets[link] = true
	}
	var former []vpc.Tap
	for _, t := range want.Taps {
		// After a start of the daemon, any guest may have been a target.
		if s.twins[t.Name] && !targets[t.Name] && (s.targets == nil || s.targets[t.Name]) {
			former = append(former, t)
		}
	}
	if len(former) > 0 && (look || s.targets == nil) {
		answering, err := s.translatedTo(want.Taps)
		if err != nil {
			return err
		}
		former = slices.DeleteFunc(former, func(t vpc.Tap) bool { return !answering[t.Name] })
	}
	for _, t := range former {
		targets[t.Name] = true
	}
	s.targets = targets
	return nil
}

// translatedTo returns the links of the guests that answer a connection which another of these guests has opened to a different address.
func (s *space) translatedTo(guests []vpc.Tap) (map[string]bool, error) {
	links := map[netip.Addr]string{}
	for _, t := range guests {
		for _, a := range append([]netip.Addr{t.Address}, t.Secondary...) {
			links[a] = t.Name
		}
	}
	h, err := netlink.NewHandleAt(s.ns, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	flows, err := h.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	if err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, f := range flows {
		asked, answers := addrPort(f.Forward.DstIP, 0).Addr(), addrPort(f.Reverse.SrcIP, 0).Addr()
		if link, ok := links[answers]; ok && asked != answers && links[addrPort(f.Reverse.DstIP, 0).Addr()] != "" {
			out[link] = true
		}
	}
	return out, nil
}
