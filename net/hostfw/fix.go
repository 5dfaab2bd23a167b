package hostfw

import (
	"fmt"
	"net/netip"
	"strings"
)

// AllowForwarding returns the shell commands that make the chain accept what the host forwards from and to the
// interfaces whose names have a prefix.
func (b Block) AllowForwarding(prefix string) []string {
	switch {
	case b.Owner == ufw:
		return []string{"ufw route allow in on " + prefix + "+", "ufw route allow out on " + prefix + "+"}
	case b.Owner == firewalld:
		const permanent = "firewall-cmd --permanent "
		return []string{
			permanent + "--new-zone hive",
			permanent + "--zone hive --add-interface " + prefix + "+",
			permanent + "--zone hive --set-target ACCEPT",
			permanent + "--new-policy to-hive",
			permanent + "--policy to-hive --add-ingress-zone ANY",
			permanent + "--policy to-hive --add-egress-zone hive",
			permanent + "--policy to-hive --set-target ACCEPT",
			"firewall-cmd --reload",
		}
	case b.Tool == "nft":
		return []string{b.accept(`iifname "` + prefix + `*"`), b.accept(`oifname "` + prefix + `*"`)}
	}
	return []string{b.accept("-i " + prefix + "+"), b.accept("-o " + prefix + "+")}
}

// AllowBridging returns the shell commands that make the chain accept packets between the ports of a Linux bridge.
func (b Block) AllowBridging(name string) []string {
	switch {
	case b.Owner == ufw:
		return []string{fmt.Sprintf("ufw route allow in on %s out on %[1]s", name)}
	case b.Owner == firewalld:
		zone := "firewall-cmd --permanent" + b.zoneFlag()
		return []string{zone + " --change-interface " + name, zone + " --add-forward", "firewall-cmd --reload"}
	case b.Tool == "nft":
		return []string{b.accept(fmt.Sprintf("iifname %q oifname %[1]q", name))}
	}
	return []string{b.accept(fmt.Sprintf("-i %s -o %[1]s", name))}
}

// AllowInput returns the shell commands that make the chain accept a protocol's ports from a range of sources.
func (b Block) AllowInput(from netip.Prefix, protocol string, ports ...string) (out []string) {
	list, nftFamily, family := strings.Join(ports, ","), "ip", "ipv4"
	if from.Addr().Is6() {
		nftFamily, family = "ip6", "ipv6"
	}
	switch {
	case b.Owner == ufw:
		return []string{fmt.Sprintf("ufw prepend allow proto %s from %s to any port %s", protocol, from, list)}
	case b.Owner == firewalld:
		for _, port := range ports {
			out = append(out, fmt.Sprintf("firewall-cmd --permanent%s --add-rich-rule "+
				"'rule family=%s source address=%s port port=%s protocol=%s accept'", b.zoneFlag(), family, from, port, protocol))
		}
		return append(out, "firewall-cmd --reload")
	case b.Tool == "nft":
		return []string{b.accept(fmt.Sprintf("%s saddr %s %s dport { %s }", nftFamily, from, protocol, list))}
	}
	return []string{b.accept(fmt.Sprintf("-s %s -p %s -m multiport --dports %s", from, protocol, list))}
}

// zoneFlag selects the firewalld zone that has dropped the packet. Without it, the default zone is meant.
func (b Block) zoneFlag() string {
	if b.Zone == "" {
		return ""
	}
	return " --zone " + b.Zone
}

// accept returns the command that inserts a rule at the head of the chain.
func (b Block) accept(match string) string {
	if b.Tool == "nft" {
		return fmt.Sprintf("nft 'insert rule %s %s %s %s accept'", b.Family, b.Table, b.Chain, match)
	}
	return fmt.Sprintf("%s -t %s -I %s %s -j ACCEPT", b.Tool, b.Table, b.Chain, match)
}

// Persists reports whether the effect of the commands survives a reboot.
func (b Block) Persists() bool { return b.Owner == ufw || b.Owner == firewalld }
