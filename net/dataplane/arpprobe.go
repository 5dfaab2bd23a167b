package dataplane

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/vpc"
)

// reachTime is how long a guest has for its ARP reply.
const reachTime = 2 * time.Second

// Reach sends an ARP request to the primary interface of a guest, as EC2's instance status check does. No security
// group or firewall for IP is in its way. sent counts the packets that the guest has sent on that interface.
func (d *Dataplane) Reach(id fsm.InstanceID) (replied bool, sent uint64, err error) {
	network, guest, ok := d.primaryOf(id)
	if !ok {
		return false, 0, fmt.Errorf("%w: %s", ErrNotHere, id)
	}
	ns, err := d.namespaceOf(network)
	if err != nil {
		return false, 0, err
	}
	defer ns.Close()
	err = inside(ns, func() error {
		link, err := netlink.LinkByName(guest.Link)
		if err != nil {
			return err
		}
		if counters := link.Attrs().Statistics; counters != nil {
			sent = counters.RxPackets
		}
		replied, err = arping(link.Attrs(), guest.Router, guest.Address)
		return err
	})
	return replied, sent, err
}

func (d *Dataplane) primaryOf(id fsm.InstanceID) (fsm.VPCID, vpc.Lease, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for network, s := range d.spaces {
		tap := slices.IndexFunc(s.want.Taps, func(t vpc.Tap) bool { return t.Instance == id && t.Device == 0 })
		for _, l := range s.want.Leases {
			if tap >= 0 && l.Link == s.want.Taps[tap].Name {
				return network, l, true
			}
		}
	}
	return "", vpc.Lease{}, false
}

// arping reports whether an address answers on a link of the calling thread's network namespace (RFC 826).
func arping(link *netlink.LinkAttrs, from, to netip.Addr) (bool, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return false, fmt.Errorf("packet socket: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "arp")
	defer socket.Close()
	broadcast := &unix.SockaddrLinklayer{
		Protocol: bits.ReverseBytes16(unix.ETH_P_ARP), Ifindex: link.Index,
		Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255},
	}
	header := []byte{0, 1, 8, 0, 6, 4, 0, 1} // Ethernet and IPv4, their lengths, request
	packet := slices.Concat(header, link.HardwareAddr, from.AsSlice(), make([]byte, 6), to.AsSlice())
	err = errors.Join(unix.Bind(fd, broadcast), socket.SetReadDeadline(time.Now().Add(reachTime)))
	if err == nil {
		err = unix.Sendto(fd, packet, 0, broadcast)
	}
	for err == nil {
		var n int
		if n, err = socket.Read(packet); n == len(packet) && bytes.Equal(packet[14:18], to.AsSlice()) {
			return true, nil
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, unix.ENOBUFS) { // the tap of a halted guest fills up
		return false, nil
	}
	return false, err
}
