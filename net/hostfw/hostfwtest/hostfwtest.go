// Package hostfwtest gives a test a host of its own for firewall rules, with real packets to compare predictions to.
// It needs root, and never touches the namespace in which the test was started.
package hostfwtest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netns"
)

// Host is a router between two network namespaces. The LAN is its default route.
//
//	LAN 192.0.2.1, fd00:1::1 --- eth0 .2, ::2 | hive-out0001 .2, ::2 --- VPC 169.254.64.1, fd00:2::1
type Host struct {
	Self, LAN, VPC netns.NsHandle
	t              *testing.T
}

// New moves the calling goroutine into a new host for the rest of its life.
func New(t *testing.T) *Host {
	runtime.LockOSThread() // the thread ends with the test
	h := &Host{t: t}
	for _, ns := range []*netns.NsHandle{&h.LAN, &h.VPC, &h.Self} {
		var err error
		*ns, err = netns.New()
		h.must(err)
		t.Cleanup(func() { h.must(ns.Close()) })
	}
	h.Run(fmt.Sprintf(`
		connect() {
			ip link add $1 up type veth peer eth0 netns $2
			ip addr add $3.2/24 dev $1; ip addr add $4::2/64 dev $1 nodad
			nsenter --net=$2 sh -ec "ip link set eth0 up; ip addr add $3.1/24 dev eth0; ip addr add $4::1/64 dev eth0 nodad
				ip route add default via $3.2; ip route add default via $4::2"
		}
		sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
		connect eth0 /proc/%d/fd/%d 192.0.2 fd00:1
		connect hive-out0001 /proc/%[1]d/fd/%[3]d 169.254.64 fd00:2
		ip link set lo up; ip route add default via 192.0.2.1; ip route add default via fd00:1::1`,
		os.Getpid(), h.LAN, h.VPC))
	return h
}

func (h *Host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// Run runs a shell script on the host.
func (h *Host) Run(script string) {
	h.t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// Expect returns an error unless a TCP connection between two namespaces succeeds or fails as wanted.
func (h *Host) Expect(connects bool, from, to netns.NsHandle, address string) error {
	defer func() { h.must(netns.Set(h.Self)) }()
	h.must(netns.Set(to))
	l, err := net.Listen("tcp", address)
	h.must(errors.Join(err, netns.Set(from)))
	defer l.Close()
	patience := 100 * time.Millisecond
	if connects {
		patience = 30 * time.Second
	}
	conn, err := net.DialTimeout("tcp", address, patience)
	if err == nil {
		h.must(conn.Close())
	}
	if (err == nil) != connects {
		return fmt.Errorf("connection to %s: got error %v, want success %t", address, err, connects)
	}
	return nil
}
