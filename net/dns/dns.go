// Package dns has two name servers. Server runs inside a VPC: it answers the private names of the VPC's instances and
// forwards other names to the host's resolvers. It caches nothing and never answers a name of another VPC. Authority
// answers clients outside of the cluster.
package dns

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"hive/internal/supervise"
	"hive/net/vpc"
)

const (
	ttl            = 60 // seconds
	forwardTimeout = 2 * time.Second
	maxForwards    = 128 // concurrent queries of one VPC to the host's resolvers
)

// Resolvers returns the servers for names that are not instances', in order of preference. Without any, such queries
// are refused.
type Resolvers func() []netip.AddrPort

// System reads the resolvers from a file like /etc/resolv.conf. It reads the file for every query, because it changes
// when the host moves to another network.
func System(file string) Resolvers {
	return func() []netip.AddrPort {
		f, err := os.Open(file)
		if err != nil {
			return nil // a host without the file has no resolvers
		}
		defer f.Close()
		var out []netip.AddrPort
		for lines := bufio.NewScanner(f); lines.Scan(); {
			words := strings.Fields(lines.Text())
			if len(words) > 1 && words[0] == "nameserver" {
				if a, err := netip.ParseAddr(words[1]); err == nil {
					out = append(out, netip.AddrPortFrom(a, 53))
				}
			}
		}
		return out
	}
}

// Server answers the queries of one VPC's instances.
type Server struct {
	Zone      func() vpc.Zone
	Router    *Router
	Resolvers Resolvers // may be nil
	Log       *slog.Logger
	// ClusterName returns the cluster's DNS name, or "". It may be nil.
	ClusterName func() string
}

// Serve answers on the sockets until ctx ends, and closes them.
func (s *Server) Serve(ctx context.Context, packets []net.PacketConn, streams []net.Listener) error {
	slots := make(chan struct{}, maxForwards)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, req *dns.Msg) {
		defer supervise.Recover(ctx, "dns") // the library calls this in a goroutine of its own
		network := w.LocalAddr().Network()
		resp := extensionError(req)
		if resp == nil {
			client, _ := netip.ParseAddrPort(w.RemoteAddr().String()) // a client without an address is in no zone
			resp = s.answerDNS64(context.WithValue(ctx, clientKey{}, client.Addr().Unmap()), req, network, slots)
		}
		addOPT(req, resp)
		if network == "udp" {
			resp.Truncate(udpSize(req))
		}
		if err := w.WriteMsg(resp); err != nil {
			s.Log.Debug("cannot send DNS response", "to", w.RemoteAddr(), "error", err)
		}
	})
	return serve(ctx, handler, packets, streams)
}

func serve(ctx context.Context, handler dns.Handler, packets []net.PacketConn, streams []net.Listener) error {
	group := supervise.NewGroup()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	run := func(server *dns.Server, close func() error) {
		group.Go(func() error {
			defer stop() // if one fails, the others end
			defer context.AfterFunc(ctx, func() { _ = close() })()
			err := server.ActivateAndServe()
			if ctx.Err() != nil {
				return nil
			}
			return errors.Join(err, close())
		})
	}
	for _, c := range packets {
		run(&dns.Server{PacketConn: c, Handler: handler}, c.Close)
	}
	for _, l := range streams {
		run(&dns.Server{Listener: l, Handler: handler}, l.Close)
	}
	return group.Wait()
}

// extensionError returns the error answer to a query with invalid EDNS extensions (RFC 6891), or nil if they are
// valid.
func extensionError(req *dns.Msg) *dns.Msg {
	var found []*dns.OPT
	for _, rr := range req.Extra {
		if opt, ok := rr.(*dns.OPT); ok {
			found = append(found, opt)
		}
	}
	switch {
	case len(found) > 1:
		return new(dns.Msg).SetRcode(req, dns.RcodeFormatError)
	case len(found) == 1 && found[0].Version() != 0:
		return new(dns.Msg).SetRcode(req, dns.RcodeBadVers)
	}
	return nil
}

// ownUDPSize is the largest UDP query that is accepted, and is announced to clients. By default miekg/dns reads no
// more.
const ownUDPSize = dns.MinMsgSize

// addOPT adds an OPT record to the answer if the query has one (RFC 6891, 6.1.1). It keeps an extended error from a
// resolver.
func addOPT(req, resp *dns.Msg) {
	asked := req.IsEdns0()
	if asked == nil || resp.IsEdns0() != nil {
		return
	}
	resp.SetEdns0(ownUDPSize, asked.Do())
}

func udpSize(req *dns.Msg) int {
	if opt := req.IsEdns0(); opt != nil {
		return max(int(opt.UDPSize()), dns.MinMsgSize)
	}
	return dns.MinMsgSize
}

func (s *Server) answer(ctx context.Context, req *dns.Msg, network string, slots chan struct{}) *dns.Msg {
	resp := new(dns.Msg)
	resp.SetReply(req)
	resp.RecursionAvailable = true
	if len(req.Question) != 1 || req.Opcode != dns.OpcodeQuery || req.Question[0].Qclass != dns.ClassINET {
		resp.Rcode = dns.RcodeNotImplemented
		return resp
	}
	q, zone := req.Question[0], s.Zone()
	name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
	hosted, cluster := hostedFor(zone, name), s.clusterOf(name)
	if hosted != nil && len(hosted.Name) < len(cluster) && !hasRecordFor(hosted, name, cluster) {
		hosted = nil // a private zone for the company's domain must not hide the cluster
	}
	switch address, ok := reverse(name); {
	case hosted != nil && len(hosted.Name) > len(ownDomain(zone, name)):
		return s.answerHosted(ctx, hosted, req, resp, network, slots)
	case name == nameServer:
		answerServer(resp, zone, q)
	case name == zone.Domain || strings.HasSuffix(name, "."+zone.Domain):
		answerName(resp, zone, q, name)
	case isPublicName(zone, name):
		answerName(resp, zone, q, name)
	case below(name, vpc.APIDomain) || isServiceName(zone, name):
		client, _ := ctx.Value(clientKey{}).(netip.Addr)
		answerAPI(resp, zone, q, client)
	case cluster != "":
		var err error
		if zone.API, err = s.Router.belowCluster(name, cluster, zone.API); err != nil {
			return resp.SetRcode(req, dns.RcodeServerFailure)
		}
		answerAPI(resp, zone, q, netip.Addr{})
	case ok && inZone(zone, address):
		answerReverse(resp, zone, q, address)
	default:
		return s.forward(ctx, req, resp, network, slots)
	}
	return resp
}

// clusterOf returns the cluster's name if a name is in its zone, or "".
func (s *Server) clusterOf(name string) string {
	if s.ClusterName != nil {
		if cluster := s.ClusterName(); below(name, cluster) {
			return cluster
		}
	}
	return ""
}

// hasRecordFor reports whether a zone defines a name below the cluster's, directly or by a wildcard there.
func hasRecordFor(h *vpc.Hosted, name, cluster string) bool {
	return slices.ContainsFunc(h.Records, func(r vpc.HostedRecord) bool {
		parent, wildcard := strings.CutPrefix(r.Name, `\052.`)
		return r.Name == name || wildcard && below(parent, cluster) && strings.HasSuffix(name, "."+parent)
	})
}

// clientKey finds the client's address in the context of a query, also of one that follows an alias.
type clientKey struct{}

// ownDomain returns the domain that a name is in of those that every VPC has, or "". A hosted zone answers for names in it only if its own
// name is longer.
func ownDomain(zone vpc.Zone, name string) string {
	for _, domain := range []string{zone.Domain, vpc.APIDomain} {
		if below(name, domain) {
			return domain
		}
	}
	return ""
}

// nameServer is the name of the server that hosted zones name. It is the VPC's own.
const nameServer = "ns." + vpc.APIDomain

func answerServer(resp *dns.Msg, zone vpc.Zone, q dns.Question) {
	resp.Authoritative = true
	if (q.Qtype == dns.TypeA || q.Qtype == dns.TypeANY) && len(zone.Servers) > 0 {
		resp.Answer = append(resp.Answer, &dns.A{Hdr: header(q.Name, dns.TypeA), A: zone.Servers[0].AsSlice()})
		return
	}
	resp.Ns = append(resp.Ns, soa(vpc.APIDomain))
}

// answerAPI answers the names of load balancers with their addresses, and every name of the AWS API with those of the VPC's endpoint that has it, or
// else with the API's own.
func answerAPI(resp *dns.Msg, zone vpc.Zone, q dns.Question, client netip.Addr) {
	resp.Authoritative = true
	name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
	addresses, domain := zone.API, vpc.APIDomain
	if !below(name, domain) {
		_, domain, _ = strings.Cut(name, ".")
	}
	for _, s := range zone.Services {
		if name == s.Name || strings.HasSuffix(name, "."+s.Name) {
			addresses = s.For(client, int(resp.Id)) // resolvers draw the id of each query
		}
	}
	for _, a := range addresses {
		if rr := addressRecord(q.Name, a); q.Qtype == dns.TypeANY || q.Qtype == rr.Header().Rrtype {
			resp.Answer = append(resp.Answer, rr)
		}
	}
	if len(resp.Answer) == 0 {
		resp.Ns = append(resp.Ns, soa(domain))
	}
}

// isServiceName also accepts the prefix that AWS adds to the names of load balancers.
func isServiceName(zone vpc.Zone, name string) bool {
	return slices.ContainsFunc(zone.Services, func(s vpc.ServiceName) bool {
		return strings.TrimPrefix(name, "dualstack.") == s.Name
	})
}

// isPublicName tells whether an instance of the VPC has a public name, which is outside of the VPC's domain.
func isPublicName(zone vpc.Zone, name string) bool {
	_, found := findName(zone, name)
	return found
}

func findName(zone vpc.Zone, name string) (int, bool) {
	return slices.BinarySearchFunc(zone.Names, name, func(n vpc.Name, name string) int { return strings.Compare(n.Name, name) })
}

func answerName(resp *dns.Msg, zone vpc.Zone, q dns.Question, name string) {
	resp.Authoritative = true
	i, found := findName(zone, name)
	for ; i < len(zone.Names) && zone.Names[i].Name == name; i++ {
		if rr := addressRecord(q.Name, zone.Names[i].Address); q.Qtype == dns.TypeANY || q.Qtype == rr.Header().Rrtype {
			if resp.Answer = append(resp.Answer, rr); q.Qtype != dns.TypeANY {
				break // the first one is the primary address
			}
		}
	}
	if len(resp.Answer) > 0 {
		return
	}
	if !found && name != zone.Domain {
		resp.Rcode = dns.RcodeNameError
	}
	resp.Ns = append(resp.Ns, soa(zone.Domain))
}

func addressRecord(name string, a netip.Addr) dns.RR {
	if a.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()}
}

// inZone tells whether the reverse name of an address belongs to the zone.
func inZone(zone vpc.Zone, a netip.Addr) bool {
	return zone.CIDR.Contains(a) || slices.ContainsFunc(zone.Six, func(p netip.Prefix) bool { return p.Contains(a) })
}

func answerReverse(resp *dns.Msg, zone vpc.Zone, q dns.Question, address netip.Addr) {
	resp.Authoritative = true
	i := slices.IndexFunc(zone.Names, func(n vpc.Name) bool { return n.Reverse && n.Address == address })
	if i >= 0 && (q.Qtype == dns.TypePTR || q.Qtype == dns.TypeANY) {
		resp.Answer = append(resp.Answer, &dns.PTR{Hdr: header(q.Name, dns.TypePTR), Ptr: zone.Names[i].Name + "."})
		return
	}
	if i < 0 {
		resp.Rcode = dns.RcodeNameError
	}
	resp.Ns = append(resp.Ns, soa(zone.Domain))
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

// soa returns the record for negative answers, which says how long they may be cached.
func soa(domain string) dns.RR {
	return &dns.SOA{Hdr: header(domain+".", dns.TypeSOA), Ns: "ns." + domain + ".", Mbox: "hostmaster." + domain + ".",
		Serial: 1, Refresh: 3600, Retry: 900, Expire: 86400, Minttl: ttl}
}

// reverse returns the address for a name in in-addr.arpa or ip6.arpa.
func reverse(name string) (netip.Addr, bool) {
	if digits, ok := strings.CutSuffix(name, ".ip6.arpa"); ok {
		return reverseSix(digits)
	}
	digits, ok := strings.CutSuffix(name, ".in-addr.arpa")
	if !ok {
		return netip.Addr{}, false
	}
	parts := strings.Split(digits, ".")
	slices.Reverse(parts)
	a, err := netip.ParseAddr(strings.Join(parts, "."))
	return a, err == nil && a.Is4()
}

// reverseSix returns the address whose 32 hexadecimal digits these are, the last one first (RFC 3596, 2.5).
func reverseSix(digits string) (netip.Addr, bool) {
	parts := strings.Split(digits, ".")
	slices.Reverse(parts)
	raw, err := hex.DecodeString(strings.Join(parts, ""))
	if err != nil || len(parts) != 32 {
		return netip.Addr{}, false
	}
	return netip.AddrFromSlice(raw)
}

// forward queries the host's resolvers in turn.
func (s *Server) forward(ctx context.Context, req, resp *dns.Msg, network string, slots chan struct{}) *dns.Msg {
	var servers []netip.AddrPort
	if s.Resolvers != nil {
		servers = s.Resolvers()
	}
	if len(servers) == 0 || !req.RecursionDesired {
		resp.Rcode = dns.RcodeRefused
		return resp
	}
	resp.Rcode = dns.RcodeServerFailure
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	default:
		return resp
	}
	client := dns.Client{Net: network, Timeout: forwardTimeout}
	for _, server := range servers {
		answer, _, err := client.ExchangeContext(ctx, req, server.String())
		if err == nil {
			return answer
		}
		s.Log.Debug("upstream resolver did not respond", "resolver", server, "error", err)
	}
	return resp
}
