package dhcp6_test

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/iana"

	"hive/net/dhcp6"
	"hive/net/vpc"
)

const own, other = "fd00:0:1::1001", "fd00:0:1::9999"

func port() vpc.SixPort {
	return vpc.SixPort{
		Link: "tap0", Router: netip.MustParseAddr("fd00:0:1::1"), Addresses: []netip.Addr{netip.MustParseAddr(own)},
		Prefixes:  []netip.Prefix{netip.MustParsePrefix("fd00:0:1:0:a::/80")},
		Resolvers: []netip.Addr{vpc.SixResolver()}, Clocks: []netip.Addr{netip.MustParseAddr("2001:db8::7")}, Domain: "eu-north-1.compute.internal", MTU: 1350,
	}
}

func duid(t *testing.T, id string) dhcpv6.DUID {
	t.Helper()
	d, err := dhcpv6.DUIDFromBytes(vpc.DUID("vpc-1"))
	if id != "" {
		d, err = &dhcpv6.DUIDOpaque{Type: 9, Data: []byte(id)}, nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// message returns a client's message that names addresses.
func message(t *testing.T, kind dhcpv6.MessageType, server dhcpv6.DUID, addresses ...string) *dhcpv6.Message {
	t.Helper()
	m, err := dhcpv6.NewMessage()
	if err != nil {
		t.Fatal(err)
	}
	m.MessageType = kind
	m.AddOption(dhcpv6.OptClientID(duid(t, "client")))
	if server != nil {
		m.AddOption(dhcpv6.OptServerID(server))
	}
	ia := &dhcpv6.OptIANA{IaId: [4]byte{1, 2, 3, 4}}
	for _, a := range addresses {
		ia.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: net.ParseIP(a), ValidLifetime: time.Hour})
	}
	m.AddOption(ia)
	return m
}

func TestAnswersByKindOfMessage(t *testing.T) {
	us, them := duid(t, ""), duid(t, "them")
	for name, c := range map[string]struct {
		m    *dhcpv6.Message
		want string // type, addresses with a lifetime, addresses without one, status
	}{
		"solicit":                     {message(t, dhcpv6.MessageTypeSolicit, nil), "ADVERTISE " + own},
		"solicit with an old address": {message(t, dhcpv6.MessageTypeSolicit, nil, other), "ADVERTISE " + own},
		"solicit for one server":      {message(t, dhcpv6.MessageTypeSolicit, us), ""},
		"request":                     {message(t, dhcpv6.MessageTypeRequest, us, own), "REPLY " + own},
		"request of another server":   {message(t, dhcpv6.MessageTypeRequest, them, own), ""},
		"request of nobody":           {message(t, dhcpv6.MessageTypeRequest, nil, own), ""},
		"renewal":                     {message(t, dhcpv6.MessageTypeRenew, us, own), "REPLY " + own},
		"renewal of another's":        {message(t, dhcpv6.MessageTypeRenew, us, other), "REPLY " + own + " -" + other},
		"rebinding":                   {message(t, dhcpv6.MessageTypeRebind, nil, own), "REPLY " + own},
		"confirmation":                {message(t, dhcpv6.MessageTypeConfirm, nil, own), "REPLY Success"},
		"confirmation of another's":   {message(t, dhcpv6.MessageTypeConfirm, nil, own, other), "REPLY NotOnLink"},
		"confirmation of nothing":     {message(t, dhcpv6.MessageTypeConfirm, nil), ""},
		"release":                     {message(t, dhcpv6.MessageTypeRelease, us, own), "REPLY Success"},
		"decline":                     {message(t, dhcpv6.MessageTypeDecline, us, own), "REPLY Success"},
		"information":                 {message(t, dhcpv6.MessageTypeInformationRequest, nil), "REPLY"},
		"an answer, not a question":   {message(t, dhcpv6.MessageTypeReply, us, own), ""},
	} {
		got := ""
		if a := dhcp6.Answer(c.m, port(), us); a != nil {
			sent, err := dhcpv6.MessageFromBytes(a.ToBytes()) // as encoded on the wire
			if err != nil {
				t.Fatal(err)
			}
			got = sent.Type().String()
			for _, ia := range sent.Options.IANA() {
				for _, x := range ia.Options.Addresses() {
					got += " " + map[bool]string{true: "-"}[x.ValidLifetime == 0] + x.IPv6Addr.String()
				}
			}
			if s := sent.Options.Status(); s != nil {
				got += " " + s.StatusCode.String()
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestALeaseSaysAllThatAGuestNeeds(t *testing.T) {
	us := duid(t, "")
	m := message(t, dhcpv6.MessageTypeRequest, us)
	m.AddOption(&dhcpv6.OptIAPD{IaId: [4]byte{5}})
	sent, err := dhcpv6.MessageFromBytes(dhcp6.Answer(m, port(), us).ToBytes())
	if err != nil {
		t.Fatal(err)
	}
	ia, pd := sent.Options.OneIANA(), sent.Options.OneIAPD()
	if a := ia.Options.OneAddress(); ia.T1 != 30*time.Minute || ia.T2 != 24*time.Hour || a.PreferredLifetime != 365*24*time.Hour || a.ValidLifetime != 365*24*time.Hour {
		t.Errorf("times: %s", sent.Summary())
	}
	if dns := sent.Options.DNS(); len(dns) != 1 || dns[0].String() != "fd00:ec2::253" || strings.Join(sent.Options.DomainSearchList().Labels, " ") != "eu-north-1.compute.internal" ||
		sent.Options.NTPServers()[0].String() != "2001:db8::7" || pd.Options.Prefixes()[0].Prefix.String() != "fd00:0:1:0:a::/80" {
		t.Errorf("options: %s", sent.Summary())
	}
	short := port()
	short.Preferred, short.Prefixes = 300, nil
	sent = dhcp6.Answer(m, short, us)
	if ia := sent.Options.OneIANA(); ia.T1 != 150*time.Second || ia.T2 != 240*time.Second || ia.Options.OneAddress().PreferredLifetime != 300*time.Second {
		t.Errorf("a short preferred time: %s", sent.Summary())
	}
	if s := sent.Options.OneIAPD().Options.Status(); s == nil || s.StatusCode != iana.StatusNoPrefixAvail {
		t.Errorf("no prefix: %s", sent.Summary())
	}
	short.Addresses = nil
	if s := dhcp6.Answer(m, short, us).Options.OneIANA().Options.Status(); s == nil || s.StatusCode != iana.StatusNoAddrsAvail {
		t.Errorf("no address: %v", s)
	}
}

func TestAnAdvertisementHasTheBytesOfTheStandard(t *testing.T) {
	got, err := dhcp6.Advertisement(port())
	want := "\x86\x00\x00\x00\x40\xc0\xff\xff" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x01\x01\x0a\x00\x00\x00\x00\x01" + "\x05\x01\x00\x00\x00\x00\x05\x46"
	if err != nil || string(got) != want {
		t.Errorf("%x, want %x, %v", got, want, err)
	}
}
