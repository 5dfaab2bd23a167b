package dns

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"hive/fsm"
	"hive/internal/supervise"
)

const (
	// maxUDPAnswer avoids IP fragmentation on any path with IPv6's minimum MTU.
	maxUDPAnswer = 1232
	// maxConnections and connectionLife bound what TCP clients can hold.
	maxConnections = 512
	connectionLife = time.Minute
)

// Authority is the authoritative name server for clients outside of VPCs. It answers for the cluster's name and for
// published hosted zones, refuses all other names, and never recurses or transfers a zone.
type Authority struct {
	// Catalog returns the zones to answer from. It is called for each query.
	Catalog func() (*Catalog, error)
	// Addresses returns the addresses of the cluster's name and of the names below it that no resource has.
	Addresses func() []netip.Addr
	// TXT returns the TXT values of a name in the cluster's zone, each of at most 255 bytes. The name is in lower case
	// and has no trailing dot. TXT may be nil.
	TXT func(name string) []string
	Log *slog.Logger
}

// Serve answers on the sockets until ctx ends, and closes them.
func (a *Authority) Serve(ctx context.Context, packets net.PacketConn, streams net.Listener) error {
	limit := newResponseLimit()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, req *dns.Msg) {
		defer supervise.Recover(ctx, "dns") // the library calls this in a goroutine of its own
		resp := extensionError(req)
		if resp == nil {
			resp = a.answer(req)
		}
		addOPT(req, resp)
		resp.Truncate(dns.MaxMsgSize)
		resp.Compress = true
		if client, ok := w.RemoteAddr().(*net.UDPAddr); ok {
			size := resp.Len()
			if size > min(udpSize(req), maxUDPAnswer) || !limit.allow(client.AddrPort().Addr(), size-req.Len()) {
				resp.Truncated, resp.Answer, resp.Ns, resp.Extra = true, nil, nil, nil
				addOPT(req, resp)
			}
		}
		if err := w.WriteMsg(resp); err != nil {
			a.Log.Debug("cannot send DNS response", "to", w.RemoteAddr(), "error", errors.Join(err, w.Close()))
		}
	})
	streams = netutil.LimitListener(deadlineListener{streams}, maxConnections)
	return serve(ctx, handler, []net.PacketConn{packets}, []net.Listener{streams})
}

// deadlineListener keeps a client that never reads from holding its connection. The library limits only reads.
type deadlineListener struct{ net.Listener }

// Accept implements net.Listener.
func (l deadlineListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return c, c.SetWriteDeadline(time.Now().Add(connectionLife))
}

func (a *Authority) answer(req *dns.Msg) *dns.Msg {
	resp := new(dns.Msg).SetReply(req)
	if len(req.Question) != 1 || req.Opcode != dns.OpcodeQuery {
		return resp.SetRcode(req, dns.RcodeNotImplemented)
	}
	catalog, err := a.Catalog()
	if err != nil {
		a.Log.Debug("cannot read the DNS zones", "error", err)
		return resp.SetRcode(req, dns.RcodeServerFailure)
	}
	q := req.Question[0]
	switch zone := catalog.zoneOf(q.Name); {
	case q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR:
		resp.Rcode = dns.RcodeRefused
	case catalog.inCluster(q.Name):
		a.answerCluster(resp, catalog, q)
	case zone != nil:
		if err := catalog.answer(resp, zone, q); err != nil {
			a.Log.Debug("cannot read a DNS record", "error", err)
			return new(dns.Msg).SetRcode(req, dns.RcodeServerFailure)
		}
	default:
		resp.Rcode = dns.RcodeRefused
	}
	return resp
}

// answerCluster answers in the cluster's own zone. Every name exists there, so DNS reveals no bucket or account.
func (a *Authority) answerCluster(resp *dns.Msg, catalog *Catalog, q dns.Question) {
	resp.Authoritative = true
	name, cluster := strings.ToLower(strings.TrimSuffix(q.Name, ".")), catalog.cluster
	found, err := catalog.router.belowCluster(name, cluster, a.Addresses())
	if err != nil {
		resp.Rcode = dns.RcodeServerFailure
		return
	}
	var addresses []dns.RR
	for _, address := range found {
		addresses = append(addresses, addressRecord(q.Name, address))
	}
	switch {
	case q.Qtype == dns.TypeSOA && name == cluster:
		resp.Answer = []dns.RR{soa(cluster)}
	case q.Qtype == dns.TypeNS && name == cluster:
		server := fsm.NameServerOf(cluster)
		resp.Answer, resp.Extra = []dns.RR{&dns.NS{Hdr: header(q.Name, dns.TypeNS), Ns: server}}, addresses
		for _, glue := range addresses {
			glue.Header().Name = server
		}
	case q.Qtype == dns.TypeTXT && a.TXT != nil:
		for _, value := range a.TXT(name) {
			rr := &dns.TXT{Hdr: header(q.Name, dns.TypeTXT), Txt: []string{value}}
			rr.Hdr.Ttl = 1 // a cached challenge would fail the next validation
			resp.Answer = append(resp.Answer, rr)
		}
	default:
		resp.Answer = slices.DeleteFunc(addresses, func(rr dns.RR) bool {
			return q.Qtype != dns.TypeANY && q.Qtype != rr.Header().Rrtype
		})
	}
	if len(resp.Answer) == 0 {
		resp.Ns = []dns.RR{soa(cluster)}
	}
}
