package vpc

import (
	"net/netip"
	"strings"

	"hive/fsm"
)

// HostQuestion asks a node about a part of a packet's path that the records do not determine.
type HostQuestion struct {
	Node fsm.NodeID `json:"node_id"`

	Tunnel  netip.Addr `json:"tunnel,omitzero"`  // does the firewall accept tunnel packets from this node?
	Forward HostPacket `json:"forward,omitzero"` // or does it forward this packet?

	// With these, the packet is on the LAN of a bridged subnet.
	Bridge fsm.SubnetID `json:"bridge,omitempty"`
	Link   string       `json:"link,omitempty"` // the host's interface
}

// HostPacket is a packet that a host forwards from or to a VPC.
type HostPacket struct {
	FromVPC     bool           `json:"from_vpc,omitempty"`
	ToVPC       bool           `json:"to_vpc,omitempty"`
	Protocol    string         `json:"protocol"`
	Source      netip.AddrPort `json:"source"`
	Destination netip.AddrPort `json:"destination"`
	Reply       bool           `json:"reply,omitempty"`
}

func (p packet) onHost() HostPacket {
	return HostPacket{
		FromVPC: p.in != lanLink, ToVPC: p.out != lanLink, Protocol: p.protocol, Reply: p.state == "established",
		Source: netip.AddrPortFrom(p.source, p.from), Destination: netip.AddrPortFrom(p.dest, p.to),
	}
}

// HostAnswer is zero if the packet passes. With a Text and without Blocks, the outcome is unknown.
type HostAnswer struct {
	Blocks bool   `json:"blocks,omitempty"`
	Text   string `json:"text,omitempty"`
	Change string `json:"change,omitempty"`
}

// crossesHost asks the node of a passage about the firewall rules of other programs. last is the passage before.
func (t *teller) crossesHost(last, h passage) {
	switch {
	case h.at.vpc == "" && !h.blocked() && !h.local:
		t.askHost(HostQuestion{Node: h.at.node, Forward: h.judged.onHost()})
	case last.at != nil && strings.HasPrefix(h.came.in, tunnelLink):
		t.askHost(HostQuestion{Node: h.at.node, Tunnel: t.Underlay[last.at.node].IP})
	}
}

// askHost adds a step unless the host is known to let the packet pass.
func (t *teller) askHost(q HostQuestion) {
	if t.Host == nil {
		return
	}
	a := t.Host(q)
	if a.Text == "" {
		return
	}
	for _, s := range t.trace.Steps {
		if s.Text == a.Text { // the reply meets the same obstacle
			return
		}
	}
	s := fsm.TraceStep{Kind: fsm.StepHost, ID: string(q.Node), Node: q.Node, Text: a.Text, Change: a.Change}
	if a.Blocks {
		s.Stops = fsm.StopsBadState
	}
	t.add(passage{}, s)
}
