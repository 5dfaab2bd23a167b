// Package hostfw predicts what the firewall rules of other programs on a host do with a packet, and which commands
// would let it pass. It reads nftables, which includes iptables-nft, and iptables-legacy from the kernel, in the
// calling thread's network namespace. It never changes a rule or sends a packet.
package hostfw

import (
	"fmt"
	"slices"
)

// Block is a chain on the input or forward hook that drops a packet.
type Block struct {
	Tool   string // the command that edits it: nft, iptables-nft, ip6tables-legacy and so on
	Family string // ip, ip6 or inet
	Table  string
	Chain  string
	Owner  string // the program that manages the table, if known
	Zone   string // of firewalld
	// Uncertain says that the outcome depends on conditions that are not evaluated, such as marks or MAC addresses.
	Uncertain bool
}

// Owners of tables.
const (
	docker    = "Docker"
	firewalld = "firewalld"
	ufw       = "ufw"
)

// String describes the block: "iptables-nft chain FORWARD of table ip filter (Docker) drops".
func (b Block) String() string {
	text := fmt.Sprintf("%s chain %s of table %s %s", b.Tool, b.Chain, b.Family, b.Table)
	if b.Owner != "" {
		text += " (" + b.Owner + ")"
	}
	if b.Uncertain {
		return text + " may drop"
	}
	return text + " drops"
}

// Check returns the chains that drop any of the packets. A packet must pass every chain on its hook, so no rule in
// Hive's own tables can override them. It needs CAP_NET_ADMIN and CAP_NET_RAW.
func Check(packets ...Packet) (out []Block, err error) {
	nft, err := openNFT()
	if err != nil {
		return nil, fmt.Errorf("read nftables: %w", err)
	}
	defer nft.conn.Close()
	for _, p := range packets {
		current, err := nft.check(p)
		if err != nil {
			return nil, fmt.Errorf("read nftables: %w", err)
		}
		legacy, err := checkLegacy(p)
		if err != nil {
			return nil, fmt.Errorf("read iptables-legacy: %w", err)
		}
		for _, b := range append(current, legacy...) {
			i := slices.IndexFunc(out, func(known Block) bool { known.Uncertain = b.Uncertain; return known == b })
			if i < 0 {
				out = append(out, b)
			} else if !b.Uncertain {
				out[i] = b
			}
		}
	}
	return out, nil
}

// ownerOf recognizes a program by the names in a table. ufw comes before Docker because its rules persist.
func ownerOf(table string, chains []string) string {
	switch {
	case table == firewalld || slices.Contains(chains, "INPUT_ZONES"):
		return firewalld
	case slices.Contains(chains, "ufw-user-input") || slices.Contains(chains, "ufw6-user-input"):
		return ufw
	case slices.Contains(chains, "DOCKER-USER"):
		return docker
	}
	return ""
}

// truth is the value of a condition. The minimum of two is their conjunction.
type truth int

const (
	no truth = iota
	maybe
	yes
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

func (t truth) invertedIf(invert bool) truth {
	if invert {
		return yes - t
	}
	return t
}

// outcomes is the set of things that a rule or chain can do with a packet.
type outcomes uint8

const (
	accepts outcomes = 1 << iota
	drops
	returns
	continues // with the next rule
)

// when returns the outcomes of a rule with this verdict and a condition that is not known to be false.
func (o outcomes) when(matches truth) outcomes {
	if matches == maybe {
		return o | continues
	}
	return o
}

// replace substitutes what follows for one outcome.
func (o outcomes) replace(old, with outcomes) outcomes {
	if o&old == 0 {
		return o
	}
	return o&^old | with
}
