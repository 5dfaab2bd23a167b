package node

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

// sealKeys rotates the seal key. It is never in the records, which have only a digest of it. The leader makes the new key, and the other nodes ask
// each other for it. Old logs and backups still need the old key, and whoever has both can read what was secret then.
type sealKeys struct{ n *Node }

func (sealKeys) Steps() []fsm.KeyStep {
	return []fsm.KeyStep{fsm.KeyAccept, fsm.KeyUse, fsm.KeyRenew, fsm.KeyRest, fsm.KeyDrop}
}

const (
	// longestSession is how long the old key is needed to open session tokens: they last 36 hours at most.
	longestSession = 37 * time.Hour
	// sealedOnTheWay is how long a change may be on its way to the log with a secret that was sealed before the nodes used the new key.
	sealedOnTheWay = 15 * time.Second
)

func (s sealKeys) Enter(_ *fsm.Draft, _ *fsm.Cluster, r *fsm.KeyRotation) error {
	switch r.Step {
	case fsm.KeyAccept:
		key := make([]byte, seal.KeySize)
		if _, err := rand.Read(key); err != nil {
			return err
		}
		r.Known = digestOf(key)
		return s.keep(slices.Concat(s.n.box.Keys()[:seal.KeySize], key)) // before anybody is told of it
	case fsm.KeyRest:
		r.Until = s.n.clock.Now().Add(longestSession).Unix()
	}
	return nil
}

func digestOf(key []byte) []byte {
	sum := sha256.Sum256(slices.Concat([]byte("hive seal key\n"), key))
	return sum[:]
}

// keep has this node use these keys, as seal.New takes them.
func (s sealKeys) keep(keys []byte) error {
	if err := s.n.dir.WriteKeys(nodedir.FileSeal, slices.Collect(slices.Chunk(keys, seal.KeySize))); err != nil {
		return err
	}
	return s.n.box.SetKeys(keys)
}

// errNoSealKey means that no node that answers has the new seal key.
var errNoSealKey = errors.New("no node that runs has the new seal key: start the others")

func (s sealKeys) Hold(ctx context.Context, _ fsm.Cluster, r fsm.KeyRotation) error {
	if r.Known == nil { // the first rotation has not begun
		return nil
	}
	var next, old []byte
	for key := range slices.Chunk(s.n.box.Keys(), seal.KeySize) {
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
		return s.keep(slices.Concat(old, next))
	case fsm.KeyUse, fsm.KeyRenew, fsm.KeyRest:
		return s.keep(slices.Concat(next, old))
	case fsm.KeyDrop, fsm.KeySettled:
		return s.keep(next)
	}
	return nil // KeyWanted: the key of the last rotation stays
}

// fetch asks the other members for the new key. Their connection has its own keys, so whoever has only the old one does not see it. If all have
// answered and none has it, the node that made it was lost before it could give it to another, and the leader makes a new one.
func (s sealKeys) fetch(ctx context.Context, r fsm.KeyRotation) ([]byte, error) {
	have, err := s.n.keyRecords()
	if err != nil {
		return nil, err
	}
	lost := r.Step == fsm.KeyAccept && s.n.control.IsLeader()
	for _, id := range have.members {
		var keys []byte
		if id == s.n.cfg.Node {
			continue
		}
		if !s.n.alive(id) {
			lost = false
			continue
		}
		if err := httpjson.Get(ctx, s.n.port.Client(), "https://"+string(id)+"/keys/seal", &keys); err != nil {
			lost = false
			s.n.log.Debug("a node does not give the seal key", "node", id, "err", err)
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
	s.n.log.Warn("the new seal key is lost with the node that made it: there will be another")
	return nil, errors.Join(s.again(ctx, r), fsm.ErrConflict) // the records have changed, and the next look goes by them
}

// again begins KeyAccept once more, with another key.
func (s sealKeys) again(ctx context.Context, r fsm.KeyRotation) error {
	return cluster.Update(ctx, s.n.control, func(d *fsm.Draft) error {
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

func (n *Node) serveSealKeys(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, n.log, n.box.Keys())
}

func (s sealKeys) Work(ctx context.Context, r fsm.KeyRotation) (time.Duration, error) {
	switch r.Step {
	case fsm.KeyRenew:
		return 0, s.renewAll(ctx)
	case fsm.KeyRest:
		if left := time.Unix(restsUntil(r), 0).Sub(s.n.clock.Now()); left > 0 {
			return min(left, time.Hour), nil
		}
		return 0, s.renewAll(ctx) // what was on its way
	}
	return 0, nil
}

// restsUntil returns when KeyRest ends, in Unix seconds, or 0 in another step.
func restsUntil(r fsm.KeyRotation) int64 {
	switch {
	case r.Step != fsm.KeyRest:
		return 0
	case r.Hasty:
		return r.Until - int64((longestSession - sealedOnTheWay).Seconds())
	default:
		return r.Until
	}
}

// renewAll seals with the new key what the old one has sealed. It ends when a look at all records finds nothing.
func (s sealKeys) renewAll(ctx context.Context) error {
	if err := s.n.registry.Reseal(ctx, s.n.box.Renew); err != nil {
		return err
	}
	count := 0
	for from := (fsm.SealedPlace{}); ; {
		if err := s.n.control.ReadIndex(ctx); err != nil {
			return err
		}
		batch, at, err := s.batch(from)
		switch {
		case err != nil:
			return err
		case len(batch.Values) > 0:
			attempt, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
			err := s.n.control.Propose(attempt, batch)
			if cancel(); err != nil {
				return err
			}
			from, count = at, count+len(batch.Values)
		case from == fsm.SealedPlace{}:
			s.n.log.Info("all secrets have the new seal key")
			return nil
		default:
			s.n.log.Info("secrets have got the new seal key", "count", count)
			from = fsm.SealedPlace{} // look once more from the beginning
		}
	}
}

// nodedir.Limits of the log entries that renew secrets.
const (
	renewValues = 256
	renewBytes  = 256 << 10
)

// batch renews some values, and returns the place at which to go on.
func (s sealKeys) batch(from fsm.SealedPlace) (out *fsm.Reseal, at fsm.SealedPlace, err error) {
	out, size := &fsm.Reseal{}, 0
	err = s.n.control.View(func(v *fsm.View) error {
		fsm.SealedFrom(v, from, func(place fsm.SealedPlace, x fsm.SealedValue) bool {
			at = place
			next, err := s.n.box.Renew(*x.Value, x.Context)
			if err != nil { // the old key does not open it either, so nothing is lost with that
				s.n.log.Warn("a secret does not open, and stays as it is", "err", err)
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
	k.Fingerprint = fingerprint(s.n.sealSecret())
}
