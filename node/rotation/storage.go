package rotation

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// storageKeys creates a new key for each account and rewraps the data keys of volumes, snapshots and objects. Data is
// not re-encrypted. Older account keys are kept, because concurrent writes may need them.
type storageKeys struct{ ro *Rotator }

func (storageKeys) Steps() []fsm.KeyStep { return []fsm.KeyStep{fsm.KeyUse, fsm.KeyRenew} }

func (storageKeys) Enter(*fsm.Draft, *fsm.Cluster, *fsm.KeyRotation) error { return nil }

// Apply does nothing: a node that has applied a step also has the account keys created before it.
func (storageKeys) Apply(context.Context, fsm.Cluster, fsm.KeyRotation) error { return nil }

func (storageKeys) Describe(fsm.Cluster, *admin.Key) {}

func (s storageKeys) Work(ctx context.Context, r fsm.KeyRotation) (time.Duration, error) {
	if r.Step == fsm.KeyUse {
		next := time.Unix(r.Since+1, 0) // Since has whole seconds, and a key that was made in that second is an old one
		if wait := next.Sub(s.ro.cfg.Clock.Now()); wait > 0 {
			return wait, nil
		}
		return 0, s.renewAccounts(ctx, next.UnixMilli())
	}
	for _, g := range s.ro.cfg.Groups {
		if err := s.renewData(ctx, g); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// renewAccounts rotates the account keys that were created before a time, in Unix ms.
func (s storageKeys) renewAccounts(ctx context.Context, before int64) error {
	for {
		var cmd fsm.Command
		err := s.ro.cfg.Control.View(func(v *fsm.View) (err error) {
			for account, ring := range fsm.KeyRings.Scan(v, "") {
				if n := len(ring.Versions); n > 0 && ring.Versions[n-1].Created < before {
					cmd, err = s.ro.cfg.Keys.Rotation(v, account)
					return err
				}
			}
			return nil
		})
		if err != nil || cmd == nil {
			return err
		}
		if err := cluster.Propose(ctx, s.ro.cfg.Control, cmd); err != nil && !errors.Is(err, fsm.ErrConflict) {
			return err
		}
		if err := s.ro.cfg.Control.ReadIndex(ctx); err != nil {
			return err
		}
	}
}

// renewData seals the data keys in a group again.
func (s storageKeys) renewData(ctx context.Context, g Group) error {
	r := resealer{
		class: fsm.Index, view: g.View, catchUp: g.ReadIndex, log: s.ro.cfg.Log.With("group", g.ID()),
		propose: func(ctx context.Context, cmd fsm.Command) error { return cluster.Propose(ctx, g, cmd) },
	}
	r.reseal = func(_ *fsm.View, found []foundKey, batch *fsm.Reseal) error {
		return s.ro.cfg.Control.View(func(v *fsm.View) error { s.reseal(v, fsm.Index, found, batch); return nil })
	}
	if g.ID() == fsm.ControlGroup { // views of one group must not be nested
		r.class = fsm.Control
		r.reseal = func(v *fsm.View, found []foundKey, batch *fsm.Reseal) error {
			s.reseal(v, fsm.Control, found, batch)
			return nil
		}
	}
	return r.run(ctx)
}

// reseal adds the data keys to a command that an older key of their account seals.
func (s storageKeys) reseal(v *fsm.View, class fsm.Class, found []foundKey, batch *fsm.Reseal) {
	for _, x := range found {
		account := x.Account
		if x.Bucket != "" {
			bucket, _ := fsm.Buckets.Get(v, x.Bucket)
			account = bucket.Owner
		}
		next, err := s.ro.cfg.Keys.SealAgain(v, account, x.Context, x.value)
		if err != nil { // hive status names what is lost
			s.ro.cfg.Log.Warn("cannot decrypt a data key; leaving it unchanged", "use", x.Context, "err", err)
			continue
		}
		if next != nil {
			batch.AddDataKey(class, x.at, x.value, next)
		}
	}
}
