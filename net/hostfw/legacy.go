package hostfw

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A table of iptables-legacy is a sequence of entries (linux/netfilter_ipv4/ip_tables.h, netfilter_ipv6/ip6_tables.h):
//
//	entry:     source, destination, their masks | in, out, their masks | protocol, flags | offsets | matches | target
//	extension: size (2) | name (29) | revision (1) | arguments
//
// A jump names the offset of an entry. Each chain ends with an entry that has its policy or returns.
type legacyLayout struct {
	names          string // the file that lists the loaded tables
	domain, level  int    // of the socket options
	addressSize    int
	flagsAt        int // the inversions follow
	gotoFlag       byte
	fragmentFlag   byte
	targetOffsetAt int // the size of the entry follows
	matchesAt      int
}

var legacyLayouts = map[byte]legacyLayout{
	unix.NFPROTO_IPV4: {
		names: "ip_tables_names", domain: unix.AF_INET, level: unix.SOL_IP,
		addressSize: 4, flagsAt: 82, gotoFlag: 2, fragmentFlag: 1, targetOffsetAt: 88, matchesAt: 112,
	},
	unix.NFPROTO_IPV6: {
		names: "ip6_tables_names", domain: unix.AF_INET6, level: unix.SOL_IPV6,
		addressSize: 16, flagsAt: 131, gotoFlag: 4, targetOffsetAt: 140, matchesAt: 168,
	},
}

const extensionHeader = 32

func checkLegacy(p Packet) (out []Block, err error) {
	layout := legacyLayouts[p.family()]
	names, err := os.ReadFile("/proc/thread-self/net/" + layout.names) // asking for another table would create it
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for name := range strings.FieldsSeq(string(names)) {
		if !isIPTablesTable(name) {
			continue
		}
		t := legacyTable{legacyLayout: layout, packet: p, done: map[int]outcomes{}}
		first, policy, err := t.read(name)
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", name, err)
		}
		if o := t.chain(first).replace(returns, t.chain(policy)); o&drops != 0 {
			out = append(out, Block{
				Tool: p.iptables() + "-legacy", Family: familyNames[p.family()], Table: name, Chain: builtinChains[p.hook()],
				Owner: ownerOf(name, t.chainNames()), Uncertain: o != drops,
			})
		}
	}
	return out, nil
}

// legacyTable evaluates one table for one packet.
type legacyTable struct {
	legacyLayout
	packet  Packet
	entries structure
	done    map[int]outcomes // by the offset of a chain
}

// read loads the entries, and returns the offsets of the first rule and of the policy for the packet's hook.
func (t *legacyTable) read(name string) (first, policy int, err error) {
	const (
		getInfo, infoSize, hooksAt, policiesAt, sizeAt = 64, 84, 36, 56, 80 // struct ipt_getinfo
		getEntries, requestSizeAt, entriesAt           = 65, 32, 40         // struct ipt_get_entries
	)
	fd, err := unix.Socket(t.domain, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return 0, 0, err
	}
	defer unix.Close(fd)
	info := make(structure, infoSize)
	copy(info, name)
	if err := getsockopt(fd, t.level, getInfo, info); err != nil {
		return 0, 0, err
	}
	request := make(structure, entriesAt+info.u32(sizeAt))
	copy(request, name)
	binary.NativeEndian.PutUint32(request[requestSizeAt:], info.u32(sizeAt))
	t.entries = request[entriesAt:]
	hook := 4 * int(t.packet.hook())
	return int(info.u32(hooksAt + hook)), int(info.u32(policiesAt + hook)), getsockopt(fd, t.level, getEntries, request)
}

// getsockopt passes a buffer in both directions, which no function of package unix does.
func getsockopt(fd, level, option int, buf []byte) error {
	size := uint32(len(buf))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option),
		uintptr(unsafe.Pointer(&buf[0])), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// next returns the offset of the following entry. The kernel has validated all sizes and offsets.
func (t *legacyTable) next(at int) int { return at + int(t.entries.u16(at+t.targetOffsetAt+2)) }

func (t *legacyTable) targetOf(at int) int { return at + int(t.entries.u16(at+t.targetOffsetAt)) }

func (t *legacyTable) extension(at int) (name string, revision uint32, arguments structure) {
	e := t.entries[at : at+int(t.entries.u16(at))]
	return unix.ByteSliceToString(e[2 : extensionHeader-1]), uint32(e[extensionHeader-1]), e[extensionHeader:]
}

func (t *legacyTable) chainNames() (out []string) {
	for at := 0; at < len(t.entries); at = t.next(at) {
		if target, _, name := t.extension(t.targetOf(at)); target == "ERROR" { // it heads a user's chain
			out = append(out, unix.ByteSliceToString(name))
		}
	}
	return out
}

func (t *legacyTable) chain(first int) outcomes {
	if o, ok := t.done[first]; ok {
		return o
	}
	o := continues
	for at := first; at < len(t.entries) && o&continues != 0; at = t.next(at) {
		if matches := t.matches(at); matches != no {
			o = o.replace(continues, t.verdict(at).when(matches))
		}
	}
	t.done[first] = o
	return o
}

func (t *legacyTable) verdict(at int) outcomes {
	const xtReturn = -5
	target, _, arguments := t.extension(t.targetOf(at))
	switch code := int32(arguments.u32(0)); {
	case target != "":
		return xtTarget(target)
	case code == xtReturn:
		return returns
	case code < 0:
		return standardVerdict(-code - 1)
	case int(code) == t.next(at): // a rule without a target
		return continues
	case t.entries.u8(at+t.flagsAt)&t.gotoFlag != 0:
		return t.chain(int(code))
	default:
		return t.chain(int(code)).replace(returns, continues)
	}
}

func (t *legacyTable) matches(at int) truth {
	const notIn, notOut, notSource, notDestination, notFragment, notProtocol = 0x01, 0x02, 0x08, 0x10, 0x20, 0x40
	e, p, out := t.entries[at:], t.packet, yes
	require := func(holds bool, inversion byte) {
		out = min(out, truthOf(holds).invertedIf(e[t.flagsAt+1]&inversion != 0))
	}
	equal := func(value []byte, offset int) bool { // the mask is two fields further
		for i, b := range value {
			if (b^e[offset+i])&e[offset+2*len(value)+i] != 0 {
				return false
			}
		}
		return true
	}
	linksAt := 4 * t.addressSize
	protocol := e.u16(linksAt + 4*unix.IFNAMSIZ)
	require(equal(p.Source.Addr().AsSlice(), 0), notSource)
	require(equal(p.Destination.Addr().AsSlice(), t.addressSize), notDestination)
	require(equal(p.In.paddedName(), linksAt), notIn)
	require(equal(p.Out.paddedName(), linksAt+unix.IFNAMSIZ), notOut)
	require(protocol == 0 || protocol == uint16(p.protocol()), notProtocol)
	require(e[t.flagsAt]&t.fragmentFlag == 0, notFragment)
	for m := at + t.matchesAt; m < t.targetOf(at) && out != no; m += int(t.entries.u16(m)) {
		out = min(out, p.xtMatch(t.extension(m)))
	}
	return out
}
