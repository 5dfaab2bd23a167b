//go:build system

package dataplane

import (
	"slices"
	"testing"

	"github.com/google/nftables"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// TestAChangeOfRulesSendsTheDifferences goes through rulesets that differ in sets, elements, chains and rules.
func TestAChangeOfRulesSendsTheDifferences(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	var guests []nettest.Guest
	for i, node := range []fsm.NodeID{"n1", "n1", "n2", "n2"} {
		guests = append(guests, nettest.Guest{Account: 1, Node: node, Address: []string{"172.31.0.5", "172.31.0.6", "172.31.0.7", "172.31.16.8"}[i], Number: i + 1})
	}
	fw, err := openFirewall(newNamespace(t), tableName)
	must(t, err)
	var guard uint64 // the handle of a rule that never changes
	step := func(name string, change func()) {
		t.Helper()
		change()
		var s vpc.State
		must(t, w.View(func(v *fsm.View) error {
			s = vpc.Wanted(v, "n1", map[fsm.NodeID]vpc.Underlay{"n1": {Port: 1}, "n2": {Port: 2}})
			return nil
		}))
		rules := s.Spaces[0].Rules
		must(t, fw.apply(rules))
		for _, r := range rules {
			if same, err := fw.matches(r); err != nil || !same {
				t.Errorf("%s: table %s is as wanted: %t, %v", name, r.Family, same, err)
			}
		}
		table := &nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}
		have, err := fw.conn.GetRules(table, &nftables.Chain{Table: table, Name: "guard"})
		must(t, err)
		if fw.sent == nil || guard != 0 && have[0].Handle != guard {
			t.Errorf("%s: the whole table was sent", name)
		}
		guard = have[0].Handle
	}
	group := fsm.SecurityGroup{ID: "sg-other", Account: "000000000001", VPC: nettest.VPC(1), Name: "other"}
	rule := fsm.SecurityGroupRule{ID: "sgr-1", Account: group.Account, Group: group.ID, Protocol: "tcp", From: 80, To: 80, Peer: nettest.SecurityGroup(1)}
	save := func(r fsm.SecurityGroupRule) func() {
		return func() { w.Decide(func(d *fsm.Draft) { fsm.SecurityGroupRules.Save(d, r.ID, r) }) }
	}
	member := func(groups ...fsm.SecurityGroupID) func() {
		return func() {
			w.Decide(func(d *fsm.Draft) {
				x, _ := fsm.Interfaces.Read(d, guests[1].Interface())
				x.Groups = groups
				fsm.Interfaces.Save(d, x.ID, x)
			})
		}
	}
	step("first", func() { w.Launch(guests[:3]...) })
	step("nothing", func() {})
	step("a guest on another node", func() { w.Launch(guests[3]) })
	step("a security group that nobody is in", func() {
		w.Decide(func(d *fsm.Draft) { fsm.SecurityGroups.Save(d, group.ID, group) })
		save(rule)()
	})
	step("a guest joins it, and a set of members comes", member(group.ID))
	rule.Protocol, rule.From, rule.To = "udp", 53, 53
	step("another port", save(rule))
	rule.Peer, rule.CIDR = "", "10.0.0.0/8"
	step("a range instead of a group", save(rule))
	step("both groups", member(nettest.SecurityGroup(1), group.ID))
	step("the first group again", member(nettest.SecurityGroup(1)))
	guard = 0                                                           // the chain gets another first rule
	step("the VPC gets IPv6", func() { w.Six(1); w.Assign(guests...) }) // the addresses lie side by side
	step("an address in the middle goes", func() {
		w.Decide(func(d *fsm.Draft) {
			x, _ := fsm.Interfaces.Read(d, guests[2].Interface())
			x.Six = nil
			fsm.Interfaces.Save(d, x.ID, x)
		})
	})
	step("it comes back", func() { w.Assign(guests[2]) })
	step("a guest goes", func() { w.Terminate(guests[0]) })
	step("a guest of another node goes", func() { w.Terminate(guests[2]) })

	table := &nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}
	fw.conn.FlushChain(&nftables.Chain{Table: table, Name: "guard"})
	must(t, fw.conn.Flush())
	guard = 0
	step("somebody else has removed rules", func() {})
}

func TestElementChangesAreTheDifference(t *testing.T) {
	t.Parallel()
	list := func(text string) (out []vpc.Element) {
		for i := 0; i < len(text); i += 2 {
			out = append(out, vpc.Element{Key: []string{text[i : i+1]}, Address: text[i+1 : i+2]})
		}
		return out
	}
	for _, c := range []struct{ have, want, gone, added string }{
		{"", "", "", ""}, {"", "a1b1", "", "a1b1"}, {"a1b1", "", "a1b1", ""}, {"a1c1", "b1c1", "a1", "b1"}, {"a1b1c1", "a1b2d1", "b1c1", "b2d1"},
	} {
		gone, added := elementChanges(list(c.have), list(c.want))
		same := func(a, b []vpc.Element) bool {
			return slices.EqualFunc(a, b, func(x, y vpc.Element) bool { return x.Key[0] == y.Key[0] && x.Address == y.Address })
		}
		if !same(gone, list(c.gone)) || !same(added, list(c.added)) {
			t.Errorf("%s to %s: gone %v, added %v", c.have, c.want, gone, added)
		}
	}
}
