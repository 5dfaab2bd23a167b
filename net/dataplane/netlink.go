package dataplane

import (
	"errors"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// rtnetlink is a route socket that repeats interrupted dumps. The kernel interrupts a dump when any process changes
// the dumped table.
type rtnetlink struct{ *netlink.Handle }

func openRtnetlink(ns netns.NsHandle) (*rtnetlink, error) {
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	return &rtnetlink{h}, nil
}

const dumpAttempts = 20

func consistentDump[T any](dump func() ([]T, error)) (list []T, err error) {
	for range dumpAttempts {
		if list, err = dump(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

func (r *rtnetlink) LinkList() ([]netlink.Link, error) {
	return consistentDump(r.Handle.LinkList)
}

func (r *rtnetlink) AddrList(link netlink.Link, family int) ([]netlink.Addr, error) {
	return consistentDump(func() ([]netlink.Addr, error) { return r.Handle.AddrList(link, family) })
}

func (r *rtnetlink) NeighList(link, family int) ([]netlink.Neigh, error) {
	return consistentDump(func() ([]netlink.Neigh, error) { return r.Handle.NeighList(link, family) })
}

func (r *rtnetlink) NeighProxyList(link, family int) ([]netlink.Neigh, error) {
	return consistentDump(func() ([]netlink.Neigh, error) { return r.Handle.NeighProxyList(link, family) })
}

func (r *rtnetlink) RouteListFiltered(family int, filter *netlink.Route, mask uint64) ([]netlink.Route, error) {
	return consistentDump(func() ([]netlink.Route, error) { return r.Handle.RouteListFiltered(family, filter, mask) })
}

func (r *rtnetlink) RuleList(family int) ([]netlink.Rule, error) {
	return consistentDump(func() ([]netlink.Rule, error) { return r.Handle.RuleList(family) })
}

func (r *rtnetlink) RuleListFiltered(family int, filter *netlink.Rule, mask uint64) ([]netlink.Rule, error) {
	return consistentDump(func() ([]netlink.Rule, error) { return r.Handle.RuleListFiltered(family, filter, mask) })
}
