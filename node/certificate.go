package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/node/peer"
)

// certCheckEvery is the interval between checks of the certificate.
const certCheckEvery = time.Hour

// trusted returns the certificates of the cluster's CA, in PEM. There are two while the CA is rotated; the first one is in use.
func (n *Node) trusted() []byte { return *n.ca.Load() }

// trust has this node accept the certificates of these authorities.
func (n *Node) trust(ca []byte) error {
	roots, err := peer.Authorities(ca)
	if err != nil {
		return fmt.Errorf("the cluster's record: %w", err)
	}
	if err := n.dir.Write(nodedir.FileCA, ca, 0o644); err != nil {
		return err
	}
	n.ca.Store(&ca)
	n.identity.Trust(roots)
	return nil
}

// keepCertificate renews this node's certificate after a third of its lifetime, when it is not valid yet because a
// clock was wrong, or when the node has a name or address that it does not cover. The node holds the seal key, so it
// can use the CA's key.
func (n *Node) keepCertificate(ctx context.Context) error {
	var checked time.Time
	for {
		// Looking at the dates costs nothing, so a corrected time takes effect within seconds.
		now := n.clock.Now()
		if time.Since(checked) > certCheckEvery || !certificateHolds(n.identity.Certificate().Leaf, nil, now) {
			if err := n.renewCertificate(now); err != nil {
				n.log.Warn("the certificate cannot be renewed", "err", err)
			} else {
				checked = time.Now()
			}
		}
		select {
		case <-tick.After(retryEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// renewCertificate gives this node another key and certificate if its certificate should not be used any longer.
func (n *Node) renewCertificate(now time.Time) error {
	n.certify.Lock()
	defer n.certify.Unlock()
	have, err := n.keyRecords()
	if err != nil {
		return err
	}
	names := cluster.CertNames(n.cfg.Node, nodedir.CertHosts(n.cfg.Name, n.cfg.Bind, n.cfg.Advertise)...)
	leaf := n.identity.Certificate().Leaf
	if have.cluster.ID == "" {
		if certificateHolds(leaf, names, now) {
			return nil
		}
		return errors.New("this node does not know its cluster yet")
	}
	// The new certificate must be one that this node itself accepts after a restart.
	if err := n.trust(slices.Concat(have.cluster.CA, have.rotations[fsm.KeyCA].Known)); err != nil {
		return err
	}
	since := time.Unix(have.rotations[fsm.KeyCertificates].Since, 0)
	if since.Sub(now) > maxSkew {
		since = time.Time{} // the rotation ran under a wrong clock: a certificate of its time would not be valid yet
	}
	authority, err := cluster.OpenAuthority(have.cluster, n.box)
	if err != nil {
		return err
	}
	if certificateHolds(leaf, names, now) && authority.Issued(leaf, since) {
		return nil
	}
	if first := since.Add(time.Second); now.Before(first) { // certificates know whole seconds only, and this clock may be behind that of the leader
		now = first
	}
	return n.issueCertificate(authority, names, now)
}

func (n *Node) issueCertificate(authority *cluster.Authority, names []string, now time.Time) error {
	key, err := cluster.NewNodeKey()
	if err != nil {
		return err
	}
	spki, _, err := cluster.PublicKey(key)
	if err != nil {
		return err
	}
	pub, err := x509.ParsePKIXPublicKey(spki)
	if err != nil {
		return err
	}
	cert, err := authority.Issue(n.cfg.Node, pub, names, now)
	if err != nil {
		return err
	}
	chain, err := cluster.Chain(cert, key, authority.PEM())
	if err != nil {
		return err
	}
	// If the node is lost between these, Dir.certificate finds the key that belongs to the certificate.
	if err := n.dir.Write(nodedir.FileNextKey, key, 0o600); err != nil {
		return err
	}
	if err := n.dir.Write(nodedir.FileCert, cert, 0o644); err != nil {
		return err
	}
	if err := n.dir.Write(nodedir.FileKey, key, 0o600); err != nil {
		return err
	}
	n.identity.Renew(chain)
	n.log.Info("certificate renewed")
	return n.dir.Remove(nodedir.FileNextKey)
}

func certificateHolds(cert *x509.Certificate, names []string, now time.Time) bool {
	if now.Before(cert.NotBefore) || cert.NotAfter.Sub(now) < cert.NotAfter.Sub(cert.NotBefore)*2/3 {
		return false
	}
	for _, name := range names {
		if err := cert.VerifyHostname(name); err != nil && name[0] != '*' {
			return false
		}
	}
	return true
}

// checkCertificate rejects a certificate that no peer would accept. It accepts an expired one, which keepCertificate
// renews.
func (n *Node) checkCertificate(roots *x509.CertPool) error {
	leaf := n.identity.Certificate().Leaf
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: leaf.NotBefore.Add(time.Hour)})
	if err == nil && leaf.Subject.CommonName != string(n.cfg.Node) {
		err = fmt.Errorf("it is of %s", leaf.Subject.CommonName)
	}
	if err != nil {
		return fmt.Errorf("%s is damaged: %w", n.dir.Path(nodedir.FileCert), err)
	}
	return nil
}

// checkAuthorityDates returns an error if clients reject the CA's certificate because of its dates.
func (n *Node) checkAuthorityDates() error {
	ca, err := cluster.ParseCert(n.trusted())
	switch now := n.clock.Now(); {
	case err != nil:
		return fmt.Errorf("unreadable: %w", err)
	case n.clock.Steady() && (now.Before(ca.NotBefore) || now.After(ca.NotAfter)):
		return fmt.Errorf("valid only from %s to %s", ca.NotBefore.Format(time.RFC3339), ca.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// certificates rotates the certificates of the nodes, with their private keys. The old ones stay valid until they end, or until the CA rotates.
type certificates struct {
	noWork
	n *Node
}

func (certificates) Steps() []fsm.KeyStep { return []fsm.KeyStep{fsm.KeyUse} }

func (certificates) Enter(*fsm.Draft, *fsm.Cluster, *fsm.KeyRotation) error { return nil }

func (x certificates) Hold(context.Context, fsm.Cluster, fsm.KeyRotation) error {
	return x.n.renewCertificate(x.n.clock.Now())
}

func (x certificates) Describe(_ fsm.Cluster, k *admin.Key) {
	k.Fingerprint = fingerprint(x.n.identity.Certificate().Leaf.Raw)
}

// authorities rotates the CA. Once nodes have certificates of the new one, join tokens of the old one are worth nothing, because they name it.
type authorities struct {
	noWork
	n *Node
}

func (authorities) Steps() []fsm.KeyStep {
	return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyDrop}
}

func (x authorities) Enter(d *fsm.Draft, c *fsm.Cluster, r *fsm.KeyRotation) (err error) {
	switch r.Step {
	case fsm.KeyAccept:
		r.Known, r.Other, err = cluster.NextAuthority(c.ID, x.n.clock.Now(), x.n.box)
	case fsm.KeyUse:
		c.CA, c.CAKey, r.Known, r.Other = r.Known, r.Other, c.CA, c.CAKey
		fsm.RevokeTokens(d)
	case fsm.KeyDrop:
		r.Known, r.Other = nil, nil
	}
	return err
}

func (x authorities) Hold(context.Context, fsm.Cluster, fsm.KeyRotation) error {
	return x.n.renewCertificate(x.n.clock.Now())
}

func (authorities) Describe(c fsm.Cluster, k *admin.Key) {
	if cert, err := cluster.ParseCert(c.CA); err == nil {
		k.Fingerprint, k.Ends = fingerprint(cert.Raw), cert.NotAfter.Unix()
	}
}
