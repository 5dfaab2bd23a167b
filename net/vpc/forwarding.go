package vpc

import "slices"

// Sets of the host's table that tell the next daemon what Host.Opened and Host.Off were.
const (
	OpenedSet = "opened"
	OffSet    = "forwarding-off"
)

// addHostForwarding records Host.Off, and exempts frames that a bridge of the host switches between its ports. With
// br_netfilter, which Docker and Kubernetes load, these pass the forward hook although the host does not route them.
// A packet that it does route back to the same bridge was sent to one of its own MACs.
func (r *Ruleset) addHostForwarding(h Host) {
	off := Set{Name: OffSet, Key: []Field{InLink}}
	for _, version := range h.Off {
		off.Elements = append(off.Elements, Element{Key: []string{version}})
	}
	bridges := Set{Name: "bridges", Key: []Field{InLink, OutLink}}
	own := Set{Name: "bridge-macs", Key: []Field{InLink, DestinationMAC}}
	for name, macs := range h.Bridges {
		bridges.Elements = append(bridges.Elements, Element{Key: []string{name, name}})
		for _, mac := range macs {
			own.Elements = append(own.Elements, Element{Key: []string{name, mac}})
		}
	}
	r.Sets = append(r.Sets, off, bridges, own)
	forward := &r.Chains[slices.IndexFunc(r.Chains, func(c Chain) bool { return c.Name == "forward" })]
	forward.Rules = slices.Insert(forward.Rules, 0, when("jump switched", in(bridges.Name, bridges.Key...)))
	r.Chains = slices.Insert(r.Chains, 0,
		Chain{Name: "switched", Rules: []Rule{when(Return, in(own.Name, own.Key...)), when(Accept)}})
	r.sort()
}
