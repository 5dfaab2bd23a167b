package dataplane

import (
	"errors"
	"fmt"
	"net"
	"runtime"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// Possible returns nil if this process has the rights and the kernel features that VPCs need. It tries them in a
// temporary namespace. Otherwise the error says what is missing.
func Possible() error {
	done := make(chan error, 1)
	// Unsupervised: it only makes system calls.
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends, and the namespace with it
		done <- probe()
	}()
	return <-done
}

func probe() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("cannot create a network namespace (requires root or CAP_SYS_ADMIN): %w", err)
	}
	ns, err := netns.Get()
	if err != nil {
		return fmt.Errorf("cannot open a network namespace: %w", err)
	}
	defer ns.Close()
	if err := unix.Access(runParent, unix.W_OK); err != nil {
		return fmt.Errorf("cannot create named namespaces in %s: %w", runParent, err)
	}
	if err := setSysctls(append(sixSysctls(false), sysctls...)); err != nil {
		return fmt.Errorf("cannot configure a network namespace (is /proc/sys writable?): %w", err)
	}
	if err := makeTap("tap0", tapFlags); err != nil {
		return fmt.Errorf("cannot create tap devices (requires the tun module and /dev/net/tun): %w", err)
	}
	nl, err := openRtnetlink(ns)
	if err != nil {
		return fmt.Errorf("netlink: %w", err)
	}
	defer nl.Close()
	attrs := netlink.NewLinkAttrs()
	attrs.Name = vpc.TunnelName()
	err = nl.LinkAdd(&netlink.Vxlan{LinkAttrs: attrs, VxlanId: 1, SrcAddr: net.IPv4(127, 0, 0, 1), Port: 4789})
	if err != nil {
		return fmt.Errorf("cannot create tunnels (requires the vxlan module): %w", err)
	}
	fw, err := openFirewall(ns, tableName)
	if err == nil {
		err = fw.apply(vpc.EmptyRules())
	}
	if err != nil {
		return fmt.Errorf("cannot create firewall rules (requires the nftables inet and arp families and connection tracking): %w", err)
	}
	if err := fw.apply(vpc.WithBorder(vpc.EmptyRules(), defaultConntrack)); err != nil {
		return fmt.Errorf("cannot limit connections (requires the nft_connlimit module): %w", err)
	}
	uplink := vpc.UplinkRules(vpc.Host{}, []vpc.Device{{Name: "tap0"}})
	if err := errors.Join(fw.remove("inet"), fw.apply(uplink)); err != nil {
		return fmt.Errorf("cannot create ingress rules (requires Linux 5.10 and the nftables netdev family): %w", err)
	}
	drop := []error{fw.remove("netdev"), fw.remove("inet")}
	for _, name := range []string{"tap0", vpc.TunnelName()} {
		l, err := nl.LinkByName(name)
		if err == nil {
			err = nl.LinkDel(l)
		}
		drop = append(drop, err)
	}
	return errors.Join(drop...)
}

const runParent = "/run"
