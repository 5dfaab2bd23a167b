package hostfw

import (
	"bytes"
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// registers holds the known 4-byte words of a rule's registers, by position.
type registers map[uint32][4]byte

// position returns the first word of a register. The 16-byte registers overlay the 4-byte ones.
func position(register uint32) uint32 {
	if register < unix.NFT_REG32_00 {
		return 4 * register
	}
	return register - unix.NFT_REG32_00 + 4
}

// store sets a register. Nil makes it unknown.
func (r registers) store(register uint32, value []byte) {
	at := position(register)
	for delete(r, at); len(value) > 0; at++ {
		var word [4]byte
		value = value[copy(word[:], value):]
		r[at] = word
	}
}

// load returns the start of a register, or nil if it is unknown.
func (r registers) load(register uint32, length int) (out []byte) {
	for at := position(register); len(out) < length; at++ {
		word, known := r[at]
		if !known {
			return nil
		}
		out = append(out, word[:]...)
	}
	return out[:length]
}

// nftRule evaluates the expressions of one rule.
type nftRule struct {
	nftTable
	registers
}

func (t nftTable) rule(expressions []byte) outcomes {
	r, matches := nftRule{t, registers{}}, yes
	for _, item := range t.list(expressions) {
		e := t.parse(item.Data)
		holds, verdict := r.step(e.text(unix.NFTA_EXPR_NAME), t.parse(e[unix.NFTA_EXPR_DATA]))
		if matches = min(matches, holds); matches == no {
			break
		}
		if verdict != continues {
			return verdict.when(matches)
		}
	}
	return continues
}

func (r nftRule) step(name string, a attributes) (truth, outcomes) {
	switch name {
	case "counter", "log", "flow_offload", "notrack":
	case "meta":
		r.store(a.number(unix.NFTA_META_DREG), r.packet.meta(a.number(unix.NFTA_META_KEY)))
	case "ct":
		r.store(a.number(unix.NFTA_CT_DREG), r.packet.conntrack(a.number(unix.NFTA_CT_KEY)))
	case "payload":
		r.store(a.number(unix.NFTA_PAYLOAD_DREG), r.packet.payload(a))
	case "bitwise":
		r.store(a.number(unix.NFTA_BITWISE_DREG), r.bitwise(a))
	case "immediate":
		if a.number(unix.NFTA_IMMEDIATE_DREG) == unix.NFT_REG_VERDICT {
			return yes, r.verdict(a[unix.NFTA_IMMEDIATE_DATA])
		}
		r.store(a.number(unix.NFTA_IMMEDIATE_DREG), r.value(a[unix.NFTA_IMMEDIATE_DATA]))
	case "cmp":
		return r.compare(a.number(unix.NFTA_CMP_SREG), a.number(unix.NFTA_CMP_OP), a[unix.NFTA_CMP_DATA]), continues
	case "range":
		from := r.compare(a.number(unix.NFTA_RANGE_SREG), unix.NFT_CMP_GTE, a[unix.NFTA_RANGE_FROM_DATA])
		to := r.compare(a.number(unix.NFTA_RANGE_SREG), unix.NFT_CMP_LTE, a[unix.NFTA_RANGE_TO_DATA])
		return min(from, to).invertedIf(a.number(unix.NFTA_RANGE_OP) == unix.NFT_RANGE_NEQ), continues
	case "lookup":
		return r.lookup(a)
	case "limit": // one packet is within any rate
		return yes.invertedIf(a.number(unix.NFTA_LIMIT_FLAGS)&unix.NFT_LIMIT_F_INV != 0), continues
	case "match":
		revision := a.number(unix.NFTA_MATCH_REV)
		return r.packet.xtMatch(a.text(unix.NFTA_MATCH_NAME), revision, a[unix.NFTA_MATCH_INFO]), continues
	case "target":
		return yes, xtTarget(a.text(unix.NFTA_TARGET_NAME))
	case "reject":
		return yes, drops
	case "queue", "synproxy":
		return yes, accepts | drops
	default:
		clear(r.registers)
		return maybe, continues
	}
	return yes, continues
}

func (r nftRule) value(data []byte) []byte { return r.parse(data)[unix.NFTA_DATA_VALUE] }

func (r nftRule) compare(register, op uint32, data []byte) truth {
	want := r.value(data)
	have := r.load(register, len(want))
	if have == nil {
		return maybe
	}
	order := bytes.Compare(have, want)
	return truthOf(map[uint32]bool{
		unix.NFT_CMP_EQ: order == 0, unix.NFT_CMP_NEQ: order != 0, unix.NFT_CMP_LT: order < 0,
		unix.NFT_CMP_LTE: order <= 0, unix.NFT_CMP_GT: order > 0, unix.NFT_CMP_GTE: order >= 0,
	}[op])
}

// bitwise returns nil for shifts, which have no mask.
func (r nftRule) bitwise(a attributes) []byte {
	mask, xor := r.value(a[unix.NFTA_BITWISE_MASK]), r.value(a[unix.NFTA_BITWISE_XOR])
	out := r.load(a.number(unix.NFTA_BITWISE_SREG), min(len(mask), len(xor)))
	for i := range out {
		out[i] = out[i]&mask[i] ^ xor[i]
	}
	return out
}

func (r nftRule) lookup(a attributes) (truth, outcomes) {
	set, result := a.text(unix.NFTA_LOOKUP_SET), a.number(unix.NFTA_LOOKUP_DREG)
	isVerdictMap := a[unix.NFTA_LOOKUP_DREG] != nil && result == unix.NFT_REG_VERDICT
	key := r.load(a.number(unix.NFTA_LOOKUP_SREG), int(r.keyLength(set)))
	if key == nil {
		if r.store(result, nil); isVerdictMap {
			return maybe, accepts | drops
		}
		return maybe, continues
	}
	element := r.element(set, key)
	if element != nil && isVerdictMap {
		return yes, r.verdict(element[unix.NFTA_SET_ELEM_DATA])
	}
	r.store(result, r.value(element[unix.NFTA_SET_ELEM_DATA]))
	return truthOf(element != nil).invertedIf(a.number(unix.NFTA_LOOKUP_FLAGS)&unix.NFT_LOOKUP_F_INV != 0), continues
}

func word(n uint32) []byte { return binary.NativeEndian.AppendUint32(nil, n) }

func (p Packet) meta(key uint32) []byte {
	switch key {
	case unix.NFT_META_IIFNAME:
		return p.In.paddedName()
	case unix.NFT_META_OIFNAME:
		return p.Out.paddedName()
	case unix.NFT_META_IIF:
		return word(uint32(p.In.Index))
	case unix.NFT_META_OIF:
		return word(uint32(p.Out.Index))
	case unix.NFT_META_NFPROTO:
		return []byte{p.family()}
	case unix.NFT_META_L4PROTO:
		return []byte{p.protocol()}
	case unix.NFT_META_PKTTYPE:
		return []byte{unix.PACKET_HOST}
	case unix.NFT_META_PROTOCOL:
		if p.is6() {
			return binary.BigEndian.AppendUint16(nil, unix.ETH_P_IPV6)
		}
		return binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP)
	}
	return nil
}

func (p Packet) conntrack(key uint32) []byte {
	const seenReply, confirmed = 1 << 1, 1 << 3
	switch key {
	case unix.NFT_CT_STATE:
		return word(p.state())
	case unix.NFT_CT_STATUS:
		return word(uint32(p.either(0, seenReply|confirmed)))
	case unix.NFT_CT_DIRECTION:
		return []byte{p.either(0, 1)}
	}
	return nil
}

func (p Packet) payload(a attributes) []byte {
	var header []byte
	switch a.number(unix.NFTA_PAYLOAD_BASE) {
	case unix.NFT_PAYLOAD_NETWORK_HEADER:
		header = p.networkHeader()
	case unix.NFT_PAYLOAD_TRANSPORT_HEADER:
		header = p.transportHeader()
	}
	offset, length := int(a.number(unix.NFTA_PAYLOAD_OFFSET)), int(a.number(unix.NFTA_PAYLOAD_LEN))
	if offset+length > len(header) {
		return nil
	}
	return header[offset : offset+length]
}
