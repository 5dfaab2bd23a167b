package dataplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/vpc"
)

func (d *Dataplane) tunnelTable() string { return d.hostTable() + "-tunnels" }

// limitTable is separate from hostTable, which is replaced at every change and would lose its counts.
func (d *Dataplane) limitTable() string { return d.hostTable() + "-limits" }

// applyTable reconciles a table of which no state is kept between calls.
func applyTable(ns netns.NsHandle, name string, want vpc.Ruleset) error {
	fw, err := openFirewall(ns, name)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	return fw.apply([]vpc.Ruleset{want})
}

// removeTable removes an inet table, if it exists.
func removeTable(ns netns.NsHandle, name string) error {
	fw, err := openFirewall(ns, name)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	return fw.remove("inet")
}

// admitTunnels opens the tunnels of the wanted VPCs to the members. Unless look is set, it does nothing if both are
// unchanged. The caller holds d.mu.
func (d *Dataplane) admitTunnels(want vpc.State, look bool) error {
	vnis, err := d.vnis(want)
	if err != nil {
		return err
	}
	var p vpc.TunnelPort
	if own, ok := d.known[d.cfg.Node]; ok && len(vnis) > 0 {
		p.Local, p.VNIs = own, vnis
		for _, u := range d.known {
			p.Members = append(p.Members, u.IP.Unmap())
		}
		slices.SortFunc(p.Members, netip.Addr.Compare)
		p.Members, p.Loopback = slices.Compact(p.Members), d.encrypted && d.transit == nil
	}
	if reflect.DeepEqual(d.admitted, &p) && (!look || len(p.VNIs) == 0) {
		return nil
	}
	d.admitted = nil
	socket, err := d.tunnelHome()
	if err != nil {
		return err
	}
	if len(p.VNIs) == 0 {
		err = removeTable(socket.ns, d.tunnelTable())
	} else {
		err = applyTable(socket.ns, d.tunnelTable(), vpc.TunnelRules(p))
	}
	if err == nil {
		d.admitted = &p
	}
	return err
}

// vnis returns the VNIs of the node's tunnels, including those that quarantined VPCs keep.
func (d *Dataplane) vnis(want vpc.State) (out []uint32, err error) {
	for _, s := range want.Spaces {
		if s.Tunnel != nil {
			out = append(out, s.Tunnel.VNI)
		}
	}
	err = d.cfg.Control.View(func(v *fsm.View) error {
		for _, id := range want.Skipped {
			if x, ok := fsm.VPCs.Get(v, id); ok && !slices.Contains(out, x.VNI) {
				out = append(out, x.VNI)
			}
		}
		return nil
	})
	return out, err
}

// admitUplinks applies the host's firewall, without which the host takes no packets from VPCs. The caller holds d.mu.
func (d *Dataplane) admitUplinks(fw *firewall, h vpc.Host) error {
	if err := applyTable(d.ns, d.limitTable(), d.conntrack.HostRules()); err != nil {
		return err
	}
	links, err := d.home.LinkList()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	var uplinks []vpc.Device
	for _, l := range links {
		if a := l.Attrs(); slices.Contains(h.Uplinks, a.Name) {
			uplinks = append(uplinks, vpc.Device{Name: a.Name, Index: a.Index})
		}
	}
	if err := fw.apply(vpc.UplinkRules(h, uplinks)); err != nil {
		return err
	}
	d.host = h
	d.host.Answered = slices.Clone(h.Answered) // the caller changes it
	for _, s := range d.spaces {
		if s.uplink != "" && !s.admitted {
			s.admitted = true
			d.kick() // see uplinkMAC
		}
	}
	return nil
}

// uplinkMAC returns the MAC for the host's end of the uplink, given its present one. A link of version 0.2.0 takes
// packets without admission. It keeps doing so until the rules that admit them exist, so an upgrade interrupts nothing.
func (s *space) uplinkMAC(have string) string {
	if have == vpc.HostEndMAC && !s.admitted {
		return have
	}
	return vpc.UplinkMAC
}

// restoreHostTable brings back a deleted table of the host, admitting nothing yet. Its sets are the only record of the
// links that forward only for VPCs, and of the addresses that the host answers for. The caller holds d.mu.
func (d *Dataplane) restoreHostTable() error {
	if len(d.host.Uplinks) == 0 {
		return nil
	}
	fw, err := openFirewall(d.ns, d.hostTable())
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	if table, err := fw.find(); table != nil || err != nil {
		return err
	}
	d.cfg.Log.Warn("restoring an nftables table that another program has deleted", "table", d.hostTable())
	return fw.apply([]vpc.Ruleset{vpc.HostRules(d.host)})
}

// restoreLease brings back a deleted table of the lease with its end, so that a repair never reconnects a fenced node.
func (d *Dataplane) restoreLease() error {
	l := &d.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until.IsZero() || l.port == 0 {
		return nil
	}
	if err := l.open(d); err != nil {
		return err
	}
	if table, err := l.fw.find(); table != nil || err != nil {
		return err
	}
	l.built = nil
	return l.extend(d, l.until)
}

// watchTables triggers a check when one of the node's tables on the host is deleted, until ctx ends. This only
// shortens the outage: isolation does not depend on it.
func (d *Dataplane) watchTables(ctx context.Context) error {
	config := netlink.Config{NetNS: int(d.ns), Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &config)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // interrupts Receive
	const subsystem = unix.NFNL_SUBSYS_NFTABLES << 8
	deleted, created := false, false // in the current transaction; both means that a table was replaced
	for {
		messages, err := conn.Receive()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS): // events were lost
			d.kick()
		case err != nil:
			return err
		}
		for _, m := range messages {
			switch m.Header.Type {
			case subsystem | unix.NFT_MSG_DELTABLE:
				deleted = deleted || bytes.Contains(m.Data, []byte(d.hostTable()))
			case subsystem | unix.NFT_MSG_NEWTABLE:
				created = created || bytes.Contains(m.Data, []byte(d.hostTable()))
			case subsystem | unix.NFT_MSG_NEWGEN:
				if deleted && !created {
					d.kick()
				}
				deleted, created = false, false
			}
		}
	}
}

// conntrackMax reads the size of the connection tracking table, which is the same in all namespaces.
func conntrackMax() (vpc.Conntrack, error) {
	raw, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_max")
	text := strings.TrimSpace(string(raw))
	if errors.Is(err, os.ErrNotExist) || text == "0" { // the module is not loaded yet, or the table has no limit
		return defaultConntrack, nil
	}
	if err != nil {
		return 0, err
	}
	size, err := strconv.Atoi(text)
	return vpc.Conntrack(size), err
}

// defaultConntrack is the kernel's default on hosts with more than 4 GiB of memory.
const defaultConntrack vpc.Conntrack = 1 << 18
