package dataplane

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

const (
	tableName = "hive" // inside the namespaces of VPCs
	// elementsPerMessage keeps a message with set elements below 64 KiB, the limit of its attribute.
	elementsPerMessage = 500
	// socketBuffer is in bytes. A table is sent as one transaction, and the kernel answers each of its messages before the first answer
	// is read.
	socketBuffer = 8 << 20
)

// firewall manages the tables of one namespace. The comment of every rule contains the digest of its chain and the rule's position. So
// changes by others are found without comparing expressions.
type firewall struct {
	ns    int // descriptor of the namespace
	conn  *nftables.Conn
	table string // its name in each family

	sent map[string]vpc.Ruleset // by family, what the kernel has as long as its generation is seen; nil when unknown
	seen uint32
}

func bigBuffers(c *netlink.Conn) error {
	return errors.Join(c.SetWriteBuffer(socketBuffer), c.SetReadBuffer(socketBuffer))
}

func openFirewall(ns netns.NsHandle, table string) (*firewall, error) {
	f := &firewall{ns: int(ns), table: table}
	return f, f.connect()
}

func (f *firewall) connect() (err error) {
	f.conn, err = nftables.New(nftables.WithNetNSFd(f.ns), nftables.WithSockOptions(bigBuffers))
	return err
}

// apply updates the tables that differ.
func (f *firewall) apply(want []vpc.Ruleset) error {
	now, err := f.generation()
	if err != nil {
		return err
	}
	sent := f.sent
	if f.sent = nil; now != f.seen {
		sent = nil
	}
	done := map[string]vpc.Ruleset{}
	for _, r := range want {
		have, known := sent[r.Family]
		changed, err := f.update(r, have, known)
		if err != nil {
			err = fmt.Errorf("nft table %s %s: %w", r.Family, f.table, err)
			return errors.Join(err, f.connect()) // a new connection has no unsent messages
		}
		if done[r.Family] = r; changed {
			now++
		}
	}
	if f.seen, err = f.generation(); err == nil && f.seen == now { // nobody else has changed the rules meanwhile
		f.sent = done
	}
	return err
}

// update brings one table up to date and tells whether it sent anything. have is what the kernel has, if that is known.
func (f *firewall) update(want, have vpc.Ruleset, known bool) (changed bool, err error) {
	if known {
		if reflect.DeepEqual(have, want) {
			return false, nil
		}
		if changed, err = f.change(have, want); changed || err != nil {
			return changed, err
		}
	} else if same, err := f.matches(want); same || err != nil {
		return false, err
	}
	return true, f.replace(want)
}

// replace replaces a table in one transaction, so that every packet sees either the old or the new table.
func (f *firewall) replace(want vpc.Ruleset) (err error) {
	table := &nftables.Table{Name: f.table, Family: families[want.Family]}
	f.conn.AddTable(table) // the following deletion needs an existing table
	f.conn.DelTable(table)
	f.conn.AddTable(table)
	sets := map[string]*nftables.Set{}
	for i, s := range want.Sets {
		if sets[s.Name], err = f.addSet(table, s, uint32(i+1)); err != nil {
			return err
		}
	}
	for _, c := range want.Chains {
		f.conn.AddChain(chainOf(table, c))
	}
	for _, s := range want.Sets {
		if err := f.fill(sets[s.Name], s); err != nil {
			return err
		}
	}
	for _, c := range want.Chains {
		if err := f.addRules(table, c, sets); err != nil {
			return err
		}
	}
	return f.conn.Flush()
}

func (f *firewall) addRules(table *nftables.Table, c vpc.Chain, sets map[string]*nftables.Set) error {
	digest := digestOf(c)
	for i, r := range c.Rules {
		exprs, err := compile(r, sets)
		if err != nil {
			return fmt.Errorf("chain %s: rule %d: %w", c.Name, i, err)
		}
		f.conn.AddRule(&nftables.Rule{Table: table, Chain: chainOf(table, c), Exprs: exprs, UserData: mark(digest, i)})
	}
	return nil
}

func digestOf(c vpc.Chain) string {
	sum := sha256.Sum256([]byte(c.String()))
	return fmt.Sprintf("%x", sum[:8])
}

func mark(digest string, place int) []byte {
	return userdata.AppendString(nil, userdata.TypeComment, digest+" "+strconv.Itoa(place))
}

func (f *firewall) addSet(table *nftables.Table, s vpc.Set, id uint32) (*nftables.Set, error) {
	set, err := describeSet(table, s, id)
	if err == nil {
		err = f.conn.AddSet(set, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("set %s: %w", s.Name, err)
	}
	return set, nil
}

// describeSet returns the declaration of a set. The id finds it within a transaction.
func describeSet(table *nftables.Table, s vpc.Set, id uint32) (*nftables.Set, error) {
	var types []nftables.SetDatatype
	for _, k := range s.Key {
		types = append(types, fields[k].set)
	}
	set := &nftables.Set{Table: table, Name: s.Name, ID: id, KeyType: types[0], IsMap: s.Maps(), Interval: s.Ranges, DataType: valueType(s)}
	set.KeyByteOrder = binaryutil.BigEndian // only for display by `nft list`, like the other one
	if types[0] == nftables.TypeIFName || types[0] == nftables.TypeMark {
		set.KeyByteOrder = binaryutil.NativeEndian
	}
	if len(types) > 1 {
		kind, err := nftables.ConcatSetType(types...)
		if err != nil {
			return nil, err
		}
		set.KeyType, set.Concatenation = kind, true
	}
	if s.Counters {
		set.Dynamic, set.Counter, set.HasTimeout, set.Timeout, set.Size = true, true, true, flowLife, maxFlows
	}
	if s.Connections {
		set.Dynamic = true // the kernel removes an element with its last connection
	}
	if s.Rates {
		set.Dynamic, set.HasTimeout, set.Timeout, set.Size = true, true, time.Minute, maxFlows
	}
	return set, nil
}

// mapsTo returns a field with the version of IP that the addresses in a map with this key have.
func mapsTo(key vpc.Field) vpc.Field {
	if key == vpc.SixSource || key == vpc.SixDestination {
		return vpc.SixDestination
	}
	return vpc.Destination
}

// valueType returns the type of what a map leads to.
func valueType(s vpc.Set) (none nftables.SetDatatype) {
	switch {
	case s.Verdicts:
		return nftables.TypeVerdict
	case s.Addresses:
		return fields[mapsTo(s.Key[0])].set
	case s.Targets:
		return nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)
	}
	return none
}

// targetBytes returns an address and a port as a map has them.
func targetBytes(s string) ([]byte, error) {
	to, err := netip.ParseAddrPort(s)
	if err == nil && !to.Addr().Is4() {
		err = fmt.Errorf("not IPv4")
	}
	return append(to.Addr().AsSlice(), pad(binary.BigEndian.AppendUint16(nil, to.Port()))...), err
}

func (f *firewall) fill(set *nftables.Set, s vpc.Set) error {
	elements, err := elementsOf(s)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(elements, elementsPerMessage) {
		if err := f.conn.SetAddElements(set, part); err != nil {
			return fmt.Errorf("set %s: %w", s.Name, err)
		}
	}
	return nil
}

func elementsOf(s vpc.Set) ([]nftables.SetElement, error) {
	if s.Ranges {
		return rangeElements(s)
	}
	var out []nftables.SetElement
	for _, e := range s.Elements {
		var x nftables.SetElement
		for i, k := range s.Key {
			value, err := fields[k].parse(e.Key[i])
			if err != nil {
				return nil, fmt.Errorf("set %s: %q is not a valid %s: %w", s.Name, e.Key[i], k, err)
			}
			if len(s.Key) > 1 {
				value = pad(value)
			}
			x.Key = append(x.Key, value...)
		}
		if s.Verdicts {
			v, err := verdict(e.Verdict)
			if err != nil {
				return nil, fmt.Errorf("set %s: %w", s.Name, err)
			}
			x.VerdictData = v
		}
		if s.Addresses {
			value, err := fields[mapsTo(s.Key[0])].parse(e.Address)
			if err != nil {
				return nil, fmt.Errorf("set %s: %q: %w", s.Name, e.Address, err)
			}
			x.Val = value
		}
		if s.Targets {
			value, err := targetBytes(e.Address)
			if err != nil {
				return nil, fmt.Errorf("set %s: %q: %w", s.Name, e.Address, err)
			}
			x.Val = value
		}
		out = append(out, x)
	}
	return out, nil
}

// pad fills a part of a key up to whole registers.
func pad(b []byte) []byte { return append(slices.Clone(b), make([]byte, -len(b)&3)...) }

func chainOf(table *nftables.Table, c vpc.Chain) *nftables.Chain {
	out := &nftables.Chain{Table: table, Name: c.Name, Device: c.Device}
	if hook, ok := hooks[table.Family][c.Hook]; ok {
		policy := nftables.ChainPolicyAccept
		if c.Drop {
			policy = nftables.ChainPolicyDrop
		}
		out.Type, out.Hooknum = nftables.ChainTypeFilter, nftables.ChainHookRef(hook)
		if c.NAT {
			out.Type = nftables.ChainTypeNAT
		}
		out.Priority, out.Policy = nftables.ChainPriorityRef(nftables.ChainPriority(c.Priority)), &policy
	}
	return out
}

// matches tells whether the kernel's table is the desired one.
func (f *firewall) matches(want vpc.Ruleset) (bool, error) {
	tables, err := f.conn.ListTablesOfFamily(families[want.Family])
	if err != nil {
		return false, fmt.Errorf("list nft tables: %w", err)
	}
	i := slices.IndexFunc(tables, func(t *nftables.Table) bool { return t.Name == f.table })
	if i < 0 {
		return false, nil
	}
	for _, check := range []func(*nftables.Table, vpc.Ruleset) (bool, error){f.sameChains, f.sameSets} {
		if same, err := check(tables[i], want); err != nil || !same {
			return false, err
		}
	}
	return true, nil
}

func (f *firewall) sameChains(table *nftables.Table, want vpc.Ruleset) (bool, error) {
	all, err := f.conn.ListChainsOfTableFamily(table.Family)
	if err != nil {
		return false, fmt.Errorf("list nft chains: %w", err)
	}
	have := map[string]*nftables.Chain{}
	for _, c := range all {
		if c.Table.Name == f.table {
			have[c.Name] = c
		}
	}
	if len(have) != len(want.Chains) {
		return false, nil
	}
	for _, c := range want.Chains {
		h, w := have[c.Name], chainOf(table, c)
		if h == nil || w.Policy != nil && (h.Policy == nil || *h.Policy != *w.Policy) {
			return false, nil
		}
		rules, err := f.conn.GetRules(table, w)
		if err != nil {
			return false, fmt.Errorf("list rules of %s: %w", c.Name, err)
		}
		if len(rules) != len(c.Rules) {
			return false, nil
		}
		digest := digestOf(c)
		for i, r := range rules {
			if !bytes.Equal(r.UserData, mark(digest, i)) {
				return false, nil
			}
		}
	}
	return true, nil
}

func (f *firewall) sameSets(table *nftables.Table, want vpc.Ruleset) (bool, error) {
	for _, s := range want.Sets {
		if s.Counters || s.Rates || s.Connections {
			continue
		}
		set := &nftables.Set{Table: table, Name: s.Name, IsMap: s.Maps(), Interval: s.Ranges, KeyType: fields[s.Key[0]].set, DataType: valueType(s)}
		have, err := f.conn.GetSetElements(set)
		if err != nil {
			return false, fmt.Errorf("list set %s: %w", s.Name, err)
		}
		elements, err := elementsOf(s)
		if err != nil {
			return false, err
		}
		missing := map[string]bool{}
		for _, e := range elements {
			missing[elementText(e, s.Verdicts)] = true
		}
		for _, e := range have {
			if !missing[elementText(e, s.Verdicts)] {
				return false, nil
			}
			delete(missing, elementText(e, s.Verdicts))
		}
		if len(missing) > 0 {
			return false, nil
		}
	}
	return true, nil
}

// elementText returns an element's key, followed by its value in a map.
func elementText(e nftables.SetElement, verdicts bool) string {
	text := string(e.Key)
	if e.IntervalEnd {
		text += " end"
	}
	if !verdicts {
		return text + string(e.Val)
	}
	if e.VerdictData == nil && len(e.Val) > 0 { // the library does not parse verdicts of elements
		e.VerdictData = verdictOf(e.Val)
	}
	if e.VerdictData != nil {
		text += fmt.Sprintf(" %d %s", e.VerdictData.Kind, e.VerdictData.Chain)
	}
	return text
}

// verdictOf parses the attributes of a verdict (linux/netfilter/nf_tables.h). Hive never writes a verdict that it
// cannot parse.
func verdictOf(raw []byte) *expr.Verdict {
	ad, err := netlink.NewAttributeDecoder(raw)
	if err != nil {
		return nil
	}
	ad.ByteOrder = binary.BigEndian
	var v expr.Verdict
	for ad.Next() {
		switch ad.Type() {
		case unix.NFTA_VERDICT_CODE:
			v.Kind = expr.VerdictKind(int32(ad.Uint32()))
		case unix.NFTA_VERDICT_CHAIN:
			v.Chain = ad.String()
		}
	}
	if ad.Err() != nil {
		return nil
	}
	return &v
}
