//go:build system

package dataplane

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func alwaysEncrypt(c *Config) {
	secret := func() []byte { return []byte("of all nodes") }
	c.Encryption = &Encryption{Secret: secret, On: func() bool { return true }, Ready: func(bool) {}}
}

// Gossip never says that a node encrypts here, as after the restart of a daemon.
func TestNothingUnencryptedLeavesOrArrives(t *testing.T) {
	t.Parallel()
	eachUnderlay(t, alwaysEncrypt, func(t *testing.T, p tunnelPair) {
		one, two := p.nodes[0], p.nodes[1]
		box, send := newInbox(t, p.guests[1].ns), p.guests[0].to(p.guests[1].Address)
		two.paused(func() {
			command(t, two.from, "nft flush ruleset")
			box.refuses("unencrypted", tunnelled(t, one.from, p.prefix+"1", p.prefix+"2"))
		})
		spy(t, two.from)
		defer command(t, two.from, "nft delete table inet spy")
		one.paused(func() {
			for _, line := range []string{
				"nft flush ruleset", "ip rule flush", "ip rule add lookup main", "ip -6 rule flush", "ip -6 rule add lookup main",
			} {
				command(t, one.from, line)
			}
			box.awaits("without firewall and routing rules", send)
			for _, line := range []string{"ip route del " + p.prefix + "2", "ip link del " + one.wireName()} {
				command(t, one.transit.ns, line)
				box.refuses(line, send)
			}
		})
		box.awaits("after the repair", send)
		one.stop()
		send("while the daemon is down")
		one.restarted(t, p.w)
		box.awaits("after a restart", send)
		if count := spied(t, two.from); count != "0" {
			t.Errorf("%s packets were not encrypted", count)
		}
	})
}

func TestEncryptedTunnelsNeedALease(t *testing.T) {
	t.Parallel()
	eachUnderlay(t, alwaysEncrypt, func(t *testing.T, p tunnelPair) {
		one, a, b := p.nodes[0], p.guests[0], p.guests[1]
		near, far := newInbox(t, a.ns), newInbox(t, b.ns)
		must(t, one.Lease(time.Millisecond))
		eventually(t, func() error {
			if far.gets(a.to(b.Address)) {
				return errors.New("a guest sends without a lease")
			}
			return nil
		})
		near.refuses("without a lease", b.to(a.Address))
		must(t, one.Lease(time.Hour))
		a.reaches(b)

		must(t, one.Lease(time.Millisecond))
		one.stop()
		chain := " chain inet " + one.leaseTable() + " wire-out"
		command(t, one.from, "nft flush"+chain) // as version 0.2.0 leaves it
		one.restarted(t, p.w)
		eventually(t, func() error {
			if out, err := run(one.from, "nft list"+chain); !strings.Contains(out, "drop") {
				return errors.Join(errors.New("an expired lease does not cover WireGuard: "+out), err)
			}
			return nil
		})
	})
}
