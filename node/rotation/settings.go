package rotation

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// settingsKeys rotates the key that signs the settings. A node accepts a new one only if a trusted key has signed it.
type settingsKeys struct {
	noWork
	ro *Rotator
}

func (settingsKeys) Steps() []fsm.KeyStep {
	return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyDrop}
}

func (s settingsKeys) Enter(d *fsm.Draft, c *fsm.Cluster, r *fsm.KeyRotation) (err error) {
	switch r.Step {
	case fsm.KeyAccept:
		r.Known, r.Other, r.Vouched, err = cluster.NextSigning(*c, s.ro.cfg.Sealer, rand.Reader)
	case fsm.KeyUse:
		c.SigningKey, c.SigningPrivate, r.Known, r.Other = r.Known, r.Other, c.SigningKey, c.SigningPrivate
		if fsm.LevelReached(d.View(), 3) {
			r.Chain = append(slices.Clone(r.Chain), fsm.KeyLink{Key: c.SigningKey, Signature: r.Vouched})
		}
		err = cluster.SignAgain(c, r.Known, s.ro.cfg.Sealer)
	case fsm.KeyDrop:
		r.Known, r.Other, r.Vouched = nil, nil, nil
	}
	return err
}

func (s settingsKeys) Apply(_ context.Context, c fsm.Cluster, r fsm.KeyRotation) error {
	return s.ro.cfg.Dir.WithConfigLock(func() error {
		cfg, err := s.ro.cfg.Dir.LoadConfig()
		if err != nil {
			return err
		}
		trusted := [][]byte{cfg.SigningKey, cfg.OtherSigningKey}
		for _, key := range [][]byte{c.SigningKey, r.Known} {
			known := slices.ContainsFunc(trusted, func(k []byte) bool { return bytes.Equal(k, key) })
			if key != nil && !known && !cluster.Vouched(c.ID, trusted, key, r.Vouched) {
				return errors.New("the new settings key is not signed by the key that this node trusts")
			}
		}
		if bytes.Equal(cfg.SigningKey, c.SigningKey) && bytes.Equal(cfg.OtherSigningKey, r.Known) {
			return nil
		}
		return s.ro.cfg.Dir.RewriteConfig(func(cfg *nodedir.Config) {
			cfg.SigningKey, cfg.OtherSigningKey = c.SigningKey, r.Known
		})
	})
}

func (settingsKeys) Describe(c fsm.Cluster, k *admin.Key) { k.Fingerprint = fingerprint(c.SigningKey) }
