package gossip

import (
	"fmt"
	"net/netip"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/memberlist"
)

// Meta is what a node tells of itself, in at most 512 bytes: 1 byte version, then CBOR with integer
// keys, of which a reader passes over those that it does not know.
type Meta struct {
	Addr    string   `cbor:"1,keyasint"` // host:port of its cluster port
	Caps    []string `cbor:"2,keyasint"`
	Version string   `cbor:"3,keyasint"`
	Zone    string   `cbor:"4,keyasint"`
	Kinds   int      `cbor:"5,keyasint"`            // fsm.Vocabulary of its version
	CPUs    int      `cbor:"6,keyasint,omitempty"`  // cores
	Memory  int64    `cbor:"7,keyasint,omitempty"`  // bytes
	Disk    int64    `cbor:"8,keyasint,omitempty"`  // bytes of further shards that it takes; 0 if its disks are full
	VCPUs   int      `cbor:"9,keyasint,omitempty"`  // virtual processors that its instances may be promised
	Guests  int64    `cbor:"10,keyasint,omitempty"` // MiB of memory that its instances may be promised
	VXLAN   int      `cbor:"11,keyasint,omitempty"` // UDP port of the networks between nodes
	// Encrypts says that the node takes the packets of these networks by WireGuard.
	Encrypts bool  `cbor:"12,keyasint,omitempty"`
	Level    int   `cbor:"13,keyasint,omitempty"` // fsm.Level of its version; the first release does not say it
	Holds    int64 `cbor:"14,keyasint,omitempty"` // bytes of shards that its disks can hold in all; 0 if unknown
	// Era is when the cluster was last recovered, as far as the node knows: see fsm.Recover.
	Era int64 `cbor:"15,keyasint,omitempty"`
	// Archs are the architectures that its guests can have, with EC2's names; none means x86_64 alone, as with earlier versions.
	Archs []string `cbor:"16,keyasint,omitempty"`
	TPM   bool     `cbor:"17,keyasint,omitempty"` // its guests can have one
	// SecureBoot are the architectures for which it has firmware with Secure Boot.
	SecureBoot []string       `cbor:"18,keyasint,omitempty"`
	GPUs       map[string]int `cbor:"19,keyasint,omitempty"` // how many it has for each family of instance types
	// MTU is that of the link with the cluster address; 0 if unknown.
	MTU int `cbor:"25,keyasint,omitempty"`

	// Unleased says that the node cannot renew the lease for its instances.
	Unleased bool `cbor:"30,keyasint,omitempty"`
	// NoGuests says in a few words why the node runs no instances although it has the capability.
	NoGuests string `cbor:"31,keyasint,omitempty"`

	// Pressure is a space.Pressure: how full the file system with its metadata is. Reserve is that one's, in bytes.
	Pressure uint8 `cbor:"32,keyasint,omitempty"`
	Reserve  int64 `cbor:"33,keyasint,omitempty"`
	// OnLANs has the further addresses of its host in bridged subnets.
	OnLANs []netip.Addr `cbor:"34,keyasint,omitempty"`
	// Unready says in a few words why the node takes no instances for now.
	Unready   string `cbor:"35,keyasint,omitempty"`
	KVM       bool   `cbor:"36,keyasint,omitempty"`
	NoNesting bool   `cbor:"37,keyasint,omitempty"` // its guests cannot run hypervisors
	// CPUVendor, CPUFlags and AddressBits are those of qemu.Processor.
	CPUVendor   string `cbor:"38,keyasint,omitempty"`
	CPUFlags    uint64 `cbor:"39,keyasint,omitempty"`
	AddressBits int    `cbor:"40,keyasint,omitempty"`
}

const metaVersion = 1

func (m Meta) encode() ([]byte, error) {
	body, err := cbor.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("gossip metadata: %w", err)
	}
	if len(body)+1 > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("gossip metadata is %d bytes (maximum %d); shorten the address or the zone", len(body)+1, memberlist.MetaMaxSize)
	}
	return append([]byte{metaVersion}, body...), nil
}

// decodeMeta reads metadata of this version, and of a newer one what it can: while a cluster is upgraded the
// old nodes must still find the new.
func decodeMeta(raw []byte) (Meta, error) {
	var m Meta
	if len(raw) == 0 || raw[0] < metaVersion {
		return m, fmt.Errorf("gossip metadata of %d bytes has no version", len(raw))
	}
	if err := cbor.Unmarshal(raw[1:], &m); err != nil {
		return Meta{}, fmt.Errorf("gossip metadata of version %d: %w", raw[0], err)
	}
	return m, nil
}
