package dns_test

import (
	"net/netip"
	"testing"

	mdns "github.com/miekg/dns"

	"hive/net/dns"
	"hive/net/vpc"
)

func TestInstancesHaveNamesForIPv6(t *testing.T) {
	server := serve(t, dns.Server{Zone: func() vpc.Zone {
		z := zone()
		z.Six = []netip.Prefix{netip.MustParsePrefix("fd00:0:1::/64")}
		z.API = append(z.API, vpc.SixAPIAddress())
		z.Services = []vpc.ServiceName{{Name: "ec2.aws.internal", Addresses: []netip.Addr{netip.MustParseAddr("fd00:0:1::7")}}}
		name := z.Names[1].Name
		z.Names = []vpc.Name{
			z.Names[0], z.Names[1], {Name: name, Address: netip.MustParseAddr("fd00:0:1::9"), Reverse: true}, {Name: name, Address: netip.MustParseAddr("fd00:0:1::5"), Reverse: true}, z.Names[2],
		}
		return z
	}})
	name := "i-1.eu-north-1.compute.internal."
	reverse := func(address string) string {
		out, err := mdns.ReverseAddr(address)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, c := range []struct {
		name  string
		kind  uint16
		rcode int
		want  string
	}{
		{name, mdns.TypeAAAA, mdns.RcodeSuccess, "fd00:0:1::9"}, // the primary address
		{name, mdns.TypeA, mdns.RcodeSuccess, "172.31.0.5"},
		{name, mdns.TypeTXT, mdns.RcodeSuccess, ""},
		{"ip-172-31-0-5.eu-north-1.compute.internal.", mdns.TypeAAAA, mdns.RcodeSuccess, ""},
		{"i-2.eu-north-1.compute.internal.", mdns.TypeAAAA, mdns.RcodeNameError, ""},
		{reverse("fd00:0:1::9"), mdns.TypePTR, mdns.RcodeSuccess, name},
		{reverse("fd00:0:1::5"), mdns.TypePTR, mdns.RcodeSuccess, name},
		{reverse("fd00:0:1::6"), mdns.TypePTR, mdns.RcodeNameError, ""},
		{reverse("fd00:0:2::5"), mdns.TypePTR, mdns.RcodeRefused, ""}, // in another VPC
		{"aws.internal.", mdns.TypeAAAA, mdns.RcodeSuccess, "fd00:ec2::252"},
		{"s3.aws.internal.", mdns.TypeA, mdns.RcodeSuccess, "169.254.169.252"},
		{"ec2.aws.internal.", mdns.TypeAAAA, mdns.RcodeSuccess, "fd00:0:1::7"}, // an endpoint that has IPv6 alone
		{"ec2.aws.internal.", mdns.TypeA, mdns.RcodeSuccess, ""},
		{"1.0.ip6.arpa.", mdns.TypePTR, mdns.RcodeRefused, ""},
		{"x" + reverse("fd00:0:1::5")[1:], mdns.TypePTR, mdns.RcodeRefused, ""},
	} {
		resp, got := ask(t, server, "udp", c.name, c.kind), ""
		for _, rr := range resp.Answer {
			switch rr := rr.(type) {
			case *mdns.A:
				got += rr.A.String()
			case *mdns.AAAA:
				got += rr.AAAA.String()
			case *mdns.PTR:
				got += rr.Ptr
			}
		}
		if resp.Rcode != c.rcode || got != c.want {
			t.Errorf("%s %s: %s %q, want %s %q", c.name, mdns.TypeToString[c.kind], mdns.RcodeToString[resp.Rcode], got, mdns.RcodeToString[c.rcode], c.want)
		}
	}
}
