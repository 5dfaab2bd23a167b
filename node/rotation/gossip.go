package rotation

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// gossipKeys rotates the key of gossip. It travels in the records, sealed with the seal key.
type gossipKeys struct {
	noWork
	ro *Rotator
}

func (gossipKeys) Steps() []fsm.KeyStep { return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyDrop} }

func (g gossipKeys) Enter(_ *fsm.Draft, c *fsm.Cluster, r *fsm.KeyRotation) (err error) {
	switch r.Step {
	case fsm.KeyAccept:
		r.Other, err = cluster.NewGossipKey(g.ro.cfg.Sealer, rand.Reader)
	case fsm.KeyUse:
		c.GossipKey, r.Other = r.Other, c.GossipKey
	case fsm.KeyDrop:
		r.Other = nil
	}
	return err
}

// noWork is for kinds of keys whose rotation is done by the nodes alone.
type noWork struct{}

// Work does nothing.
func (noWork) Work(context.Context, fsm.KeyRotation) (time.Duration, error) { return 0, nil }

func (g gossipKeys) Apply(_ context.Context, c fsm.Cluster, r fsm.KeyRotation) error {
	keys, err := cluster.GossipKeys(c, r, g.ro.cfg.Sealer)
	if err != nil {
		return err
	}
	if err := g.ro.cfg.Dir.WriteKeys(nodedir.FileGossip, keys); err != nil {
		return err
	}
	return g.ro.cfg.Gossip.SetKeys(keys)
}

func (g gossipKeys) Describe(c fsm.Cluster, k *admin.Key) {
	if keys, err := cluster.GossipKeys(c, fsm.KeyRotation{}, g.ro.cfg.Sealer); err == nil {
		k.Fingerprint = fingerprint(keys[0])
	}
}

// fingerprint names a key. It does not help to find it, because the keys are random.
func fingerprint(key []byte) string {
	sum := sha256.Sum256(append([]byte("hive key fingerprint\n"), key...))
	return hex.EncodeToString(sum[:8])
}
