package hostfw

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// Both variants of iptables use the same extensions. Their arguments are the structures of linux/netfilter/xt_*.h.

var builtinChains = map[uint32]string{unix.NF_INET_LOCAL_IN: "INPUT", unix.NF_INET_FORWARD: "FORWARD"}

// isIPTablesTable reports whether iptables has such a table for filtering on the input and forward hooks.
func isIPTablesTable(name string) bool {
	return name == "filter" || name == "mangle" || name == "security"
}

// structure is a C structure in the host's byte order. It reads as zero past its end.
type structure []byte

func (s structure) bytes(at, length int) []byte {
	out := make([]byte, length)
	copy(out, s[min(at, len(s)):])
	return out
}

func (s structure) u8(at int) byte    { return s.bytes(at, 1)[0] }
func (s structure) u16(at int) uint16 { return binary.NativeEndian.Uint16(s.bytes(at, 2)) }
func (s structure) u32(at int) uint32 { return binary.NativeEndian.Uint32(s.bytes(at, 4)) }

func xtTarget(name string) outcomes {
	switch name {
	case "REJECT":
		return drops
	case "NFQUEUE", "SYNPROXY":
		return accepts | drops
	}
	return continues // the others log or modify the packet
}

func (p Packet) xtMatch(name string, revision uint32, info structure) truth {
	switch {
	case name == "comment", name == "limit":
		return yes
	case name == "rt", name == "frag": // IPv6 extension headers
		return no
	case name == "state":
		return truthOf(info.u32(0)&p.state() != 0)
	case name == "conntrack" && revision >= 2:
		return p.xtConntrack(info)
	case name == "udp": // source ports, destination ports, inversions
		return p.xtPorts(info, info.u8(8))
	case name == "tcp" && info.u8(8) == 0: // the same ports, option, flag mask, flags, inversions
		flags := truthOf(p.transportHeader()[tcpFlagsOffset]&info.u8(9) == info.u8(10))
		return min(p.xtPorts(info, info.u8(11)), flags.invertedIf(info.u8(11)&4 != 0))
	case name == "multiport" && revision == 1:
		return p.xtMultiport(info)
	case name == "icmp", name == "icmp6": // type, lowest and highest code, inversion
		const anyType = 0xff
		same := info.u8(0) == anyType || info.u8(0) == p.transportHeader()[0] && info.u8(1) == 0
		return truthOf(same).invertedIf(info.u8(3) != 0)
	case name == "addrtype" && revision == 1 && info.u16(0) == 0: // source types, destination types, flags
		return truthOf(info.u16(2)&(1<<p.destinationType()) != 0).invertedIf(info.u32(4)&2 != 0)
	}
	return maybe
}

func (p Packet) xtPorts(info structure, inversions byte) truth {
	within := func(port uint16, at int) truth { return truthOf(info.u16(at) <= port && port <= info.u16(at+2)) }
	return min(within(p.Source.Port(), 0).invertedIf(inversions&1 != 0),
		within(p.Destination.Port(), 4).invertedIf(inversions&2 != 0))
}

// xtConntrack evaluates --ctstate of an xt_conntrack_mtinfo2 or 3.
func (p Packet) xtConntrack(info structure) truth {
	const (
		optionsAt, inversionsAt, statesAt = 146, 148, 150
		byState, stateAlias               = 1 << 0, 1 << 13
	)
	out := yes
	if info.u16(optionsAt)&byState != 0 {
		out = truthOf(uint32(info.u16(statesAt))&p.state() != 0).invertedIf(info.u16(inversionsAt)&byState != 0)
	}
	if info.u16(optionsAt)&^(byState|stateAlias) != 0 {
		return min(out, maybe)
	}
	return out
}

// xtMultiport evaluates an xt_multiport_v1.
func (p Packet) xtMultiport(info structure) truth {
	const (
		countAt, portsAt, rangesAt, invertAt = 1, 2, 32, 47
		sourceOnly, destinationOnly          = 0, 1
	)
	found := false
	for i := 0; i < int(info.u8(countAt)); i++ {
		first := info.u16(portsAt + 2*i)
		if info.u8(rangesAt+i) != 0 {
			i++
		}
		has := func(port uint16) bool { return first <= port && port <= info.u16(portsAt+2*i) }
		found = found || info.u8(0) != destinationOnly && has(p.Source.Port()) ||
			info.u8(0) != sourceOnly && has(p.Destination.Port())
	}
	return truthOf(found).invertedIf(info.u8(invertAt) != 0)
}
