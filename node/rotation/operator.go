package rotation

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"hive/fsm"
	"hive/node/admin"
)

// Rotate records that the key in use is to be replaced, and reports whether it will be.
//
// A running rotation is sufficient until its new key is in use. After that, another one is queued. endSessions means
// that keys have leaked, possibly with one that is still being distributed, so it always gets a fresh key.
func (ro *Rotator) Rotate(d *fsm.Draft, kind fsm.KeyKind, endSessions bool) (replaced bool, err error) {
	if ro.strategyFor(kind) == nil {
		return false, fmt.Errorf("unknown key type %q: see `hive key list`", kind)
	}
	r, _ := fsm.KeyRotations.Read(d, kind)
	hasty := endSessions && kind == fsm.KeySeal
	r.Hasty, replaced = r.Hasty || hasty, true
	switch {
	case r.Step == fsm.KeySettled:
		ro.wantRotation(&r, hasty)
	case r.Step == fsm.KeyWanted, r.Step == fsm.KeyAccept && !endSessions:
	case keepsSessions(kind, r), !fsm.LevelReached(d.View(), 3):
		replaced = false
	default:
		r.Again, r.AgainHasty = true, r.AgainHasty || hasty
	}
	fsm.KeyRotations.Save(d, kind, r)
	return replaced, nil
}

// keepsSessions reports whether the previous seal key stays for its sessions. Nodes hold two seal keys at most.
func keepsSessions(kind fsm.KeyKind, r fsm.KeyRotation) bool {
	return kind == fsm.KeySeal && !r.Hasty && r.Step >= fsm.KeyUse && r.Step <= fsm.KeyRest
}

// wantRotation turns the record of the last rotation into that of a new one.
func (ro *Rotator) wantRotation(r *fsm.KeyRotation, hasty bool) {
	r.ID, r.Step, r.Began, r.Hasty, r.Until = rand.Text(), fsm.KeyWanted, ro.cfg.Clock.Now().Unix(), hasty, 0
	r.Again, r.AgainHasty = false, false
}

// Keys asks all nodes how far they are.
func (ro *Rotator) Keys(ctx context.Context) ([]admin.Key, error) {
	have, err := ro.keyRecords()
	if err != nil {
		return nil, err
	}
	reports := ro.queryMembers(ctx, have.members)
	var out []admin.Key
	for _, kind := range keyKinds() {
		r, strategy := have.rotations[kind], ro.strategyFor(kind)
		key := admin.Key{Kind: kind, Created: max(r.Since, have.cluster.Created)}
		strategy.Describe(have.cluster, &key)
		if kind == fsm.KeyCertificates {
			for _, t := range reports {
				if key.Ends == 0 || t.Ends < key.Ends {
					key.Ends = t.Ends
				}
			}
		}
		if r.Step != fsm.KeySettled {
			steps := strategy.Steps()
			key.Rotation = &admin.KeyRotation{
				Began: r.Began, Step: keyStepText(r.Step), Done: max(slices.Index(steps, r.Step), 0), Of: len(steps),
				Waits: []fsm.NodeID{}, Down: []fsm.NodeID{}, Until: graceEnd(r), Again: r.Again,
				KeepsSessions: keepsSessions(kind, r),
			}
		}
		if r.Running() {
			key.Rotation.Waits = pendingMembers(reports, have.members, kind, r)
			for _, id := range key.Rotation.Waits {
				if !ro.cfg.Gossip.Alive(id) {
					key.Rotation.Down = append(key.Rotation.Down, id)
				}
			}
		}
		out = append(out, key)
	}
	return out, nil
}

func keyStepText(s fsm.KeyStep) string {
	return map[fsm.KeyStep]string{
		fsm.KeySettled: "done",
		fsm.KeyWanted:  "waiting for another rotation",
		fsm.KeyAccept:  "distributing the new key",
		fsm.KeyUse:     "switching to the new key",
		fsm.KeyRenew:   "re-encrypting or re-signing with the new key",
		fsm.KeyRest:    "waiting for old sessions to expire",
		fsm.KeyDrop:    "removing the old key",
	}[s]
}
