package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"hive/node/admin"
)

// devPools are the ranges for documentation (RFC 5737). No host of the internet has their addresses, so they hide nobody from this machine.
var devPools = []netip.Prefix{
	netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("192.0.2.0/24"),
}

// addPool gives a new cluster public addresses for its instances. The nodes route each address that an instance has, so this machine
// reaches it. It returns why the cluster gets none.
func (cl *devCluster) addPool(ctx context.Context, d *daemon) (reason string, err error) {
	if cl.Pool != "" {
		return "", nil // it was added by an earlier start, and may have been removed since
	}
	var guests *admin.Guests
	err = d.await(ctx, func(s admin.Status) bool { guests = s.Guests; return guests != nil })
	if err != nil {
		return "", err
	}
	if guests.Network != "" {
		return guests.Network, nil
	}
	var have []admin.AddressPool
	if err := d.client.Do(ctx, "GET", poolsPath, nil, &have); err != nil {
		return "", err
	}
	if len(have) > 0 {
		cl.Pool = have[0].Range
		return "", cl.write()
	}
	var settings admin.Settings
	if err := d.client.Do(ctx, "GET", "/v1/settings", nil, &settings); err != nil {
		return "", err
	}
	if closed := (admin.Setting{Key: "compat.closed-default-vpc", Value: "true"}); slices.Contains(settings.Values, closed) {
		return fmt.Sprintf("default VPCs have no internet gateway, as in version 0.1.0. To add one, "+
			"run `hive cluster settings --hive-dir %s %s=false`, then `hive dev start`", shellQuote(d.dir), closed.Key), nil
	}
	taken, err := takenRanges()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(devPools, func(p netip.Prefix) bool { return !slices.ContainsFunc(taken, p.Overlaps) })
	if i < 0 {
		return "all documentation address ranges are in use on this host: add a range with `hive network pool add`", nil
	}
	var made admin.AddressPool
	if err := d.client.Do(ctx, "POST", poolsPath, admin.AddressPool{Range: devPools[i].String()}, &made); err != nil {
		return "", fmt.Errorf("add %s: %w", devPools[i], err)
	}
	cl.Pool = devPools[i].String()
	return "", cl.write()
}

// takenRanges returns the ranges that this machine has an address in or a route to. Routes to a large part of the internet do not count,
// because those to single addresses precede them.
func takenRanges() ([]netip.Prefix, error) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var out []netip.Prefix
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() {
			out = append(out, p.Masked())
		}
	}
	f, err := os.Open("/proc/net/route")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	routes, err := readRoutes(f)
	return append(out, routes...), err
}

// readRoutes reads a table in the form of /proc/net/route, whose addresses are hexadecimal and begin with their last byte.
func readRoutes(r io.Reader) (out []netip.Prefix, err error) {
	const destination, mask = 1, 7
	lines := bufio.NewScanner(r)
	lines.Scan() // the header
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		if len(words) <= mask {
			continue
		}
		to, err := hex.DecodeString(words[destination])
		bits, err2 := hex.DecodeString(words[mask])
		if err := errors.Join(err, err2); err != nil || len(to) != 4 || len(bits) != 4 {
			return nil, fmt.Errorf("/proc/net/route: %q: %w", lines.Text(), err)
		}
		slices.Reverse(to)
		slices.Reverse(bits)
		length, _ := net.IPMask(bits).Size()
		if length > 8 {
			out = append(out, netip.PrefixFrom(netip.AddrFrom4([4]byte(to)), length))
		}
	}
	return out, lines.Err()
}
