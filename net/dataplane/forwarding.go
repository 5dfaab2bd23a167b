package dataplane

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"hive/net/vpc"
)

// Hive turns on forwarding for its own traffic, and drops what else that would let through. Docker, libvirt or the
// operator can turn on forwarding later, and then it is no longer Hive's to restrict or to turn off.
//
// hostSwitches are the sysctls that show this. Hive leaves them as they are, and every write to the host-wide switch
// sets them. Only a change from off to on counts: with a switch that was always on, a link is closed on purpose.
var hostSwitches = [][2]string{
	{"ipv4", "/proc/sys/net/ipv4/ip_forward"},
	{"ipv6", sixConf + "default/forwarding"},
}

// forwarding is what Hive has changed of the host's forwarding.
type forwarding struct {
	opened    []string // links that forward IPv4 only for VPCs
	sixOpened bool     // the host forwards IPv6 only for VPCs
	off       []string // see vpc.Host.Off
}

// ownForwarding returns the changes that no other program has taken over. The caller holds d.mu.
func (d *Dataplane) ownForwarding(fw *firewall) (forwarding, error) {
	opened, err1 := fw.names(vpc.OpenedSet)
	six, err2 := fw.names(vpc.SixOpenedSet)
	wasOff, err3 := fw.names(vpc.OffSet)
	off, err4 := d.switchesOff()
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return forwarding{}, err
	}
	takenOver := func(version string) bool {
		return slices.Contains(slices.Concat(wasOff, d.host.Off), version) && !slices.Contains(off, version)
	}
	f := forwarding{off: off, sixOpened: (len(six) > 0 || d.host.SixOpened) && !takenOver("ipv6")}
	if !takenOver("ipv4") {
		f.opened = slices.Concat(opened, d.host.Opened)
	}
	return f, nil
}

func (d *Dataplane) switchesOff() (off []string, err error) {
	err = inside(d.ns, func() error {
		for _, s := range hostSwitches {
			raw, err := os.ReadFile(s[1])
			if err != nil && !errors.Is(err, os.ErrNotExist) { // a kernel can lack IPv6
				return err
			}
			if strings.TrimSpace(string(raw)) == "0" {
				off = append(off, s[0])
			}
		}
		return nil
	})
	return off, err
}

// hostBridges returns the Linux bridges of the host, with the MACs at which the host itself receives on each.
func (d *Dataplane) hostBridges() (map[string][]string, error) {
	links, err := d.home.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	out := map[string][]string{}
	for _, b := range links {
		if b.Type() != "bridge" {
			continue
		}
		name := b.Attrs().Name
		for _, l := range links {
			mac := l.Attrs().HardwareAddr.String()
			if (l == b || l.Attrs().MasterIndex == b.Attrs().Index) && mac != "" && !slices.Contains(out[name], mac) {
				out[name] = append(out[name], mac)
			}
		}
	}
	return out, nil
}
