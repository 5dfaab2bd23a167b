package scheduler

import (
	"slices"

	"hive/fsm"
)

// CapEC2 is the capability of nodes that run instances.
const CapEC2 = "ec2"

// CapEBS is the capability of nodes that keep volumes' logs.
const CapEBS = "ebs"

// Node is what gossip tells of a member.
type Node struct {
	ID         fsm.NodeID
	Zone       string
	Caps       []string
	Alive      bool
	Unleased   bool           // it cannot renew its lease
	NoGuests   string         // why it runs no instances in spite of its capabilities
	Unready    string         // why it takes none for now, as a predicate
	KVM        bool           // for the first of Archs
	NoNesting  bool           // its guests cannot run hypervisors
	VCPUs      int            // allocatable
	MemoryMiB  int64          // allocatable
	Archs      []string       // of instances; empty means x86_64 only
	TPM        bool           // it can emulate one
	SecureBoot []string       // architectures for which it has such firmware
	GPUs       map[string]int // by instance family
	// VirtualZones are the zones without nodes, which every node serves. Cluster.All sets them from the state.
	VirtualZones []string
}

// Serves reports whether the node runs the instances of a zone.
func (n Node) Serves(zone string) bool {
	return n.Zone == zone || slices.Contains(n.VirtualZones, zone)
}

// Schedulable reports whether instances can start on the node.
func (n Node) Schedulable() bool {
	return n.Alive && n.NoGuests == "" && slices.Contains(n.Caps, CapEC2)
}

// Supports reports whether the node runs instances of an architecture.
func (n Node) Supports(arch string) bool {
	if len(n.Archs) == 0 {
		return arch == "x86_64"
	}
	return slices.Contains(n.Archs, arch)
}

// accelerates reports whether the node runs instances of a supported architecture under KVM.
func (n Node) accelerates(arch string) bool {
	return n.KVM && (len(n.Archs) == 0 || n.Archs[0] == arch)
}

// Healthy reports whether the node is alive and holds its lease.
func (n Node) Healthy(v *fsm.View) bool { return n.Alive && !n.Unleased && !fsm.IsAbsent(v, n.ID) }

// Lacks returns the missing feature that keeps the node from running the instance, as a predicate of the node, or "".
func (n Node) Lacks(want Request) string {
	switch {
	case want.tpm && !n.TPM:
		return "has no swtpm for the instance's TPM (install it on that node and restart the daemon)"
	case want.secure && !slices.Contains(n.SecureBoot, want.Arch):
		return "has no Secure Boot firmware (run hive doctor on that node to find the package)"
	case want.nested && n.NoNesting:
		return "has no nested virtualization (load its KVM module with nested=1 and restart the daemon)"
	case want.gpus.of(n) < want.gpus.count:
		return want.gpus.missing(n)
	}
	return ""
}
