package rotation

import (
	"context"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// certificates rotates the certificates of the nodes, with their private keys. The old ones stay valid until they end,
// or until the CA rotates.
type certificates struct {
	noWork
	ro *Rotator
}

func (certificates) Steps() []fsm.KeyStep { return []fsm.KeyStep{fsm.KeyUse} }

func (certificates) Enter(*fsm.Draft, *fsm.Cluster, *fsm.KeyRotation) error { return nil }

func (x certificates) Apply(context.Context, fsm.Cluster, fsm.KeyRotation) error {
	return x.ro.cfg.RenewCertificate(x.ro.cfg.Clock.Now())
}

func (x certificates) Describe(_ fsm.Cluster, k *admin.Key) {
	k.Fingerprint = fingerprint(x.ro.cfg.Certificate().Leaf.Raw)
}

// authorities rotates the CA. Once nodes have certificates of the new one, join tokens of the old one are worth
// nothing, because they name it.
type authorities struct {
	noWork
	ro *Rotator
}

func (authorities) Steps() []fsm.KeyStep {
	return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyDrop}
}

func (x authorities) Enter(d *fsm.Draft, c *fsm.Cluster, r *fsm.KeyRotation) (err error) {
	switch r.Step {
	case fsm.KeyAccept:
		r.Known, r.Other, err = cluster.NextAuthority(c.ID, x.ro.cfg.Clock.Now(), x.ro.cfg.Sealer)
	case fsm.KeyUse:
		c.CA, c.CAKey, r.Known, r.Other = r.Known, r.Other, c.CA, c.CAKey
		fsm.RevokeTokens(d)
	case fsm.KeyDrop:
		r.Known, r.Other = nil, nil
	}
	return err
}

func (x authorities) Apply(context.Context, fsm.Cluster, fsm.KeyRotation) error {
	return x.ro.cfg.RenewCertificate(x.ro.cfg.Clock.Now())
}

func (authorities) Describe(c fsm.Cluster, k *admin.Key) {
	if cert, err := cluster.ParseCert(c.CA); err == nil {
		k.Fingerprint, k.Ends = fingerprint(cert.Raw), cert.NotAfter.Unix()
	}
}
