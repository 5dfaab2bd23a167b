package node

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/net/bgp"
	"hive/node/admin"
	"hive/node/cluster"
)

// bgpPatience is how long a session may take to come up before it is a trouble.
const bgpPatience = 15 * time.Second

// newSpeaker returns what announces the public addresses of this node's instances to the operator's routers.
func (n *Node) newSpeaker() *bgp.Speaker {
	id := sha256.Sum256([]byte(n.cfg.Node))
	return bgp.New(bgp.Config{
		Peers: n.bgpPeers, Changed: func() <-chan struct{} { return n.control.Changed(fsm.BGPPeers, fsm.ClusterTable) },
		ID: netip.AddrFrom4([4]byte{1 + id[0]%223, id[1], id[2], id[3]}), Clock: n.clock.Now, Log: n.log,
	})
}

// bgpPeers returns the routers with which this node has a session.
func (n *Node) bgpPeers() (out []bgp.Peer, err error) {
	err = n.control.View(func(v *fsm.View) error {
		floats := n.tuning.At(v).EndpointAddress.IsValid() && slices.Contains(n.caps(), cluster.CapAPI)
		if fsm.InStandby(v) || n.guests.none != "" && !floats {
			return nil
		}
		self, _ := fsm.Members.Get(v, n.cfg.Node)
		for _, x := range fsm.BGPPeers.Scan(v, "") {
			if x.Zone != "" && x.Zone != self.Zone {
				continue
			}
			a, err := netip.ParseAddr(x.Address)
			if err != nil {
				return err
			}
			p := bgp.Peer{Address: a, ASN: x.ASN, Own: x.Own}
			if len(x.Password) > 0 {
				plain, err := n.box.Open(x.Password, x.PasswordContext())
				if err != nil {
					return fmt.Errorf("password of the peer %s: %w", x.Address, err)
				}
				p.Password = string(plain)
			}
			out = append(out, p)
		}
		return nil
	})
	return out, err
}

// bgpSessions returns the sessions of this node.
func (n *Node) bgpSessions() (out []admin.BGPSession) {
	speaker := n.guests.speaker.Load()
	if speaker == nil {
		return nil
	}
	for _, s := range speaker.Sessions() {
		out = append(out, admin.BGPSession{Node: n.cfg.Node, Address: s.Address.String(), Up: s.Up, Since: s.Since, Routes: s.Routes, Problem: s.Problem})
	}
	return out
}

// announcedRoutes combines the public addresses of instances and the floating address for the speaker.
type announcedRoutes struct {
	mu       sync.Mutex   // guards the fields below
	speaker  *bgp.Speaker // nil until the instances' routes are known: routers would drop those that are missing
	guests   []netip.Prefix
	floating netip.Addr
}

func (r *announcedRoutes) setGuests(speaker *bgp.Speaker, routes []netip.Prefix) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.speaker, r.guests = speaker, routes
	r.announceLocked()
}

func (r *announcedRoutes) setFloating(a netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.floating = a
	r.announceLocked()
}

func (r *announcedRoutes) announceLocked() {
	routes := slices.Clone(r.guests)
	if r.floating.IsValid() {
		routes = append(routes, netip.PrefixFrom(r.floating, r.floating.BitLen()))
	}
	if r.speaker != nil {
		r.speaker.Announce(routes)
	}
}
