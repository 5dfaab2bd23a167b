package node

import (
	"context"
	"errors"
	"net"
	"runtime"

	"hive/fsm"
	"hive/gossip"
	"hive/net/dataplane"
	"hive/node/cluster"
	"hive/node/disks"
	"hive/node/nodedir"
	"hive/vm/qemu"
	"hive/vm/swtpm"
)

func (n *Node) openGossip(ctx context.Context) error {
	keys, err := n.dir.ReadKeys(nodedir.FileGossip)
	if err != nil {
		return err
	}
	limits, err := n.cfg.Limits.WithDefaults()
	if err != nil {
		return err
	}
	archs, err := limits.Archs(ctx)
	if err != nil {
		n.log.Warn("cannot emulate a configured architecture", "cause", err)
	}
	if n.guests.none = n.whyNoGuests(); n.guests.none != "" {
		limits.VCPUs = 0 // for older versions, which do not read the reason
	}
	link, err := dataplane.LocalUnderlay(ctx, n.cfg.Advertise)
	if err != nil {
		n.log.Warn("cannot read the MTU of the cluster network yet", "cause", err)
	}
	_, noTPM := swtpm.Find()
	holds := disks.InitialCapacity(n.dir, n.cfg.DiskSpecs(n.dir))
	n.gossip, err = gossip.New(gossip.Config{
		Node: n.cfg.Node, Bind: net.JoinHostPort(n.cfg.Bind, cluster.GossipPort),
		Advertise: net.JoinHostPort(n.cfg.Advertise, cluster.GossipPort), Keys: keys, Log: n.log,
		Meta: gossip.Meta{
			Addr: net.JoinHostPort(n.cfg.Advertise, cluster.Port), Caps: n.cfg.Caps, Version: cluster.Version,
			Zone: n.cfg.Zone, Kinds: fsm.Vocabulary(), Level: fsm.Level, Era: n.cfg.Era, CPUs: runtime.NumCPU(),
			VCPUs: limits.VCPUs, Guests: limits.MemoryMiB, VXLAN: limits.VXLANPort, Holds: holds, Disk: holds,
			Archs: archs, TPM: noTPM == nil, SecureBoot: qemu.SecureArchs(), GPUs: n.offerGPUs(),
			NoGuests: n.guests.none, MTU: link.MTU,
		},
	})
	return err
}

func (n *Node) alive(node fsm.NodeID) bool { return n.gossip.Alive(node) }

// offerGPUs finds the GPUs that this run of the daemon gives out, and returns their number for each family.
func (n *Node) offerGPUs() map[string]int {
	var err error
	if n.guests.gpus, err = n.cfg.GPUs.Usable(); err != nil {
		n.log.Warn("some GPUs on this node are unavailable to instances: run `hive doctor`", "cause", err)
	}
	counts := map[string]int{}
	for family, addresses := range n.guests.gpus {
		counts[family] = len(addresses)
	}
	return counts
}

// announce changes this node's gossip metadata.
func (n *Node) announce(change func(*gossip.Meta)) error {
	n.announcing.Lock()
	defer n.announcing.Unlock()
	self, ok := n.gossip.Member(n.cfg.Node)
	if !ok {
		return errors.New("this node has not joined gossip yet")
	}
	change(&self.Meta)
	return n.gossip.Update(self.Meta)
}

// announceAbilities tells the schedulers how this node runs guests, and whether it takes any.
func (n *Node) announceAbilities() {
	agent := n.guests.agent.Load()
	if agent == nil {
		return
	}
	err := n.announce(func(m *gossip.Meta) {
		can := agent.Abilities()
		m.KVM, m.NoNesting, m.Unready = can.KVM, !can.Processor.Nests, ""
		m.CPUVendor, m.CPUFlags, m.AddressBits = can.Processor.Vendor, can.Processor.Optional, can.Processor.AddressBits
		if n.shutdown.Stopping() {
			m.Unready = "is shutting down"
		} else if can.AwaitsKVM != "" {
			m.Unready = "is waiting for KVM"
		}
	})
	if err != nil {
		n.log.Warn("other nodes may not know yet how this node runs instances", "err", err)
	}
}

// processors returns those of the nodes with KVM.
func (n *Node) processors() (out []qemu.Processor) {
	for _, member := range n.gossip.Members() {
		if m := member.Meta; m.CPUVendor != "" && n.admit(member.Node) {
			out = append(out, qemu.Processor{Vendor: m.CPUVendor, Optional: m.CPUFlags, AddressBits: m.AddressBits})
		}
	}
	return out
}

func (n *Node) gossipState(node fsm.NodeID) string {
	m, ok := n.gossip.Member(node)
	switch {
	case node == n.cfg.Node:
		return string(gossip.Alive)
	case !ok:
		return "unknown" // gossip has never heard of it
	default:
		return string(m.State)
	}
}
