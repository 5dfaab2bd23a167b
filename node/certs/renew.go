package certs

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/clock"
	"hive/internal/seal"
	"hive/internal/tick"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/node/timesync"
)

// Control is the control group.
type Control interface {
	View(func(*fsm.View) error) error
	Changed(...fsm.AnyTable) <-chan struct{}
}

// RenewerConfig has the dependencies of Renewer.
type RenewerConfig struct {
	Node    fsm.NodeID
	Hosts   func() []string // names and addresses that the certificate must cover
	Store   *Store
	Control Control
	Sealer  *seal.Box
	Clock   *clock.Clock
	Log     *slog.Logger
}

// Renewer keeps this node's certificate valid.
type Renewer struct {
	cfg RenewerConfig
	mu  sync.Mutex // held during a renewal
}

// NewRenewer returns a new Renewer.
func NewRenewer(cfg RenewerConfig) *Renewer { return &Renewer{cfg: cfg} }

// retryEvery is the pause before a failed step is retried.
const retryEvery = 2 * time.Second

// certCheckEvery is the interval between checks of the certificate.
const certCheckEvery = time.Hour

// Run renews this node's certificate after a third of its lifetime, when it is not valid yet because a
// clock was wrong, or when the node has a name or address that it does not cover. The node holds the seal key, so it
// can use the CA's key.
func (r *Renewer) Run(ctx context.Context) error {
	var checked time.Time
	var covered []string
	for {
		changed := r.cfg.Control.Changed(fsm.ClusterTable)
		// Looking at the dates costs nothing, so a corrected time takes effect within seconds.
		now, hosts := r.cfg.Clock.Now(), r.cfg.Hosts()
		due := time.Since(checked) > certCheckEvery || !slices.Equal(hosts, covered)
		if due || !isFresh(r.cfg.Store.Certificate().Leaf, nil, now) {
			if err := r.Renew(now); err != nil {
				r.cfg.Log.Warn("the certificate cannot be renewed", "err", err)
			} else {
				checked, covered = time.Now(), hosts
			}
		}
		select {
		case <-changed:
		case <-tick.After(retryEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// Renew replaces this node's key and certificate if they are due.
func (r *Renewer) Renew(now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var c fsm.Cluster
	var caRotation, certRotation fsm.KeyRotation

	err := r.cfg.Control.View(func(v *fsm.View) error {
		c, _ = fsm.TheCluster(v)
		caRotation, _ = fsm.KeyRotations.Get(v, fsm.KeyCA)
		certRotation, _ = fsm.KeyRotations.Get(v, fsm.KeyCertificates)
		return nil
	})
	if err != nil {
		return err
	}
	names := cluster.CertNames(r.cfg.Node, r.cfg.Hosts()...)
	leaf := r.cfg.Store.Certificate().Leaf
	if c.ID == "" {
		if isFresh(leaf, names, now) {
			return nil
		}
		return errors.New("this node has not loaded its cluster record yet")
	}
	// The new certificate must be one that this node itself accepts after a restart.
	if err := r.cfg.Store.trust(slices.Concat(c.CA, caRotation.Known)); err != nil {
		return err
	}
	since := time.Unix(certRotation.Since, 0)
	if since.Sub(now) > timesync.MaxSkew {
		since = time.Time{} // the rotation ran under a wrong clock: a certificate of its time would not be valid yet
	}
	authority, err := cluster.OpenAuthority(c, r.cfg.Sealer)
	if err != nil {
		return err
	}
	if isFresh(leaf, names, now) && authority.Issued(leaf, since) {
		return nil
	}
	if first := since.Add(time.Second); now.Before(first) { // dates have whole seconds, and this clock may lag
		now = first
	}
	return r.issue(authority, names, now)
}

func (r *Renewer) issue(authority *cluster.Authority, names []string, now time.Time) error {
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
	cert, err := authority.Issue(r.cfg.Node, pub, names, now)
	if err != nil {
		return err
	}
	chain, err := cluster.Chain(cert, key, authority.PEM())
	if err != nil {
		return err
	}
	// If the node is lost between these, Dir.certificate finds the key that belongs to the certificate.
	if err := r.cfg.Store.dir.Write(nodedir.FileNextKey, key, 0o600); err != nil {
		return err
	}
	if err := r.cfg.Store.dir.Write(nodedir.FileCert, cert, 0o644); err != nil {
		return err
	}
	if err := r.cfg.Store.dir.Write(nodedir.FileKey, key, 0o600); err != nil {
		return err
	}
	r.cfg.Store.Renew(chain)
	r.cfg.Log.Info("certificate renewed")
	return r.cfg.Store.dir.Remove(nodedir.FileNextKey)
}

func isFresh(cert *x509.Certificate, names []string, now time.Time) bool {
	if now.Before(cert.NotBefore) || cert.NotAfter.Sub(now) < cert.NotAfter.Sub(cert.NotBefore)*2/3 {
		return false
	}
	for _, name := range names {
		if !slices.Contains(cert.DNSNames, name) && cert.VerifyHostname(name) != nil {
			return false
		}
	}
	return true
}
