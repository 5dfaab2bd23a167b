// Package dhcp6 tells guests their IPv6 router, by router advertisements, and the IPv6 addresses that the cluster's records have for them, by
// DHCPv6. It allocates nothing and keeps no state, like package dhcp.
package dhcp6

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/iana"

	"hive/net/vpc"
)

// Times of addresses, for the reasons that net/DESIGN.md has for DHCP.
const (
	validTime   = 365 * 24 * time.Hour
	renewAfter  = 30 * time.Minute // T1: the client asks the server
	rebindAfter = 24 * time.Hour   // T2: the client asks any server
)

// Answer returns the reply to a guest's message (RFC 8415, 18.3), or nil if it gets none. duid identifies the server.
func Answer(req *dhcpv6.Message, p vpc.SixPort, duid dhcpv6.DUID) *dhcpv6.Message {
	if !forUs(req, duid) {
		return nil
	}
	out := &dhcpv6.Message{MessageType: dhcpv6.MessageTypeReply, TransactionID: req.TransactionID}
	if id := req.GetOneOption(dhcpv6.OptionClientID); id != nil {
		out.AddOption(id)
	}
	out.AddOption(dhcpv6.OptServerID(duid))
	switch req.Type() {
	case dhcpv6.MessageTypeSolicit:
		if req.GetOneOption(dhcpv6.OptionRapidCommit) != nil {
			dhcpv6.WithRapidCommit(out)
		} else {
			out.MessageType = dhcpv6.MessageTypeAdvertise
		}
		addLeases(out, req, p)
	case dhcpv6.MessageTypeRequest, dhcpv6.MessageTypeRenew, dhcpv6.MessageTypeRebind:
		addLeases(out, req, p)
	case dhcpv6.MessageTypeConfirm:
		code := confirm(req, p)
		if code == nil {
			return nil
		}
		out.AddOption(code)
		return out
	case dhcpv6.MessageTypeRelease, dhcpv6.MessageTypeDecline: // the address stays the interface's
		out.AddOption(status(iana.StatusSuccess))
		return out
	}
	addOptions(out, p)
	return out
}

// forUs tells whether a message is for this server and has the identifiers that its type needs (RFC 8415, 16).
func forUs(req *dhcpv6.Message, duid dhcpv6.DUID) bool {
	server, client := req.Options.ServerID(), req.Options.ClientID()
	switch req.Type() {
	case dhcpv6.MessageTypeSolicit, dhcpv6.MessageTypeConfirm, dhcpv6.MessageTypeRebind:
		return server == nil && client != nil
	case dhcpv6.MessageTypeInformationRequest:
		return server == nil || server.Equal(duid)
	case dhcpv6.MessageTypeRequest, dhcpv6.MessageTypeRenew, dhcpv6.MessageTypeRelease, dhcpv6.MessageTypeDecline:
		return server != nil && server.Equal(duid) && client != nil
	}
	return false
}

func status(code iana.StatusCode) *dhcpv6.OptStatusCode {
	return &dhcpv6.OptStatusCode{StatusCode: code, StatusMessage: code.String()}
}

// addOptions adds what a guest learns besides its addresses.
func addOptions(out *dhcpv6.Message, p vpc.SixPort) {
	if len(p.Resolvers) > 0 {
		out.AddOption(dhcpv6.OptDNS(slicesOf(p.Resolvers)...))
	}
	if p.Domain != "" {
		dhcpv6.WithDomainSearchList(p.Domain)(out)
	}
	if len(p.Clocks) > 0 {
		clocks := &dhcpv6.OptNTPServer{}
		for _, ip := range slicesOf(p.Clocks) {
			clocks.Suboptions.Add((*dhcpv6.NTPSuboptionSrvAddr)(&ip))
		}
		out.AddOption(clocks)
	}
}

func slicesOf(list []netip.Addr) []net.IP {
	out := make([]net.IP, len(list))
	for i, a := range list {
		out[i] = a.AsSlice()
	}
	return out
}

// addLeases answers the identity associations of a message. The first one for addresses gets all of them, and the first one for prefixes all
// prefixes. Addresses that the client names and no longer has get no time.
func addLeases(to, req *dhcpv6.Message, p vpc.SixPort) {
	preferred := cmp.Or(time.Duration(p.Preferred)*time.Second, validTime)
	valid, t1, t2 := max(validTime, preferred), min(renewAfter, preferred/2), min(rebindAfter, preferred*4/5)
	addresses, prefixes := p.Addresses, p.Prefixes
	for _, asked := range req.Options.IANA() {
		out := &dhcpv6.OptIANA{IaId: asked.IaId, T1: t1, T2: t2}
		for _, ip := range slicesOf(addresses) {
			out.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: ip, PreferredLifetime: preferred, ValidLifetime: valid})
		}
		for _, old := range asked.Options.Addresses() {
			if !has(p, old.IPv6Addr) && req.Type() != dhcpv6.MessageTypeSolicit {
				out.Options.Add(&dhcpv6.OptIAAddress{IPv6Addr: old.IPv6Addr})
			}
		}
		if len(addresses) == 0 {
			out.Options.Add(status(iana.StatusNoAddrsAvail))
		}
		to.AddOption(out)
		addresses = nil
	}
	for _, asked := range req.Options.IAPD() {
		out := &dhcpv6.OptIAPD{IaId: asked.IaId, T1: t1, T2: t2}
		for _, r := range prefixes {
			to := &net.IPNet{IP: r.Addr().AsSlice(), Mask: net.CIDRMask(r.Bits(), 128)}
			out.Options.Add(&dhcpv6.OptIAPrefix{Prefix: to, PreferredLifetime: preferred, ValidLifetime: valid})
		}
		if len(prefixes) == 0 {
			out.Options.Add(status(iana.StatusNoPrefixAvail))
		}
		to.AddOption(out)
		prefixes = nil
	}
}

func has(p vpc.SixPort, ip net.IP) bool {
	a, ok := netip.AddrFromSlice(ip)
	return ok && slices.Contains(p.Addresses, a)
}

// confirm tells whether all addresses of a client are its own, or nil if it names none.
func confirm(req *dhcpv6.Message, p vpc.SixPort) (out *dhcpv6.OptStatusCode) {
	for _, asked := range req.Options.IANA() {
		for _, a := range asked.Options.Addresses() {
			if !has(p, a.IPv6Addr) {
				return status(iana.StatusNotOnLink)
			}
			out = status(iana.StatusSuccess)
		}
	}
	return out
}
