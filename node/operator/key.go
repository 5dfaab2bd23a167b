package operator

import (
	"context"
	"errors"
	"strings"

	"hive/fsm"
	"hive/node/admin"
)

// KeyRing is what the node knows of the cluster's keys.
type KeyRing interface {
	// Keys asks all nodes how far they are.
	Keys(ctx context.Context) ([]admin.Key, error)
	// Rotate records that the key in use is to be replaced, and reports whether it will be. With endSessions, the old
	// seal key does not wait for sessions to end.
	Rotate(d *fsm.Draft, kind fsm.KeyKind, endSessions bool) (replaced bool, err error)
}

// ClusterKeys lists the keys of the cluster, and their rotations.
func (o *Operator) ClusterKeys(ctx context.Context) ([]admin.Key, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	return o.cfg.KeyRing.Keys(ctx)
}

// RotateKeys begins rotations. The nodes go on by themselves. The answer marks the keys that are not replaced.
func (o *Operator) RotateKeys(ctx context.Context, ch admin.KeyChange) ([]admin.Key, error) {
	if len(ch.Kinds) == 0 {
		return nil, errors.New("no key kind specified")
	}
	var names []string
	for _, k := range ch.Kinds {
		names = append(names, string(k))
	}
	kept := map[fsm.KeyKind]bool{}
	err := o.decided(ctx, "RotateKeys", map[string]any{"kinds": strings.Join(names, ",")}, func(d *fsm.Draft) error {
		for _, k := range ch.Kinds {
			replaced, err := o.cfg.KeyRing.Rotate(d, k, ch.EndSessions)
			if err != nil {
				return err
			}
			kept[k] = !replaced
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	keys, err := o.ClusterKeys(ctx)
	for i := range keys {
		keys[i].Kept = kept[keys[i].Kind]
	}
	return keys, err
}
