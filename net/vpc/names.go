package vpc

import (
	"cmp"
	"crypto/sha256"
	"net"
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
)

// TapLinks begins the names of taps.
const TapLinks = "tap"

// TapName returns the name of an interface's tap. It is unique in its namespace and has at most 15 bytes.
func TapName(id fsm.InterfaceID) string {
	name := strings.TrimPrefix(string(id), "eni-")
	return TapLinks + name[max(0, len(name)-12):]
}

// TunnelName returns the name of a VPC's tunnel inside its namespace.
func TunnelName() string { return tunnelLink }

// MetadataAddress returns the address of the metadata service in every VPC.
func MetadataAddress() netip.Addr { return metadataAddress }

// SixMetadataAddress returns the address of the metadata service in every VPC with IPv6.
func SixMetadataAddress() netip.Addr { return sixMetadataAddress }

// TimeAddress returns the address of the time service in every VPC.
func TimeAddress() netip.Addr { return timeAddress }

// SixTimeAddress returns the address of the time service in every VPC with IPv6.
func SixTimeAddress() netip.Addr { return sixTimeAddress }

// SixAPIAddress returns the address of the AWS API in every VPC with IPv6.
func SixAPIAddress() netip.Addr { return sixAPIAddress }

// APIAddress returns the address of the AWS API in every VPC.
func APIAddress() netip.Addr { return apiAddress }

// APIPorts returns the ports of that address. The last one is that of URLs with the cluster's name.
func APIPorts() []uint16 { return []uint16{80, 443, 9999} }

// APIDomain resolves to APIAddress in every VPC, and to SixAPIAddress where the VPC has IPv6, and so does every name below it, unless a VPC endpoint has the name.
const APIDomain = fsm.APIDomain

// HostName returns the private name of the instance with the address, without the domain: ip-172-31-0-5.
func HostName(address netip.Addr) string {
	return fsm.AddressLabel(address.String())
}

// Domain returns the domain of the instances' private names. As in AWS, the oldest region has its own.
func Domain(region string) string {
	if region == "us-east-1" {
		return "ec2.internal"
	}
	return region + ".compute.internal"
}

// router returns the first address of a subnet, which is the instances' gateway.
func router(subnet netip.Prefix) netip.Addr {
	if !subnet.IsValid() {
		return netip.Addr{}
	}
	return subnet.Masked().Addr().Next()
}

// resolver returns the address of the VPC's name server: the second one of its range.
func resolver(vpc netip.Prefix) netip.Addr { return router(vpc).Next() }

func host(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// NodeMAC returns the MAC of every tunnel endpoint on a node. All nodes compute the same value.
func NodeMAC(node fsm.NodeID) string {
	sum := sha256.Sum256([]byte("hive tunnel " + node))
	return net.HardwareAddr{0x0e, sum[0], sum[1], sum[2], sum[3], sum[4]}.String()
}

func (x *network) zone(region string) Zone {
	z := Zone{Servers: []netip.Addr{resolver(x.cidr), dnsAddress}, Domain: Domain(region), CIDR: x.cidr, Hosted: x.hosted, API: []netip.Addr{apiAddress}, Services: x.services}
	z.Servers = slices.DeleteFunc(z.Servers, x.onLAN)
	for _, cidr := range x.sixSubnets {
		z.Six = append(z.Six, cidr)
	}
	slices.SortFunc(z.Six, netip.Prefix.Compare)
	z.addNames(x)
	return z
}

// addNames adds the names of a VPC's instances.
func (z *Zone) addNames(x *network) {
	for _, p := range x.ports {
		if p.sixOnly() {
			z.addSixNames(p)
			continue
		}
		for _, a := range p.addresses() {
			z.Names = append(z.Names, Name{Name: HostName(a) + "." + z.Domain, Address: a, Reverse: true})
		}
		if p.ID == p.instance.Interface && p.instance.ResolvesByID() {
			z.Names = append(z.Names, Name{Name: string(p.Instance) + "." + z.Domain, Address: p.address})
		}
		z.addSixNames(p)
	}
	slices.SortStableFunc(z.Names, func(a, b Name) int { return cmp.Compare(a.Name, b.Name) })
}

// addSixNames has the name of a port's instance resolve to the primary IPv6 address of its primary interface, and all its IPv6 addresses
// to the name.
func (z *Zone) addSixNames(p port) {
	if !on(p.instance.NameAAAA) {
		return
	}
	name := string(p.Instance) + "." + z.Domain
	for _, a := range p.six {
		if a.IsSingleIP() {
			z.Names = append(z.Names, Name{Name: name, Address: a.Addr(), Reverse: true})
		}
	}
}

// on tells whether somebody has turned an option on.
func on(option *bool) bool { return option != nil && *option }
