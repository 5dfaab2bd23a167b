package dns_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	mdns "github.com/miekg/dns"

	"hive/fsm"
	"hive/net/dns"
	"hive/net/vpc"
)

func zone() vpc.Zone {
	return vpc.Zone{
		Domain: "eu-north-1.compute.internal", CIDR: netip.MustParsePrefix("172.31.0.0/16"), API: []netip.Addr{vpc.APIAddress()},
		Names: []vpc.Name{
			{Name: "ec2-192-0-2-1.eu-north-1.compute.amazonaws.com", Address: netip.MustParseAddr("172.31.0.5")},
			{Name: "i-1.eu-north-1.compute.internal", Address: netip.MustParseAddr("172.31.0.5")},
			{Name: "ip-172-31-0-5.eu-north-1.compute.internal", Address: netip.MustParseAddr("172.31.0.5"), Reverse: true},
		},
	}
}

// serve starts a server on the loopback link and returns its address.
func serve(t *testing.T, s dns.Server) string {
	t.Helper()
	s.Log = slog.New(slog.DiscardHandler)
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p, err := net.ListenPacket("udp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, []net.PacketConn{p}, []net.Listener{l}) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func ask(t *testing.T, server, network, name string, kind uint16) *mdns.Msg {
	t.Helper()
	m := new(mdns.Msg)
	m.SetQuestion(name, kind)
	client := mdns.Client{Net: network}
	resp, _, err := client.ExchangeContext(t.Context(), m, server)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func TestInstancesHaveNames(t *testing.T) {
	server := serve(t, dns.Server{Zone: zone})
	for name, c := range map[string]struct {
		kind  uint16
		rcode int
		want  string
	}{
		"ip-172-31-0-5.eu-north-1.compute.internal.":      {mdns.TypeA, mdns.RcodeSuccess, "172.31.0.5"},
		"IP-172-31-0-5.eu-north-1.Compute.internal.":      {mdns.TypeA, mdns.RcodeSuccess, "172.31.0.5"},
		"i-1.eu-north-1.compute.internal.":                {mdns.TypeA, mdns.RcodeSuccess, "172.31.0.5"},
		"EC2-192-0-2-1.eu-north-1.compute.amazonaws.com.": {mdns.TypeA, mdns.RcodeSuccess, "172.31.0.5"},
		"ec2-192-0-2-2.eu-north-1.compute.amazonaws.com.": {mdns.TypeA, mdns.RcodeRefused, ""}, // in another VPC
		"5.0.31.172.in-addr.arpa.":                        {mdns.TypePTR, mdns.RcodeSuccess, "ip-172-31-0-5.eu-north-1.compute.internal."},
		"ip-172-31-0-6.eu-north-1.compute.internal.":      {mdns.TypeA, mdns.RcodeNameError, ""},
		"i-1.eu-north-1.compute.internal":                 {mdns.TypeAAAA, mdns.RcodeSuccess, ""},
		"eu-north-1.compute.internal.":                    {mdns.TypeA, mdns.RcodeSuccess, ""},
		"6.0.31.172.in-addr.arpa.":                        {mdns.TypePTR, mdns.RcodeNameError, ""},
		"example.com.":                                    {mdns.TypeA, mdns.RcodeRefused, ""}, // no resolvers
		"aws.internal.":                                   {mdns.TypeA, mdns.RcodeSuccess, "169.254.169.252"},
		"Bucket.s3.aws.internal.":                         {mdns.TypeA, mdns.RcodeSuccess, "169.254.169.252"},
		"sts.aws.internal.":                               {mdns.TypeAAAA, mdns.RcodeSuccess, ""},
		"notaws.internal.":                                {mdns.TypeA, mdns.RcodeRefused, ""},
		"1.0.0.10.in-addr.arpa.":                          {mdns.TypePTR, mdns.RcodeRefused, ""},
	} {
		for _, network := range []string{"udp", "tcp"} {
			resp := ask(t, server, network, mdns.Fqdn(name), c.kind)
			got := ""
			for _, rr := range resp.Answer {
				switch rr := rr.(type) {
				case *mdns.A:
					got = rr.A.String()
				case *mdns.PTR:
					got = rr.Ptr
				}
			}
			if resp.Rcode != c.rcode || got != c.want {
				t.Errorf("%s by %s: %s %q, want %s %q", name, network, mdns.RcodeToString[resp.Rcode], got, mdns.RcodeToString[c.rcode], c.want)
			}
		}
	}
}

// exchange sends a query unchanged.
func exchange(t *testing.T, server, network string, m *mdns.Msg) *mdns.Msg {
	t.Helper()
	client := mdns.Client{Net: network}
	resp, _, err := client.ExchangeContext(t.Context(), m, server)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func TestAQuestionWithOPTIsAnsweredWithOPT(t *testing.T) {
	upstream := netip.MustParseAddrPort(serve(t, dns.Server{Zone: func() vpc.Zone {
		return vpc.Zone{Domain: "example.com", Names: []vpc.Name{{Name: "www.example.com", Address: netip.MustParseAddr("192.0.2.1")}}}
	}}))
	server := serve(t, dns.Server{Zone: zone, Resolvers: func() []netip.AddrPort { return []netip.AddrPort{upstream} }})
	for _, network := range []string{"udp", "tcp"} {
		for _, name := range []string{"i-1.eu-north-1.compute.internal.", "none.eu-north-1.compute.internal.", "aws.internal.", "www.example.com."} {
			m := new(mdns.Msg).SetQuestion(name, mdns.TypeA)
			if opt := exchange(t, server, network, m).IsEdns0(); opt != nil {
				t.Errorf("%s by %s: an OPT that nobody asked for: %v", name, network, opt)
			}
			m.SetEdns0(1232, true)
			if opt := exchange(t, server, network, m).IsEdns0(); opt == nil || !opt.Do() || opt.Version() != 0 {
				t.Errorf("%s by %s: OPT %v", name, network, opt)
			}
		}
	}
}

func TestOPTThatCannotBeIsRefused(t *testing.T) {
	server := serve(t, dns.Server{Zone: zone})
	later := new(mdns.Msg).SetQuestion("i-1.eu-north-1.compute.internal.", mdns.TypeA).SetEdns0(1232, false)
	later.IsEdns0().SetVersion(1)
	if resp := exchange(t, server, "udp", later); resp.Rcode != mdns.RcodeBadVers || len(resp.Answer) != 0 || resp.IsEdns0().Version() != 0 {
		t.Errorf("a later version: %v", resp)
	}
	two := new(mdns.Msg).SetQuestion("i-1.eu-north-1.compute.internal.", mdns.TypeA).SetEdns0(1232, false).SetEdns0(4096, false)
	if resp := exchange(t, server, "udp", two); resp.Rcode != mdns.RcodeFormatError {
		t.Errorf("two records: %v", resp)
	}
}

func TestAnAnswerHasTheSizeThatTheClientTakes(t *testing.T) {
	records := &mdns.Server{Net: "udp", Handler: mdns.HandlerFunc(func(w mdns.ResponseWriter, req *mdns.Msg) {
		resp := new(mdns.Msg).SetReply(req)
		for i := range 60 {
			resp.Answer = append(resp.Answer, &mdns.A{Hdr: mdns.RR_Header{Name: req.Question[0].Name, Rrtype: mdns.TypeA, Class: mdns.ClassINET}, A: net.IPv4(192, 0, 2, byte(i))})
		}
		resp.Truncate(int(max(req.IsEdns0().UDPSize(), mdns.MinMsgSize)))
		if err := w.WriteMsg(resp); err != nil {
			t.Error(err)
		}
	})}
	p, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	records.PacketConn = p
	ended := make(chan error, 1)
	go func() { ended <- records.ActivateAndServe() }()
	defer func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		<-ended
	}()
	server := serve(t, dns.Server{Zone: zone, Resolvers: func() []netip.AddrPort {
		return []netip.AddrPort{netip.MustParseAddrPort(p.LocalAddr().String())}
	}})
	for size, whole := range map[uint16]bool{1232: true, 600: false, 100: false} {
		resp := exchange(t, server, "udp", new(mdns.Msg).SetQuestion("many.test.", mdns.TypeA).SetEdns0(size, false))
		resp.Compress = true // so that Len returns the size on the wire
		if resp.Truncated == whole || resp.Len() > max(int(size), mdns.MinMsgSize) || resp.IsEdns0() == nil {
			t.Errorf("for %d bytes: %d, truncated %v, OPT %v", size, resp.Len(), resp.Truncated, resp.IsEdns0())
		}
	}
}

func TestOtherNamesAreAskedOfTheHostsResolvers(t *testing.T) {
	other := func() vpc.Zone {
		return vpc.Zone{Domain: "example.com", Names: []vpc.Name{{Name: "www.example.com", Address: netip.MustParseAddr("192.0.2.1")}}}
	}
	dead, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone := netip.MustParseAddrPort(dead.LocalAddr().String())
	if err := dead.Close(); err != nil {
		t.Fatal(err)
	}
	upstream := netip.MustParseAddrPort(serve(t, dns.Server{Zone: other}))
	server := serve(t, dns.Server{Zone: zone, Resolvers: func() []netip.AddrPort { return []netip.AddrPort{gone, upstream} }})
	for _, network := range []string{"udp", "tcp"} {
		resp := ask(t, server, network, "www.example.com.", mdns.TypeA)
		if len(resp.Answer) != 1 || resp.Answer[0].(*mdns.A).A.String() != "192.0.2.1" {
			t.Errorf("%s: %v", network, resp)
		}
	}
	alone := serve(t, dns.Server{Zone: zone, Resolvers: func() []netip.AddrPort { return []netip.AddrPort{gone} }})
	if resp := ask(t, alone, "udp", "www.example.com.", mdns.TypeA); resp.Rcode != mdns.RcodeServerFailure {
		t.Errorf("with no resolver that answers: %v", resp)
	}
}

func TestTheSystemsResolversAreReadAnew(t *testing.T) {
	file := filepath.Join(t.TempDir(), "resolv.conf")
	resolvers := dns.System(file)
	if got := resolvers(); got != nil {
		t.Errorf("of no file: %v", got)
	}
	if err := os.WriteFile(file, []byte("# nameserver 1.1.1.1\nsearch x\nnameserver 192.0.2.53\nnameserver nonsense\n nameserver 2001:db8::1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(resolvers()); got != "[192.0.2.53:53 [2001:db8::1]:53]" {
		t.Errorf("resolvers %s", got)
	}
}

func TestGuestsReachTheAPIByTheClustersName(t *testing.T) {
	z := zone()
	z.API = []netip.Addr{vpc.APIAddress()}
	z.Hosted = []vpc.Hosted{{Name: "example.com", Records: []vpc.HostedRecord{
		{Name: "app.cloud.example.com", Type: "A", Values: []string{"10.0.0.9"}},
	}}}
	server := serve(t, dns.Server{Zone: func() vpc.Zone { return z }, ClusterName: func() string { return "cloud.example.com" }})
	for name, want := range map[string]string{
		"cloud.example.com.": fsm.APIAddress, "photos.s3.CLOUD.example.com.": fsm.APIAddress, "app.cloud.example.com.": "10.0.0.9",
	} {
		if got := ask(t, server, "udp", name, mdns.TypeA).Answer; len(got) != 1 || mdns.Field(got[0], 1) != want {
			t.Errorf("%s is %v, want %s", name, got, want)
		}
	}
}
