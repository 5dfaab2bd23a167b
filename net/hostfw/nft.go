package hostfw

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// nft reads the rule set (linux/netfilter/nf_tables.h). It does not use github.com/google/nftables, which omits
// expressions that it does not know, so that a rule would seem to have fewer conditions.
type nft struct {
	conn *netlink.Conn
	err  error // the first failure, after which results mean nothing
}

func openNFT() (*nft, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	return &nft{conn: conn}, err
}

// attributes are those of a netlink message, by type.
type attributes map[uint16][]byte

func (a attributes) text(kind uint16) string { return unix.ByteSliceToString(a[kind]) }

func (a attributes) number(kind uint16) uint32 {
	if len(a[kind]) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(a[kind])
}

func (n *nft) list(raw []byte) []netlink.Attribute {
	list, err := netlink.UnmarshalAttributes(raw)
	n.err = cmp.Or(n.err, err)
	return list
}

func (n *nft) parse(raw []byte) attributes {
	out := attributes{}
	for _, a := range n.list(raw) {
		out[a.Type&^(netlink.Nested|netlink.NetByteOrder)] = a.Data
	}
	return out
}

// get returns the objects that a request selects.
func (n *nft) get(kind uint16, family byte, filter func(*netlink.AttributeEncoder)) (out []attributes) {
	e := netlink.NewAttributeEncoder()
	filter(e)
	body, err := e.Encode()
	if n.err = cmp.Or(n.err, err); n.err != nil {
		return nil
	}
	header := netlink.Header{Type: netlink.HeaderType(unix.NFNL_SUBSYS_NFTABLES<<8 | kind), Flags: netlink.Request}
	if kind != unix.NFT_MSG_GETSETELEM {
		header.Flags |= netlink.Dump
	}
	replies, err := n.conn.Execute(netlink.Message{Header: header, Data: append([]byte{family, 0, 0, 0}, body...)})
	if !errors.Is(err, unix.ENOENT) {
		n.err = err
	}
	for _, m := range replies {
		if len(m.Data) > 4 {
			out = append(out, n.parse(m.Data[4:]))
		}
	}
	return out
}

var familyNames = map[byte]string{unix.NFPROTO_IPV4: "ip", unix.NFPROTO_IPV6: "ip6", unix.NFPROTO_INET: "inet"}

func (n *nft) check(p Packet) (out []Block, err error) {
	all := func(*netlink.AttributeEncoder) {}
	for _, family := range []byte{p.family(), unix.NFPROTO_INET} {
		chains := map[string][]attributes{}
		for _, c := range n.get(unix.NFT_MSG_GETCHAIN, family, all) {
			table := c.text(unix.NFTA_CHAIN_TABLE)
			chains[table] = append(chains[table], c)
		}
		for _, a := range n.get(unix.NFT_MSG_GETTABLE, family, all) {
			name := a.text(unix.NFTA_TABLE_NAME)
			if !strings.HasPrefix(name, "hive-") && a.number(unix.NFTA_TABLE_FLAGS)&unix.NFT_TABLE_F_DORMANT == 0 {
				t := nftTable{nft: n, family: family, name: name, packet: p, done: map[string]outcomes{}}
				out = append(out, t.blocks(chains[name])...)
			}
		}
	}
	return out, n.err
}

// nftTable evaluates one table for one packet.
type nftTable struct {
	*nft
	family byte
	name   string
	packet Packet
	done   map[string]outcomes // by chain
}

func (t nftTable) blocks(chains []attributes) (out []Block) {
	var names []string
	for _, c := range chains {
		names = append(names, c.text(unix.NFTA_CHAIN_NAME))
	}
	for i, c := range chains {
		hook := t.parse(c[unix.NFTA_CHAIN_HOOK]).number(unix.NFTA_HOOK_HOOKNUM)
		if hook != t.packet.hook() || c.text(unix.NFTA_CHAIN_TYPE) != "filter" {
			continue
		}
		o := t.chain(names[i]).replace(returns, standardVerdict(int32(c.number(unix.NFTA_CHAIN_POLICY))))
		if o&drops == 0 {
			continue
		}
		b := Block{
			Tool: "nft", Family: familyNames[t.family], Table: t.name, Chain: names[i],
			Owner: ownerOf(t.name, names), Zone: t.zone(names), Uncertain: o != drops,
		}
		if t.family != unix.NFPROTO_INET && b.Chain == builtinChains[hook] && isIPTablesTable(t.name) {
			b.Tool = t.packet.iptables() + "-nft"
		}
		out = append(out, b)
	}
	return out
}

// zone returns the firewalld zone that has dropped the packet, or "".
func (t nftTable) zone(chains []string) string {
	for _, c := range chains {
		zone, ok := strings.CutPrefix(c, "filter_IN_")
		if !ok {
			zone, ok = strings.CutPrefix(c, "filter_FWD_")
		}
		if ok && t.done[c]&drops != 0 && slices.Contains(chains, c+"_allow") && !strings.HasPrefix(zone, "policy_") {
			return zone
		}
	}
	return ""
}

func (t nftTable) chain(name string) outcomes {
	if o, ok := t.done[name]; ok {
		return o
	}
	t.done[name] = returns // a concurrent reload could make the chains look like a loop
	o := continues
	for _, r := range t.get(unix.NFT_MSG_GETRULE, t.family, func(e *netlink.AttributeEncoder) {
		e.String(unix.NFTA_RULE_TABLE, t.name)
		e.String(unix.NFTA_RULE_CHAIN, name)
	}) {
		if o&continues != 0 {
			o = o.replace(continues, t.rule(r[unix.NFTA_RULE_EXPRESSIONS]))
		}
	}
	t.done[name] = o.replace(continues, returns)
	return t.done[name]
}

// verdict evaluates an NFTA_DATA_VERDICT within data.
func (t nftTable) verdict(data []byte) outcomes {
	v := t.parse(t.parse(data)[unix.NFTA_DATA_VERDICT])
	switch code := int32(v.number(unix.NFTA_VERDICT_CODE)); code {
	case unix.NFT_JUMP:
		return t.chain(v.text(unix.NFTA_VERDICT_CHAIN)).replace(returns, continues)
	case unix.NFT_GOTO:
		return t.chain(v.text(unix.NFTA_VERDICT_CHAIN))
	case unix.NFT_RETURN:
		return returns
	case unix.NFT_CONTINUE, unix.NFT_BREAK:
		return continues
	default:
		return standardVerdict(code)
	}
}

// standardVerdict translates NF_DROP, NF_ACCEPT and NF_QUEUE (linux/netfilter.h).
func standardVerdict(code int32) outcomes {
	switch code {
	case 0:
		return drops
	case 1:
		return accepts
	}
	return accepts | drops
}

func (t nftTable) keyLength(set string) uint32 {
	inTable := func(e *netlink.AttributeEncoder) { e.String(unix.NFTA_SET_TABLE, t.name) }
	for _, s := range t.get(unix.NFT_MSG_GETSET, t.family, inTable) {
		if s.text(unix.NFTA_SET_NAME) == set {
			return s.number(unix.NFTA_SET_KEY_LEN)
		}
	}
	return 0
}

// setElementCatchAll is NFT_SET_ELEM_CATCHALL, the flag of the element "*".
const setElementCatchAll = 2

// element returns the element of a set that matches a key, or nil. The kernel looks it up, which covers intervals
// and takes no memory for a long blocklist.
func (t nftTable) element(set string, key []byte) attributes {
	found := t.findElement(set, func(e *netlink.AttributeEncoder) error {
		e.Nested(unix.NFTA_SET_ELEM_KEY, func(e *netlink.AttributeEncoder) error {
			e.Bytes(unix.NFTA_DATA_VALUE, key)
			return nil
		})
		return nil
	})
	if found != nil || t.err != nil {
		return found
	}
	found = t.findElement(set, func(e *netlink.AttributeEncoder) error {
		e.Bytes(unix.NFTA_SET_ELEM_FLAGS, binary.BigEndian.AppendUint32(nil, setElementCatchAll))
		return nil
	})
	if errors.Is(t.err, unix.EINVAL) { // before Linux 5.13 there are no such elements
		t.nft.err = nil
	}
	return found
}

func (t nftTable) findElement(set string, element func(*netlink.AttributeEncoder) error) attributes {
	found := t.get(unix.NFT_MSG_GETSETELEM, t.family, func(e *netlink.AttributeEncoder) {
		e.String(unix.NFTA_SET_ELEM_LIST_TABLE, t.name)
		e.String(unix.NFTA_SET_ELEM_LIST_SET, set)
		e.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(e *netlink.AttributeEncoder) error {
			e.Nested(unix.NFTA_LIST_ELEM, element)
			return nil
		})
	})
	if len(found) == 0 {
		return nil
	}
	return t.parse(t.parse(found[0][unix.NFTA_SET_ELEM_LIST_ELEMENTS])[unix.NFTA_LIST_ELEM])
}
