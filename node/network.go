package node

import (
	"context"
	"crypto"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"hive/awsd"
	"hive/ec2"
	"hive/fsm"
	"hive/gossip"
	"hive/internal/seal"
	"hive/net/dataplane"
	"hive/net/dns"
	"hive/net/imds"
	"hive/net/vpc"
	"hive/node/nodedir"
)

// openNetwork creates the data plane with its metadata service and its ports for the AWS API. announce learns which public addresses the node has.
func (n *Node) openNetwork(compute *ec2.Service, front *awsd.Server, announce func([]netip.Prefix)) (*dataplane.Dataplane, error) {
	metadata, err := imds.New(imds.Config{
		Source: imds.Records{Control: n.control}, Keys: n.metadataKeys, Signer: n.signer, KeySigner: n.guests.signer.KeySigner, ZoneID: compute.ZoneID,
		RSASigner: n.identitySigner().Load, IdentityCredentials: n.identityCredentials,
		Credentials: roleCredentials(n.who.tokens), Clock: n.clock.Now, Log: n.log,
	})
	if err != nil {
		return nil, err
	}
	return dataplane.New(dataplane.Config{
		Node: n.cfg.Node, Tag: n.cfg.HostTag(), Control: n.control, Underlay: n.underlay,
		Metadata: metadata, API: guestAPI{n, front}, Resolvers: dns.System("/etc/resolv.conf"), Log: n.log,
		ClusterName: func() string { return n.tuning.Load().EndpointName },
		Clock:       n.clock.Now,
		Configured:  n.tuning.Loaded(),
		Announce:    announce,
		Floating:    func() netip.Addr { return n.tuning.Load().EndpointAddress },
		Reachable:   func() []netip.Prefix { return n.tuning.Load().Reachable },
		Encryption:  &dataplane.Encryption{Secret: n.sealSecret, On: func() bool { return n.tuning.Load().Encrypted }, Ready: n.tellEncrypts},
		OpenVSwitch: dataplane.OpenVSwitch{On: func() bool { return n.tuning.Load().Switched }},
	})
}

// sealSecret returns the key from which secrets are derived that all nodes have to know.
func (n *Node) sealSecret() []byte { return n.box.Keys()[:seal.KeySize] }

// metadataKeys returns the keys for tokens of the metadata service. The first one is for new tokens.
func (n *Node) metadataKeys() (out [][]byte, err error) {
	for key := range slices.Chunk(n.box.Keys(), seal.KeySize) {
		derived, err := hkdf.Key(sha256.New, key, nil, "metadata tokens", sha256.Size)
		if err != nil {
			return nil, err
		}
		out = append(out, derived)
	}
	return out, nil
}

// signer returns the key of the node's certificate, which signs identity documents.
func (n *Node) signer() (crypto.Signer, *x509.Certificate) {
	cert := n.identity.Certificate()
	return cert.PrivateKey.(crypto.Signer), cert.Leaf // tls.X509KeyPair has checked that it can sign
}

// tellEncrypts tells the other nodes whether this one takes encrypted packets. It does not wait until they know.
func (n *Node) tellEncrypts(on bool) {
	if self, ok := n.gossip.Member(n.cfg.Node); !ok || self.Meta.Encrypts == on {
		return
	}
	// Unsupervised: gossip is fail-stop.
	go func() {
		if err := n.announce(func(m *gossip.Meta) { m.Encrypts = on }); err != nil {
			n.log.Warn("cannot publish this node's encryption status yet", "encrypts", on, "err", err)
		}
	}()
}

// publishMTU tells the other nodes when the MTU of this node's link has changed.
func (n *Node) publishMTU(ctx context.Context) error {
	link, err := dataplane.LocalUnderlay(ctx, n.cfg.Advertise)
	if self, ok := n.gossip.Member(n.cfg.Node); err != nil || !ok || self.Meta.MTU == link.MTU {
		return err
	}
	return n.announce(func(m *gossip.Meta) { m.MTU = link.MTU })
}

// guestAPI serves the AWS API to the instances of a VPC.
type guestAPI struct {
	node  *Node
	front *awsd.Server
}

// Serve serves the instances of one VPC on l until ctx ends, and closes l.
func (a guestAPI) Serve(ctx context.Context, id fsm.VPCID, l net.Listener) error {
	var arn string
	err := a.node.control.View(func(v *fsm.View) error {
		x, ok := fsm.VPCs.Get(v, id)
		if !ok {
			return fmt.Errorf("%w: %s", fsm.ErrNotFound, id)
		}
		arn = "arn:aws:ec2:" + a.node.cfg.Region + ":" + string(x.Account) + ":vpc/" + string(id)
		return nil
	})
	if err != nil {
		return errors.Join(err, l.Close())
	}
	return a.front.Run(ctx, []awsd.Listener{{Net: l, VPC: arn, TLS: a.node.serverTLS(), Drain: guestDrain}})
}

// guestDrain is the time limit for running requests of instances when their VPC leaves the node or the node stops. It
// is short because all instances' networks wait for it.
const guestDrain = time.Second

// underlay returns the members' tunnel endpoints, as gossip knows them.
func (n *Node) underlay() map[fsm.NodeID]vpc.Underlay {
	out := map[fsm.NodeID]vpc.Underlay{}
	for _, m := range n.gossip.Members() {
		host, _, err := net.SplitHostPort(m.Meta.Addr)
		if err != nil {
			continue
		}
		addr, err := netip.ParseAddr(host)
		if err != nil {
			found, err := net.LookupIP(host)
			if err != nil || len(found) == 0 {
				n.log.Warn("a member has no routable address", "node", m.Node, "host", host, "err", err)
				continue
			}
			addr, _ = netip.AddrFromSlice(found[0])
		}
		port := m.Meta.VXLAN
		if port == 0 {
			port = nodedir.DefaultVXLANPort
		}
		out[m.Node] = vpc.Underlay{
			IP: addr.Unmap(), Port: uint16(port), MTU: m.Meta.MTU, Lost: !n.alive(m.Node), Encrypts: m.Meta.Encrypts,
			Exposed: n.exposed(m.Meta),
		}.Limited(n.tuning.Load().UnderlayMTU)
	}
	return out
}
