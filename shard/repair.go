package shard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"hive/fsm"
)

// repairs records which shards are known to be missing or rotten, on this node and on others.
type repairs struct {
	// Holders of these two wait for other nodes. Unlike with a mutex, the wait for them ends with its context.
	mending *semaphore.Weighted // held while queued shards are mended
	walking *semaphore.Weighted // held by Repair: a second call finds what the first one has mended

	due chan struct{} // has a token when a full repair is due

	mu    sync.Mutex // guards the fields below
	own   map[ID]Ref
	rot   map[slot]struct{}         // rotten records of this node
	tell  map[fsm.NodeID]map[ID]Ref // blobs that other nodes should check
	full  Progress                  // the last full repair
	scrub Progress                  // the last scrub
	lost  map[ID]Ref                // live blobs with too few shards left
	wake  chan struct{}             // has a token when there is something to do
}

// maxQueued limits each queue. The next read or scrub finds again what was dropped.
const maxQueued = 100_000

func (r *repairs) init() {
	r.own, r.tell, r.rot = map[ID]Ref{}, map[fsm.NodeID]map[ID]Ref{}, map[slot]struct{}{}
	r.lost = map[ID]Ref{}
	r.mending, r.walking = semaphore.NewWeighted(1), semaphore.NewWeighted(1)
	r.wake, r.due = make(chan struct{}, 1), make(chan struct{}, 1)
}

func (r *repairs) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// add queues a blob whose shard on this node is to be checked.
func (r *repairs) add(ref Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.own) < maxQueued {
		r.own[ref.ID] = ref
		r.poke()
	}
}

// addRotten queues a rotten record of this node.
func (r *repairs) addRotten(s slot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.rot) < maxQueued {
		r.rot[s] = struct{}{}
		r.poke()
	}
}

// takeRotten removes and returns the queued rotten records.
func (r *repairs) takeRotten() map[slot]struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	rot := r.rot
	r.rot = map[slot]struct{}{}
	return rot
}

// take removes and returns the queued blobs.
func (r *repairs) take() (own []Ref, tell map[fsm.NodeID]map[ID]Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ref := range r.own {
		own = append(own, ref)
	}
	tell = r.tell
	r.own, r.tell = map[ID]Ref{}, map[fsm.NodeID]map[ID]Ref{}
	return own, tell
}

// reportMissing asks a node to check its shard of a blob.
func (s *Store) reportMissing(node fsm.NodeID, ref Ref) {
	if node == s.cfg.Node {
		s.repair.add(ref)
		return
	}
	r := &s.repair
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tell[node] == nil {
		r.tell[node] = map[ID]Ref{}
	}
	if len(r.tell[node]) < maxQueued {
		r.tell[node][ref.ID] = ref
		r.poke()
	}
}

// Progress is the progress of a repair or scrub of this node's shards.
type Progress struct {
	What    string // "repair", "scrub", "" when none has run
	Running bool
	Done    int64 // shards checked
	Total   int64 // shards to check, as far as known
	Bytes   int64 // bytes read or rebuilt
	Mended  int64
	Failed  int64 // shards that could not be mended now; the next repair or scrub tries again
	Began   time.Time
	Rate    float64 // bytes per second
}

// Progress returns the progress of the repair or scrub that began last.
func (s *Store) Progress() Progress {
	s.repair.mu.Lock()
	defer s.repair.mu.Unlock()
	if s.repair.scrub.Began.After(s.repair.full.Began) {
		return s.repair.scrub
	}
	return s.repair.full
}

// progress changes p, which is one of those in s.repair.
func (s *Store) progress(p *Progress, change func(*Progress)) {
	s.repair.mu.Lock()
	defer s.repair.mu.Unlock()
	change(p)
	if took := s.cfg.Now().Sub(p.Began).Seconds(); took > 0 {
		p.Rate = float64(p.Bytes) / took
	}
}

// RepairBlob mends this node's shards of a blob if they are missing or rotten, and reports whether it had to. It
// returns ErrUnavailable while too few nodes answer, and ErrLost.
func (s *Store) RepairBlob(ctx context.Context, ref Ref) (mended bool, err error) {
	return s.repairBlob(ctx, ref, nil)
}

func (s *Store) repairBlob(ctx context.Context, ref Ref, limit *throttle) (mended bool, err error) {
	ref = s.grown(ref)
	p, shard, err := s.lacking(ref)
	if err != nil || shard < 0 {
		return false, err
	}
	key, err := s.keyOf(ctx, ref, p)
	if err != nil {
		return false, err
	}
	return true, s.rebuildAdmitted(ctx, rebuilding{
		ref: ref, key: key, shard: uint8(shard), to: s.cfg.Node, kind: putRecord, limit: limit,
	})
}

// lacking returns a blob's places, and the shard that this node has to rebuild or -1.
func (s *Store) lacking(ref Ref) (p places, shard int, err error) {
	if ref.Size == 0 {
		return p, -1, nil
	}
	if err := checkRef(ref); err != nil {
		return p, -1, err
	}
	if p, err = s.partition(ref); err != nil {
		return p, -1, err
	}
	if shard = slices.Index(p.nodes, s.cfg.Node); shard >= 0 {
		if h, ok := s.ownShard(ref, uint8(shard)); ok && !h.Hint {
			return p, -1, nil
		}
	}
	return p, shard, nil
}

// ownShard describes this node's copy of a shard and reports whether it is complete.
func (s *Store) ownShard(ref Ref, shard uint8) (Held, bool) {
	h, _ := s.local.shardHeld(ref.ID, shard)
	return h, h.Whole && h.Records == shapeOf(ref).bands()
}

// keyOf asks the nodes that have shards of a blob for the hash of its key. It returns ErrLost if none has a complete
// shard, and ErrUnavailable if some did not answer.
func (s *Store) keyOf(ctx context.Context, ref Ref, p places) (keyHash, error) {
	cause := ErrLost
	var errs []error
	for _, node := range p.everywhere() {
		if node != s.cfg.Node && !s.health.up(node) {
			cause = ErrUnavailable
			errs = append(errs, fmt.Errorf("node %s is down", node))
			continue
		}
		answers, err := s.heldOn(ctx, node, []ID{ref.ID})
		if err != nil {
			cause = ErrUnavailable
			errs = append(errs, err)
			continue
		}
		for _, h := range answers[0] {
			if h.Whole {
				return h.Key, nil
			}
		}
	}
	return keyHash{}, errors.Join(fmt.Errorf("blob %v: %w", ref.ID, cause), errors.Join(errs...))
}

// Repair checks every live blob and mends this node's shards. It is for a disk that was lost or replaced.
//
// It skips blobs that cannot be mended now and returns an error with their number. Blobs that can never be mended,
// because too few shards are left, are counted by Health. Repair can be interrupted and started again: it skips
// complete shards.
func (s *Store) Repair(ctx context.Context) error {
	if err := s.repair.walking.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("repair: %w", err)
	}
	defer s.repair.walking.Release(1)
	w := s.local.wounds()
	if s.cfg.Live != nil {
		if err := s.repairAll(ctx); err != nil {
			return fmt.Errorf("repair: %w", err)
		}
	}
	if err := s.local.heal(ctx, w); err != nil {
		return fmt.Errorf("cannot record that the repair finished, so a restart will repeat it: %w", err)
	}
	return nil
}

func (s *Store) repairAll(ctx context.Context) error {
	p := &s.repair.full
	s.progress(p, func(p *Progress) { *p = Progress{What: "repair", Running: true, Began: s.cfg.Now()} })
	defer s.progress(p, func(p *Progress) { p.Running = false })
	var total int64
	if err := s.liveShare(ctx, func(Ref) bool { total++; return ctx.Err() == nil }); err != nil {
		return err
	}
	s.progress(p, func(p *Progress) { p.Total = total })
	pass := &repairPass{s: s, limit: newThrottle(s.cfg.repairRate), lost: map[ID]struct{}{}}
	if err := errors.Join(pass.run(ctx), ctx.Err()); err != nil {
		return err
	}
	if pass.failed != nil {
		return fmt.Errorf("%d shards could not be repaired yet: %w", s.Health().Repair.Failed, pass.failed)
	}
	_, err := s.setLost(ctx, pass.lost)
	return err
}

// setLost records the blobs that a repair could not mend, and returns them: those of lost that were not deleted in the meantime.
func (s *Store) setLost(ctx context.Context, lost map[ID]struct{}) (live map[ID]Ref, err error) {
	live = map[ID]Ref{}
	if len(lost) > 0 {
		err := s.liveShare(ctx, func(ref Ref) bool {
			if _, is := lost[ref.ID]; is {
				live[ref.ID] = ref
			}
			return ctx.Err() == nil
		})
		if err != nil {
			return nil, err
		}
	}
	for id := range live {
		s.log.Error("cannot repair blob: too few shards remain", "blob", id)
	}
	s.repair.mu.Lock()
	defer s.repair.mu.Unlock()
	s.repair.lost = maps.Clone(live)
	return live, ctx.Err()
}

// found removes blobs from those that are lost, because they were mended or deleted.
func (r *repairs) found(ids ...ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		delete(r.lost, id)
	}
}

// giveWay waits a moment after an error, so that not every blob causes a request to a node that is down.
func (s *Store) giveWay(ctx context.Context, err error) bool {
	return err == nil || !errors.Is(err, ErrUnavailable) || pause(ctx, 10*time.Millisecond)
}

// Damage returns the damage that was found in the segment files when the store was opened. It is empty after a full
// repair.
func (s *Store) Damage() []Damage {
	var out []Damage
	for _, d := range s.local.served() {
		d.mu.RLock()
		out = append(out, d.damage...)
		d.mu.RUnlock()
	}
	return out
}

// mendQueued mends the shards that reads have reported, and tells other nodes which of theirs to check.
func (s *Store) mendQueued(ctx context.Context) {
	if s.repair.mending.Acquire(ctx, 1) != nil {
		return // the queues keep their entries
	}
	defer s.repair.mending.Release(1)
	s.identifyRotten()
	own, tell := s.repair.take()
	for _, ref := range own {
		mended, err := s.RepairBlob(ctx, ref)
		if err == nil {
			s.repair.found(ref.ID)
		}
		switch {
		case err != nil && ctx.Err() == nil:
			s.log.Warn("cannot repair shard; will retry on the next read or scrub", "blob", ref.ID, "cause", err)
		case mended:
			s.log.Info("shard repaired", "blob", ref.ID)
		}
	}
	for node, refs := range tell {
		if !s.health.up(node) {
			continue
		}
		batch := make([]Ref, 0, len(refs))
		for _, ref := range refs {
			batch = append(batch, ref)
		}
		for chunk := range slices.Chunk(batch, maxBatch) {
			limited, cancel := context.WithTimeout(ctx, s.cfg.WriteHedge)
			err := s.note(limited, node, s.cfg.Peers.Mend(limited, node, chunk))
			cancel()
			if err != nil {
				s.log.Info("cannot notify node of missing shards; will retry on the next read",
					"node", node, "cause", err)
				break
			}
		}
	}
}

// identifyRotten finds the blobs of rotten records from the header of the shard's last record. If that record is rotten
// too, the next read or scrub identifies the blob.
func (s *Store) identifyRotten() {
	table, err := s.tables.get()
	if err != nil {
		return
	}
	for rot := range s.repair.takeRotten() {
		for _, d := range s.local.served() {
			if ref, ok := d.refOf(rot, table); ok {
				s.repair.add(ref)
			}
		}
	}
}

// refOf reads the blob's Ref from the last record of a shard.
func (d *disk) refOf(s slot, table *Table) (Ref, bool) {
	for seq := s.seq(); ; seq++ {
		p, ok := d.lookup(slotOf(s.id, s.shard(), seq))
		if !ok {
			return Ref{}, false
		}
		if !p.final() {
			continue
		}
		seg, ok := d.pin(p.segment)
		if !ok {
			return Ref{}, false
		}
		h, _, err := seg.readHeader(p.off, p.length(), make([]byte, recordRoom))
		err = errors.Join(err, seg.drop())
		ref := Ref{ID: h.id, Partition: table.partitionOf(h.key, h.k), K: h.k, M: h.m, Size: h.size}
		return ref, err == nil && checkRef(ref) == nil
	}
}

// maxBatch is how many blobs one request asks about or deletes.
const maxBatch = 512
