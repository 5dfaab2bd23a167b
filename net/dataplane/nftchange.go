package dataplane

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// The kernel counts the changes of a namespace's rules. As long as the count is as expected, the tables are those that were sent last,
// and the firewall sends only what differs from them. So the cost of a change does not depend on the size of the VPC.

// generation returns the kernel's count.
func (f *firewall) generation() (uint32, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: f.ns})
	if err != nil {
		return 0, fmt.Errorf("netlink: %w", err)
	}
	defer conn.Close()
	answers, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
		Data:   []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, 0},
	})
	if err != nil {
		return 0, fmt.Errorf("generation of the nft rules: %w", err)
	}
	for _, m := range answers {
		attributes, err := netlink.NewAttributeDecoder(m.Data[4:])
		if err != nil {
			return 0, fmt.Errorf("generation of the nft rules: %w", err)
		}
		attributes.ByteOrder = binary.BigEndian
		for attributes.Next() {
			if attributes.Type() == unix.NFTA_GEN_ID {
				return attributes.Uint32(), nil
			}
		}
	}
	return 0, fmt.Errorf("the kernel did not report the nft ruleset generation")
}

// change sends the differences between two rulesets in one transaction. It returns false, and sends nothing, if the kernel cannot change
// the one into the other.
func (f *firewall) change(have, want vpc.Ruleset) (bool, error) {
	old := map[string]vpc.Chain{}
	for _, c := range have.Chains {
		old[c.Name] = c
	}
	if !changeable(have, want, old) {
		return false, nil
	}
	table := &nftables.Table{Name: f.table, Family: families[want.Family]}
	sets := map[string]*nftables.Set{}
	for i, s := range want.Sets {
		set, err := describeSet(table, s, uint32(i+1))
		if err != nil {
			return false, err
		}
		if sets[s.Name] = set; setOf(have, s.Name) == nil {
			if err := f.conn.AddSet(set, nil); err != nil {
				return false, fmt.Errorf("set %s: %w", s.Name, err)
			}
		}
	}
	var changed []vpc.Chain
	for _, c := range want.Chains {
		before, exists := old[c.Name]
		if delete(old, c.Name); exists && reflect.DeepEqual(before, c) {
			continue
		}
		if changed = append(changed, c); exists {
			f.conn.FlushChain(chainOf(table, c))
		} else {
			f.conn.AddChain(chainOf(table, c))
		}
	}
	if err := f.changeElements(have, want, sets); err != nil {
		return false, err
	}
	for _, c := range changed {
		if err := f.addRules(table, c, sets); err != nil {
			return false, err
		}
	}
	f.drop(table, have, want, old)
	return true, f.conn.Flush()
}

// changeable tells whether sets and chains that both rulesets have are declared alike.
func changeable(have, want vpc.Ruleset, chains map[string]vpc.Chain) bool {
	for _, s := range want.Sets {
		if h := setOf(have, s.Name); h != nil && (!slices.Equal(h.Key, s.Key) || h.Verdicts != s.Verdicts || h.Addresses != s.Addresses || h.Targets != s.Targets) {
			return false
		}
	}
	for _, c := range want.Chains {
		h, exists := chains[c.Name]
		if exists && (h.Hook != c.Hook || h.Priority != c.Priority || h.Drop != c.Drop || h.NAT != c.NAT) {
			return false
		}
	}
	return true
}

// setOf returns the set of a name. The sets are ordered by name.
func setOf(r vpc.Ruleset, name string) *vpc.Set {
	i, found := slices.BinarySearchFunc(r.Sets, name, func(s vpc.Set, name string) int { return cmp.Compare(s.Name, name) })
	if !found {
		return nil
	}
	return &r.Sets[i]
}

// changeElements removes elements before it adds others, because a key can get another value.
func (f *firewall) changeElements(have, want vpc.Ruleset, sets map[string]*nftables.Set) error {
	for _, s := range want.Sets {
		var before []vpc.Element
		if h := setOf(have, s.Name); h != nil {
			before = h.Elements
		}
		gone, added := s, s
		gone.Elements, added.Elements = elementChanges(before, s.Elements)
		if len(gone.Elements) > 0 {
			gone.Verdicts, gone.Addresses, gone.Targets = false, false, false // the key is enough to find it
			elements, err := elementsOf(gone)
			if err != nil {
				return err
			}
			for part := range slices.Chunk(elements, elementsPerMessage) {
				if err := f.conn.SetDeleteElements(sets[s.Name], part); err != nil {
					return fmt.Errorf("set %s: %w", s.Name, err)
				}
			}
		}
		if err := f.fill(sets[s.Name], added); err != nil {
			return err
		}
	}
	return nil
}

// elementChanges compares two lists of elements that are ordered by key.
func elementChanges(have, want []vpc.Element) (gone, added []vpc.Element) {
	for len(have) > 0 && len(want) > 0 {
		switch c := slices.Compare(have[0].Key, want[0].Key); {
		case c < 0:
			gone, have = append(gone, have[0]), have[1:]
		case c > 0:
			added, want = append(added, want[0]), want[1:]
		default:
			if have[0].Verdict != want[0].Verdict || have[0].Address != want[0].Address {
				gone, added = append(gone, have[0]), append(added, want[0])
			}
			have, want = have[1:], want[1:]
		}
	}
	return append(gone, have...), append(added, want...)
}

// drop removes chains and sets that are no longer wanted. All chains lose their rules first, because they can refer to each other.
func (f *firewall) drop(table *nftables.Table, have, want vpc.Ruleset, chains map[string]vpc.Chain) {
	for _, s := range have.Sets {
		if setOf(want, s.Name) == nil && s.Verdicts {
			f.conn.FlushSet(&nftables.Set{Table: table, Name: s.Name}) // its elements refer to chains
		}
	}
	for _, c := range chains {
		f.conn.FlushChain(chainOf(table, c))
	}
	for _, c := range chains {
		f.conn.DelChain(chainOf(table, c))
	}
	for _, s := range have.Sets {
		if setOf(want, s.Name) == nil {
			f.conn.DelSet(&nftables.Set{Table: table, Name: s.Name})
		}
	}
}
