package rotation

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
)

// sealKeys rotates the seal key. The records hold only its digest: the leader generates it, and the nodes fetch it from
// each other. Old logs and backups still need the old key, which still reveals their secrets.
type sealKeys struct{ ro *Rotator }

func (sealKeys) Steps() []fsm.KeyStep {
	return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyRenew, fsm.KeyRest, fsm.KeyDrop}
}

const (
	// longestSession is how long the old key is needed to open session tokens: they last 36 hours at most.
	longestSession = 37 * time.Hour
	// maxInFlight is how long a proposal with a secret sealed by the old key may take to reach the log.
	maxInFlight = 15 * time.Second
)

func (s sealKeys) Enter(_ *fsm.Draft, _ *fsm.Cluster, r *fsm.KeyRotation) error {
	switch r.Step {
	case fsm.KeyAccept:
		key := make([]byte, seal.KeySize)
		if _, err := rand.Read(key); err != nil {
			return err
		}
		r.Known = digestOf(key)
		return s.install(slices.Concat(s.ro.cfg.Sealer.Keys()[:seal.KeySize], key)) // before anybody is told of it
	case fsm.KeyRest:
		r.Until = s.ro.cfg.Clock.Now().Add(longestSession).Unix()
	}
	return nil
}

func digestOf(key []byte) []byte {
	sum := sha256.Sum256(slices.Concat([]byte("hive seal key\n"), key))
	return sum[:]
}

// install stores and activates keys, in the format of seal.New.
func (s sealKeys) install(keys []byte) error {
	if err := s.ro.cfg.Dir.WriteKeys(nodedir.FileSeal, slices.Collect(slices.Chunk(keys, seal.KeySize))); err != nil {
		return err
	}
	return s.ro.cfg.Sealer.SetKeys(keys)
}

// errNoSealKey means that no node that answers has the new seal key.
var errNoSealKey = errors.New("no running node has the new seal key: start the other nodes")

func (s sealKeys) Apply(ctx context.Context, _ fsm.Cluster, r fsm.KeyRotation) error {
	if r.Known == nil { // the first rotation has not begun
		return nil
	}
	var next, old []byte
	for key := range slices.Chunk(s.ro.cfg.Sealer.Keys(), seal.KeySize) {
		if bytes.Equal(digestOf(key), r.Known) {
			next = key
		} else if old == nil {
			old = key
		}
	}
	if next == nil {
		var err error
		if next, err = s.fetch(ctx, r); err != nil {
			return err
		}
	}
	switch r.Step {
	case fsm.KeyAccept:
		return s.install(slices.Concat(old, next))
	case fsm.KeyUse, fsm.KeyRenew, fsm.KeyRest:
		return s.install(slices.Concat(next, old))
	case fsm.KeyDrop, fsm.KeySettled:
		return s.install(next)
	}
	return nil // KeyWanted: the key of the last rotation stays
}

// fetch gets the new key from another member over TLS, which the old key does not decrypt. If all members respond and
// none has it, it was lost with the node that generated it, and the leader generates another.
func (s sealKeys) fetch(ctx context.Context, r fsm.KeyRotation) ([]byte, error) {
	have, err := s.ro.keyRecords()
	if err != nil {
		return nil, err
	}
	lost := r.Step == fsm.KeyAccept && s.ro.cfg.Control.IsLeader()
	for _, id := range have.members {
		var keys []byte
		if id == s.ro.cfg.Node {
			continue
		}
		if !s.ro.cfg.Gossip.Alive(id) {
			lost = false
			continue
		}
		if err := httpjson.Get(ctx, s.ro.cfg.Client, "https://"+string(id)+"/keys/seal", &keys); err != nil {
			lost = false
			s.ro.cfg.Log.Debug("cannot fetch the seal key from a node", "node", id, "err", err)
			continue
		}
		for key := range slices.Chunk(keys, seal.KeySize) {
			if bytes.Equal(digestOf(key), r.Known) {
				return key, nil
			}
		}
	}
	if !lost {
		return nil, errNoSealKey
	}
	s.ro.cfg.Log.Warn("the new seal key was lost with the node that generated it; generating another")
	return nil, errors.Join(s.restart(ctx, r), fsm.ErrConflict) // the next pass reads the new records
}

// restart repeats KeyAccept with another key.
func (s sealKeys) restart(ctx context.Context, r fsm.KeyRotation) error {
	return cluster.Update(ctx, s.ro.cfg.Control, func(d *fsm.Draft) error {
		have, _ := fsm.KeyRotations.Read(d, fsm.KeySeal)
		if have.Rev != r.Rev {
			return fsm.ErrConflict
		}
		have.ID = rand.Text()
		if err := s.Enter(d, nil, &have); err != nil {
			return err
		}
		fsm.KeyRotations.Save(d, fsm.KeySeal, have)
		return nil
	})
}

func (ro *Rotator) serveSealKeys(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, ro.cfg.Log, ro.cfg.Sealer.Keys())
}

func (s sealKeys) Work(ctx context.Context, r fsm.KeyRotation) (time.Duration, error) {
	switch r.Step {
	case fsm.KeyRenew:
		return 0, s.renewAll(ctx)
	case fsm.KeyRest:
		if left := time.Unix(graceEnd(r), 0).Sub(s.ro.cfg.Clock.Now()); left > 0 {
			return min(left, time.Hour), nil
		}
		return 0, s.renewAll(ctx) // what was on its way
	}
	return 0, nil
}

// graceEnd returns when KeyRest ends, in Unix seconds, or 0 in another step.
func graceEnd(r fsm.KeyRotation) int64 {
	switch {
	case r.Step != fsm.KeyRest:
		return 0
	case r.Hasty:
		return r.Until - int64((longestSession - maxInFlight).Seconds())
	default:
		return r.Until
	}
}

// renewAll reseals secrets with the new key until a full scan finds none left.
func (s sealKeys) renewAll(ctx context.Context) error {
	if err := s.ro.cfg.Registry.Reseal(ctx, s.ro.cfg.Sealer.Renew); err != nil {
		return err
	}
	count := 0
	for from := (fsm.SealedPlace{}); ; {
		if err := s.ro.cfg.Control.ReadIndex(ctx); err != nil {
			return err
		}
		batch, at, err := s.batch(from)
		switch {
		case err != nil:
			return err
		case len(batch.Values) > 0:
			if err := cluster.Propose(ctx, s.ro.cfg.Control, batch); err != nil {
				return err
			}
			from, count = at, count+len(batch.Values)
		case from == fsm.SealedPlace{}:
			s.ro.cfg.Log.Info("all secrets are encrypted with the new seal key")
			return nil
		default:
			s.ro.cfg.Log.Info("re-encrypted secrets with the new seal key", "count", count)
			from = fsm.SealedPlace{} // look once more from the beginning
		}
	}
}

// Limits of the log entries that renew secrets.
const (
	renewValues = 256
	renewBytes  = 256 << 10
)

// batch reseals some values, and returns the position at which to continue.
func (s sealKeys) batch(from fsm.SealedPlace) (out *fsm.Reseal, at fsm.SealedPlace, err error) {
	out, size := &fsm.Reseal{}, 0
	err = s.ro.cfg.Control.View(func(v *fsm.View) error {
		fsm.SealedFrom(v, from, func(place fsm.SealedPlace, x fsm.SealedValue) bool {
			at = place
			next, err := s.ro.cfg.Sealer.Renew(*x.Value, x.Context)
			if err != nil { // the old key does not open it either, so nothing is lost with that
				s.ro.cfg.Log.Warn("cannot decrypt a secret; leaving it unchanged", "err", err)
				return true
			}
			if next != nil {
				out.Add(place, *x.Value, next)
				size += 2 * len(next)
			}
			return len(out.Values) < renewValues && size < renewBytes
		})
		return nil
	})
	return out, at, err
}

func (s sealKeys) Describe(_ fsm.Cluster, k *admin.Key) {
	k.Fingerprint = fingerprint(s.ro.cfg.Sealer.Keys()[:seal.KeySize])
}
