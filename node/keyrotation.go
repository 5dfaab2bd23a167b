package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
)

// keyCare rotates one kind of keys. All kinds go through the same steps, which are recorded in the control group. Each node does what a step asks
// of it, and the leader begins the next step once all members have. So a node that is down keeps a rotation where it is, and any leader can go on.
type keyCare interface {
	// Steps returns the steps of this kind after KeyWanted.
	Steps() []fsm.KeyStep
	// Enter changes the records as the step r.Step begins. Only the leader calls it.
	Enter(d *fsm.Draft, c *fsm.Cluster, r *fsm.KeyRotation) error
	// Hold gives this node the keys that the records ask for, durably. It may be called again.
	Hold(ctx context.Context, c fsm.Cluster, r fsm.KeyRotation) error
	// Work is what the leader does before a step ends, besides waiting for the nodes. It returns how long the next look can wait, or 0 if nothing is
	// left to do.
	Work(ctx context.Context, r fsm.KeyRotation) (time.Duration, error)
	// Describe adds what people want to know of the key in use.
	Describe(c fsm.Cluster, k *admin.Key)
}

// keyKinds are in the order in which `all` rotates them.
func (n *Node) keyKinds() []fsm.KeyKind {
	return []fsm.KeyKind{fsm.KeySeal, fsm.KeyGossip, fsm.KeySettings, fsm.KeyCA, fsm.KeyCertificates, fsm.KeyStorage}
}

func (n *Node) keyCare(kind fsm.KeyKind) keyCare {
	switch kind {
	case fsm.KeyGossip:
		return gossipKeys{n: n}
	case fsm.KeyCertificates:
		return certificates{n: n}
	case fsm.KeySeal:
		return sealKeys{n}
	case fsm.KeyStorage:
		return storageKeys{n}
	case fsm.KeySettings:
		return settingsKeys{n: n}
	case fsm.KeyCA:
		return authorities{n: n}
	default:
		return nil
	}
}

// nodeKeys is a node's answer to GET /keys.
type nodeKeys struct {
	Reached map[fsm.KeyKind]keyReached `json:"reached"`
	Ends    int64                      `json:"ends"` // when its certificate ends, in Unix seconds
}

// keyReached says which step of a rotation a node has carried out.
type keyReached struct {
	ID   string      `json:"id"`
	Step fsm.KeyStep `json:"step"`
}

// heldKeys are the steps that this node has carried out.
type heldKeys struct {
	mu      sync.Mutex // guards reached
	reached map[fsm.KeyKind]keyReached
}

func (h *heldKeys) all() map[fsm.KeyKind]keyReached {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := map[fsm.KeyKind]keyReached{}
	for kind, r := range h.reached {
		out[kind] = r
	}
	return out
}

func (h *heldKeys) set(kind fsm.KeyKind, r keyReached) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reached == nil {
		h.reached = map[fsm.KeyKind]keyReached{}
	}
	h.reached[kind] = r
}

func (n *Node) ownKeys() nodeKeys {
	return nodeKeys{n.heldKeys.all(), n.identity.Certificate().Leaf.NotAfter.Unix()}
}

func (n *Node) serveKeys(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, n.log, n.ownKeys())
}

// keyRecords is what the state says of keys.
type keyRecords struct {
	cluster   fsm.Cluster
	rotations map[fsm.KeyKind]fsm.KeyRotation
	members   []fsm.NodeID
}

func (n *Node) keyRecords() (out keyRecords, err error) {
	out.rotations = map[fsm.KeyKind]fsm.KeyRotation{}
	err = n.control.View(func(v *fsm.View) error {
		out.cluster, _ = fsm.TheCluster(v)
		for kind, r := range fsm.KeyRotations.Scan(v, "") {
			out.rotations[kind] = r
		}
		out.members = cluster.MemberIDs(v)
		return nil
	})
	return out, err
}

// Pauses before the next look at a rotation that runs. Between them, changes of the state and of gossip lead to a look at once.
const (
	keyLook     = 250 * time.Millisecond // all nodes are alive, so they are about to be ready
	keyLookDown = 5 * time.Second
)

// keepKeys has this node take part in the rotations of keys until ctx ends.
func (n *Node) keepKeys(ctx context.Context) error {
	for {
		changed, led, seen := n.control.Changed(fsm.KeyRotations, fsm.ClusterTable), n.control.LeaderChanged(), n.gossip.Changed()
		pause, err := n.tendKeys(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
			n.log.Warn("a rotation of keys does not go on: it is tried again", "err", err)
			pause = retryEvery
		}
		var again <-chan time.Time
		if pause > 0 {
			again = time.After(pause)
		} else {
			seen = nil // no rotation waits for a node
		}
		select {
		case <-changed:
		case <-led:
		case <-seen:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// tendKeys carries out this node's part, and on the leader begins steps that are due. It returns how long the next look can wait, or 0 if no
// rotation runs.
func (n *Node) tendKeys(ctx context.Context) (pause time.Duration, err error) {
	have, err := n.keyRecords()
	if err != nil {
		return 0, err
	}
	reached, errs := n.heldKeys.all(), []error(nil)
	for kind, r := range have.rotations {
		care, want := n.keyCare(kind), keyReached{r.ID, r.Step}
		if care == nil || reached[kind] == want {
			continue
		}
		if err := care.Hold(ctx, have.cluster, r); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", kind, err))
			continue
		}
		n.heldKeys.set(kind, want)
		n.log.Info("keys", "kind", kind, "rotation", r.ID, "step", keyStepText(r.Step))
	}
	if len(errs) > 0 {
		return 0, errors.Join(errs...)
	}
	due := n.dueKeys(have)
	if len(due) == 0 || !n.control.IsLeader() { // a change of leaders leads to the next look
		return 0, nil
	}
	told := n.askKeys(ctx, have.members)
	for _, kind := range due {
		wait, err := n.leadKeys(ctx, have, told, kind)
		if err != nil && !errors.Is(err, fsm.ErrConflict) {
			errs = append(errs, fmt.Errorf("%s: %w", kind, err))
		}
		if pause == 0 || wait < pause {
			pause = wait
		}
	}
	return pause, errors.Join(errs...)
}

// leadKeys begins the next step of a rotation if all members have carried out the present one. It returns how long the next look can wait.
func (n *Node) leadKeys(ctx context.Context, have keyRecords, told map[fsm.NodeID]nodeKeys, kind fsm.KeyKind) (time.Duration, error) {
	r := have.rotations[kind]
	if r.Running() {
		waits := n.keyWaits(told, have.members, kind, r)
		if slices.ContainsFunc(waits, func(id fsm.NodeID) bool { return !n.alive(id) }) {
			return keyLookDown, nil
		}
		if len(waits) > 0 {
			return keyLook, nil
		}
		if wait, err := n.keyCare(kind).Work(ctx, r); wait > 0 || err != nil {
			return wait, err
		}
	}
	return keyLook, n.nextKeyStep(ctx, kind, have.cluster.Rev, r)
}

// dueKeys returns the rotations that are to go on: those that run, or else the first that waits for its turn. So the new key of one kind is never
// protected by the old key of another.
func (n *Node) dueKeys(have keyRecords) (due []fsm.KeyKind) {
	wanted, busy := []fsm.KeyKind(nil), false
	for _, k := range n.keyKinds() {
		switch r := have.rotations[k]; {
		case r.Running():
			due = append(due, k)
			busy = busy || r.Step < fsm.KeyRest || r.Again
		case r.Step == fsm.KeyWanted:
			wanted = append(wanted, k)
		}
	}
	if !busy && len(wanted) > 0 {
		due = append(due, wanted[0])
	}
	return due
}

// askKeys asks all members that are alive how far they are.
func (n *Node) askKeys(ctx context.Context, members []fsm.NodeID) map[fsm.NodeID]nodeKeys {
	out := map[fsm.NodeID]nodeKeys{}
	var mu sync.Mutex // guards out
	var work supervise.WaitGroup
	for _, id := range members {
		if !n.alive(id) {
			continue
		}
		work.Go(func() {
			var told nodeKeys
			if id == n.cfg.Node {
				told = n.ownKeys()
			} else {
				if err := httpjson.Get(ctx, n.port.Client(), "https://"+string(id)+"/keys", &told); err != nil {
					n.log.Debug("a node does not say which keys it has", "node", id, "err", err)
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			out[id] = told
		})
	}
	work.Wait()
	return out
}

// keyWaits returns the members that have not carried out a step.
func (n *Node) keyWaits(told map[fsm.NodeID]nodeKeys, members []fsm.NodeID, kind fsm.KeyKind, r fsm.KeyRotation) []fsm.NodeID {
	out := []fsm.NodeID{}
	for _, id := range members {
		if told[id].Reached[kind] != (keyReached{r.ID, r.Step}) {
			out = append(out, id)
		}
	}
	return out
}

// nextKeyStep begins the step after r.Step. It is refused with ErrConflict if a node has joined since the members were asked, for that one may not
// have the key yet.
func (n *Node) nextKeyStep(ctx context.Context, kind fsm.KeyKind, asked uint64, r fsm.KeyRotation) error {
	return cluster.Update(ctx, n.control, func(d *fsm.Draft) error {
		c, _ := fsm.ReadCluster(d)
		have, _ := fsm.KeyRotations.Read(d, kind)
		if have.Rev != r.Rev || c.Rev != asked {
			return fsm.ErrConflict
		}
		steps := n.keyCare(kind).Steps()
		next := slices.Index(steps, r.Step) + 1 // KeyWanted is not among them
		if next < len(steps) {
			r.Step = steps[next]
			if r.Step == fsm.KeyUse {
				r.Since = n.clock.Now().Unix()
			}
			if err := n.keyCare(kind).Enter(d, &c, &r); err != nil {
				return err
			}
			fsm.SaveCluster(d, c)
		} else if r.Again {
			n.wantRotation(&r, r.AgainHasty)
		} else {
			r.Step = fsm.KeySettled
		}
		fsm.KeyRotations.Save(d, kind, r)
		return nil
	})
}

// keyRing implements operator.KeyRing.
type keyRing struct{ n *Node }

// Rotate records that the key in use is to be replaced, and reports whether it will be.
//
// A running rotation is sufficient until its new key is in use. After that, another one is queued. endSessions means
// that keys have leaked, possibly with one that is still being distributed, so it always gets a fresh key.
func (k keyRing) Rotate(d *fsm.Draft, kind fsm.KeyKind, endSessions bool) (replaced bool, err error) {
	if k.n.keyCare(kind) == nil {
		return false, fmt.Errorf("there are no keys of the kind %q: see `hive key list`", kind)
	}
	r, _ := fsm.KeyRotations.Read(d, kind)
	hasty := endSessions && kind == fsm.KeySeal
	r.Hasty, replaced = r.Hasty || hasty, true
	switch {
	case r.Step == fsm.KeySettled:
		k.n.wantRotation(&r, hasty)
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
func (n *Node) wantRotation(r *fsm.KeyRotation, hasty bool) {
	r.ID, r.Step, r.Began, r.Hasty, r.Until = rand.Text(), fsm.KeyWanted, n.clock.Now().Unix(), hasty, 0
	r.Again, r.AgainHasty = false, false
}

// Keys asks all nodes how far they are.
func (k keyRing) Keys(ctx context.Context) ([]admin.Key, error) {
	have, err := k.n.keyRecords()
	if err != nil {
		return nil, err
	}
	told := k.n.askKeys(ctx, have.members)
	var out []admin.Key
	for _, kind := range k.n.keyKinds() {
		r, care := have.rotations[kind], k.n.keyCare(kind)
		key := admin.Key{Kind: kind, Created: max(r.Since, have.cluster.Created)}
		care.Describe(have.cluster, &key)
		if kind == fsm.KeyCertificates {
			for _, t := range told {
				if key.Ends == 0 || t.Ends < key.Ends {
					key.Ends = t.Ends
				}
			}
		}
		if r.Step != fsm.KeySettled {
			steps := care.Steps()
			key.Rotation = &admin.KeyRotation{
				Began: r.Began, Step: keyStepText(r.Step), Done: max(slices.Index(steps, r.Step), 0), Of: len(steps), Waits: []fsm.NodeID{}, Down: []fsm.NodeID{}, Until: restsUntil(r),
				Again: r.Again, KeepsSessions: keepsSessions(kind, r),
			}
		}
		if r.Running() {
			key.Rotation.Waits = k.n.keyWaits(told, have.members, kind, r)
			for _, id := range key.Rotation.Waits {
				if !k.n.alive(id) {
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
		fsm.KeyWanted:  "waits for its turn",
		fsm.KeyAccept:  "all nodes get the new key",
		fsm.KeyUse:     "all nodes use the new key",
		fsm.KeyRenew:   "what the old key protects gets the new one",
		fsm.KeyRest:    "the old key opens sessions until they end",
		fsm.KeyDrop:    "all nodes forget the old key",
	}[s]
}
