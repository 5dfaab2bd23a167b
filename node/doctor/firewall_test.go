//go:build system

package doctor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"hive/net/hostfw/hostfwtest"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// The files in testdata are rule sets that Debian 12's programs have loaded. For ufw and firewalld, NAME.sh has the
// commands that were then run with the real program, and NAME-fixed is the result.
func TestFirewallFindingsAndFixesAgreeWithRealPackets(t *testing.T) {
	const strict = `nft 'table inet filter {
		chain input { type filter hook input priority 0; policy drop; ct state established accept; iif lo accept; }
		chain forward { type filter hook forward priority 0; policy drop; }; }'`
	for name, x := range map[string]struct {
		load, recorded string
		forwards, open bool
	}{
		"none":          {"true", "", true, true},
		"libvirt":       {"iptables-nft-restore testdata/libvirt.iptables", "", true, true},
		"docker":        {"iptables-nft-restore testdata/docker.iptables", "", false, true},
		"docker legacy": {"iptables-legacy-restore testdata/docker.iptables", "", false, true},
		"ufw":           {"iptables-nft-restore testdata/ufw.iptables", "ufw", false, false},
		"ufw legacy":    {"iptables-legacy-restore testdata/ufw.iptables", "ufw", false, false},
		"firewalld":     {"nft flush ruleset; nft -f testdata/firewalld.nft", "firewalld", false, false},
		"nftables":      {strict, "", false, false},
		"several":       {strict + "; iptables-legacy -P INPUT DROP; ip6tables-nft -P FORWARD DROP", "", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := hostfwtest.New(t)
			examine := func(forwards, open bool) (script string) {
				t.Helper()
				input := blockedPorts(t.Context(), nodedir.Config{Caps: cluster.AllCaps}, cluster.Bundle{})
				forward := blockedForwarding()
				err := errors.Join(
					h.Expect(forwards, h.VPC, h.LAN, "192.0.2.1:443"), h.Expect(forwards, h.LAN, h.VPC, "169.254.64.1:22"),
					h.Expect(open, h.LAN, h.Self, "192.0.2.2:8443"), h.Expect(open, h.LAN, h.Self, "192.0.2.2:9999"))
				if err != nil || (len(forward) == 0) != forwards || (len(input) == 0) != open {
					t.Fatalf("%v\n%+v\n%+v", err, input, forward)
				}
				for _, f := range slices.Concat(input, forward) {
					script += strings.Join(f.Commands, "\n") + "\n"
				}
				return script
			}
			h.Run(x.load)
			fix := examine(x.forwards, x.open)
			if x.recorded != "" {
				if want, err := os.ReadFile("testdata/" + x.recorded + ".sh"); err != nil || fix != string(want) {
					t.Fatalf("these commands were not tried with %s (%v):\n%s", x.recorded, err, fix)
				}
				fix = strings.Replace(x.load, x.recorded, x.recorded+"-fixed", 1)
			}
			h.Run(fix)
			examine(true, true)
		})
	}
}

func TestPortsAreCheckedFromEachMember(t *testing.T) {
	t.Parallel()
	hostfwtest.New(t).Run("iptables-nft -A INPUT -p udp ! -s 192.0.2.3 -j DROP")
	bundle := cluster.Bundle{TargetSize: 3, Tuning: cluster.Tuning{Encrypted: true}, Members: []cluster.BundleMember{
		{NodeID: "n-1", Addr: "192.0.2.2:8443"}, {NodeID: "n-2", Addr: "192.0.2.3:8443"},
		{NodeID: "n-3", Addr: "192.0.2.4:8443"},
	}}
	found := blockedPorts(t.Context(), nodedir.Config{Node: "n-1", Advertise: "192.0.2.2", Caps: cluster.AllCaps}, bundle)
	if len(found) != 1 || !strings.HasSuffix(found[0].What, "drops UDP 7946, 5789 from 192.0.2.4/32") {
		t.Errorf("%+v", found)
	}
}

func TestAReloadThatFlushesHivesTablesIsFoundAndFixed(t *testing.T) {
	t.Parallel()
	h, root := hostfwtest.New(t), t.TempDir()
	run := func(script string) { t.Helper(); h.Run(fmt.Sprintf("mkdir -p %s/etc; cd %[1]s/etc; %s", root, script)) }
	run(`printf 'flush ruleset\n\ntable inet filter {\n}\ninclude "./more.nft"\n' >nftables.conf
		echo 'table nat { chain c { counter; }; }' >more.nft`)
	if found := flushingReload(root); len(found) != 0 {
		t.Errorf("without the service: %+v", found)
	}
	run("mkdir -p systemd/system/sysinit.target.wants; touch systemd/system/sysinit.target.wants/nftables.service")
	found := flushingReload(root)
	if len(found) != 1 {
		t.Fatalf("%+v", found)
	}
	const reload = "nft add table inet hive-1; nft -f nftables.conf; "
	run(reload + "! nft list table inet hive-1")
	run(strings.Join(found[0].Commands, "\n"))
	run(reload + "nft list table inet hive-1; test $(nft list ruleset | grep -c counter) = 1")
	if found := flushingReload(root); len(found) != 0 {
		t.Errorf("after the fix: %+v", found)
	}
}
