//go:build system

package hostfw

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"hive/net/hostfw/hostfwtest"
)

// outbound returns what drops a connection from the VPC to port 443 in the LAN, and that destination.
func outbound(t *testing.T, ipv6 bool) ([]Block, string) {
	from, to := "169.254.64.1:50000", "192.0.2.1:443"
	if ipv6 {
		from, to = "[fd00:2::1]:50000", "[fd00:1::1]:443"
	}
	p := Packet{Protocol: "tcp", Source: netip.MustParseAddrPort(from), Destination: netip.MustParseAddrPort(to)}
	var inErr, outErr error
	p.In, _, inErr = Route(p.Source.Addr())
	p.Out, _, outErr = Route(p.Destination.Addr())
	blocks, err := Check(p, p.Reversed())
	if err := errors.Join(inErr, outErr, err); err != nil {
		t.Fatal(err)
	}
	return blocks, to
}

func agrees(t *testing.T, h *hostfwtest.Host, ipv6 bool, rules string) {
	t.Helper()
	h.Run(rules)
	blocks, to := outbound(t, ipv6)
	if err := h.Expect(len(blocks) == 0, h.VPC, h.LAN, to); err != nil || len(blocks) > 0 && blocks[0].Uncertain {
		t.Errorf("%s\npredicted %v: %v", rules, blocks, err)
	}
}

func TestPredictionsForNftablesAgreeWithTheKernel(t *testing.T) {
	t.Parallel()
	h := hostfwtest.New(t)
	for _, rules := range []string{
		"", "accept", "reject", "ct state new accept", "ct state vmap { new : accept, established : accept }",
		"ct status dnat accept", "ct direction reply accept; tcp flags syn accept",
		`iifname "hive-*" accept; oifname "hive-*" accept`, "iif eth0 accept; oif eth0 accept", "iif lo accept",
		"jump empty; accept", "goto empty; accept", "return; accept", "meta nfproto ipv6 accept",
		"tcp dport 400-500 drop; accept", "tcp dport != 400-500 accept", "udp dport 443 drop; accept",
		"tcp dport { 22, 443 } drop; accept", "tcp dport { 22, 400-442 } drop; accept",
		"tcp dport { 22, 400-443 } drop; accept", "tcp dport { 443-450, 999 } drop; accept",
		"tcp dport { 444-450, 999 } drop; accept", "tcp dport != { 22, 80 } accept",
		"ip daddr 192.0.2.0/25 drop; accept", "ip6 daddr { fd00:1::/64, fd77::/64 } drop; accept",
		"ip daddr . tcp dport { 192.0.2.0/24 . 443, 10.0.0.0/8 . 22 } drop; accept",
		"oifname . meta l4proto { eth0 . tcp, eth1 . udp } drop; accept",
		`iifname vmap { "hive-*" : accept, eth0 : accept }`, "tcp dport vmap { 22 : drop, * : accept }",
		"limit rate 100/second counter accept", "limit rate over 100/second drop; accept",
		"meta mark 7 accept; meta mark set 1 accept",
	} {
		for _, ipv6 := range []bool{false, true} {
			agrees(t, h, ipv6, "nft 'flush ruleset; table inet t { chain empty { }; "+
				"chain f { type filter hook forward priority 0; policy drop; "+rules+"; }; }'")
		}
	}
	agrees(t, h, false, "nft flush chain inet t f; nft 'add table inet t { flags dormant; }'")
}

func TestPredictionsForIptablesAgreeWithTheKernel(t *testing.T) {
	for _, tool := range []string{"iptables-nft", "iptables-legacy", "ip6tables-nft", "ip6tables-legacy"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			h, ipv6, lan := hostfwtest.New(t), strings.HasPrefix(tool, "ip6"), "192.0.2.0/25"
			if ipv6 {
				lan = "fd00:1::/64"
			}
			h.Run(tool + " -N empty; " + tool + " -P FORWARD DROP")
			for _, rule := range []string{
				"", "-j REJECT", "-j RETURN", "-j empty", "-g empty", "-i hive-out+ -j DROP", "-i hive-out -j DROP",
				"-i eth0 ! -o hive+ -j DROP", "-d " + lan + " -j DROP", "-i eth0 ! -s " + lan + " -j DROP",
				"-p udp -j DROP", "! -p udp -j DROP", "-p tcp --dport 443 -j DROP", "-p tcp --dport 1:442 -j DROP",
				"-p tcp ! --syn -m state --state NEW -j DROP", "-p tcp -m multiport --dports 22,440:450 -j DROP",
				"-p tcp -m multiport ! --ports 22,443 -j DROP", "-m conntrack --ctstate INVALID -j DROP",
				"-m conntrack ! --ctstate NEW -j DROP", "-m addrtype --dst-type LOCAL -j DROP",
				"-m comment --comment text -j DROP",
			} {
				script := "IPT -F; IPT -A FORWARD " + rule + "; IPT -A FORWARD -j ACCEPT"
				agrees(t, h, ipv6, strings.ReplaceAll(script, "IPT", tool))
			}
		})
	}
}

func TestConditionsThatAreNotEvaluatedMakeABlockUncertain(t *testing.T) {
	t.Parallel()
	hostfwtest.New(t).Run(`iptables-legacy -A FORWARD -m mark --mark 7 -j DROP
		nft 'table inet t { chain f { type filter hook forward priority 0; policy drop; rt mtu 1500 accept; }; }'`)
	if blocks, _ := outbound(t, false); len(blocks) != 2 || !blocks[0].Uncertain || !blocks[1].Uncertain {
		t.Errorf("%v", blocks)
	}
}
