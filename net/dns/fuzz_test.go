package dns

import (
	"strings"
	"testing"

	"github.com/miekg/dns"

	"hive/net/vpc"
)

// FuzzAnswer answers any query from a hosted zone with any record. There is no resolver to forward to.
func FuzzAnswer(f *testing.F) {
	for _, name := range []string{"a.example.", "x.y.example.", "5.0.0.10.in-addr.arpa.", "s3." + vpc.APIDomain + "."} {
		query, err := new(dns.Msg).SetQuestion(name, dns.TypeA).Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(query, "a.example", "CNAME", "a.example.")
		f.Add(query, `\052.example`, "A", "10.0.0.1")
	}
	f.Fuzz(func(t *testing.T, query []byte, name, kind, value string) {
		var req dns.Msg
		if req.Unpack(query) != nil || strings.ContainsAny(kind+value, "\r\n") { // Route 53 refuses line breaks
			return
		}
		records := []vpc.HostedRecord{{Name: name, Type: kind, Values: []string{value}}}
		s := Server{Zone: func() vpc.Zone {
			return vpc.Zone{Domain: "compute.internal", Hosted: []vpc.Hosted{{Name: "example", Records: records}}}
		}}
		resp := s.answer(t.Context(), &req, "udp", nil)
		addOPT(&req, resp)
		resp.Truncate(udpSize(&req))
		wire, err := resp.Pack()
		if resp.Id != req.Id || len(resp.Answer) > maxAliases+1 || err == nil && len(wire) > udpSize(&req) {
			t.Errorf("%d bytes: %v", len(wire), resp)
		}
	})
}
