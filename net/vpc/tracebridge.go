package vpc

import (
	"fmt"
	"net/netip"
	"slices"

	"hive/fsm"
)

// bridge returns the bridge whose link has a name.
func (s Space) bridge(link string) (Bridge, bool) {
	i := slices.IndexFunc(s.Bridges, func(b Bridge) bool { return b.Name == link })
	if i < 0 {
		return Bridge{}, false
	}
	return s.Bridges[i], true
}

// fromLAN reports whether an external host sends to the private address of an interface in a bridged subnet.
func (w *walk) fromLAN(from, to traceEnd) bool {
	subnet, _ := fsm.Subnets.Get(w.v, to.nic.Subnet)
	return subnet.Bridge != nil && from.nic.ID == "" && from.address != anyOutside && from.address.Is4() && !to.public
}

// beginOnLAN is begin for such a packet.
func (t *teller) beginOnLAN(p packet) (*spot, packet) {
	i, _ := fsm.Instances.Get(t.v, t.to.nic.Instance)
	if !i.Runs() {
		t.asleep(t.to.nic)
		return nil, p
	}
	p.in = bridgeName(t.to.nic.Subnet)
	return t.spot(place{i.Node, t.to.nic.VPC}), p
}

// bridged adds the step of a packet on a link, if that is on a LAN.
func (t *teller) bridged(h passage, link, direction string) {
	b, ok := h.at.bridge(link)
	if ok {
		t.askHost(HostQuestion{Node: h.at.node, Forward: h.judged.onHost(), Bridge: b.Subnet, Link: b.LAN.Link})
	}
	if !ok || t.back {
		return
	}
	s := fsm.TraceStep{Kind: fsm.StepOutside, Text: fmt.Sprintf("%s is bridged: node %s %s the LAN (%s)",
		b.Subnet, h.at.node, direction, b.LAN)}
	if link == h.route.Link && h.route.Via.IsValid() {
		s.Text += " for the gateway " + h.route.Via.String()
	}
	if b.Suspended {
		s.Stops, s.Text = fsm.StopsBadState, fmt.Sprintf("the bridge of %s is suspended in a standby cluster", b.Subnet)
	}
	t.add(h, s)
}

// notBridged explains why a chain of addBridgeGuards has dropped a packet.
func (t *teller) notBridged(s *fsm.TraceStep, h passage, chain string) {
	p := h.judged
	far := p.dest
	if chain == bridgeInChain {
		far = p.source
	}
	s.Kind, s.ID, s.Stops = fsm.StepOutside, "", fsm.StopsPrivate
	b, _ := h.at.bridge(p.out)
	switch {
	case chain == bridgeHostChain:
		s.Text = fmt.Sprintf("%s belongs to a host, where instances reach only DNS, the console and the API", far)
	case t.isNode(far):
		s.Text = fmt.Sprintf("%s is the address of a node, and bridges carry no traffic from or to nodes", far)
	case p.protocol == "udp" && (p.to == 67 || p.to == 68):
		s.Stops, s.Text = fsm.StopsProtocol, "bridges do not carry DHCP"
	case chain == bridgeInChain:
		s.Text = fmt.Sprintf("%s belongs to %s, so machines on the LAN cannot use it", far, h.at.vpc)
	case within(far.String(), b.LAN.Range):
		s.Stops, s.Text = fsm.StopsNobody, fmt.Sprintf("no running instance of %s has the address %s", h.at.vpc, far)
	default:
		s.Text = fmt.Sprintf("only instances in %s can reach its LAN", b.Subnet)
	}
}

func (w *walk) isNode(a netip.Addr) bool {
	for _, u := range w.Underlay {
		if u.IP == a {
			return true
		}
	}
	return false
}
