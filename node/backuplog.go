package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/raftnode"
)

// logSaver sends the committed entries of all groups to the place of the backups, while this node leads the control group and there is a
// schedule. It reads the log that the node has anyway, so no entry waits for it.
type logSaver struct {
	n    *Node
	wake chan struct{} // has room for one: send now

	mu     sync.Mutex // guards the fields below
	log    *archive.Log
	cfg    archive.LogConfig
	plan   fsm.BackupPlan
	sealed []*archive.Segment // that are not stored yet
	room   int64              // of sealed
	next   time.Time          // when the open segment ends
	blobs  []fsm.BlobRef      // that are not sent yet
	failed time.Time          // since when nothing can be sent; zero: it can
}

const (
	segmentEvery = time.Minute - logLook // it is looked at every logLook
	segmentMax   = 64 << 20              // bytes before they are compressed; a segment of more ends at once
	sealedMax    = 256 << 20             // bytes that wait on this node's disk while the place cannot be reached
	blobsMax     = 200_000               // that wait; the next backup sends the others
	// logLook is how often the groups' logs are read. They keep the last 32,768 entries at least.
	logLook = 5 * time.Second
	// logBusy is how many entries in that time make it look more often.
	logBusy  = 2000
	logRetry = 15 * time.Second // after a failure
	// logPatience is how long sending may fail until the plan says so.
	logPatience = 3 * time.Minute
)

func newLogSaver(n *Node) *logSaver { return &logSaver{n: n, wake: make(chan struct{}, 1)} }

// run saves the log until ctx ends.
func (s *logSaver) run(ctx context.Context) error {
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	work.Go(func() { s.sendAll(ctx) })
	defer s.stop()
	for {
		look := logLook
		if read, err := s.follow(ctx); err != nil && ctx.Err() == nil {
			s.tell(ctx, err)
			look = logRetry
		} else if read > logBusy {
			look = logLook / 5
		}
		select {
		case <-tick.After(look):
		case <-ctx.Done():
			return nil
		}
	}
}

// follow reads what is new, and ends the segment when it is time.
func (s *logSaver) follow(ctx context.Context) (read int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active, err := s.beginLocked(ctx); !active || err != nil {
		return 0, err
	}
	if time.Now().After(s.next) {
		return 0, s.endLocked(ctx)
	}
	return s.readLocked()
}

// begin makes sure that the log is saved from now on, if the plan asks for it. A backup that begins afterwards fits to it.
func (s *logSaver) begin(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.beginLocked(ctx)
	return err
}

func (s *logSaver) beginLocked(ctx context.Context) (active bool, err error) {
	if !s.n.control.IsLeader() {
		s.stopLocked()
		s.failed = time.Time{}
		return false, nil
	}
	var plan fsm.BackupPlan
	if err := s.n.control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil }); err != nil {
		return false, err
	}
	if plan.Every == 0 || plan.Suspended {
		s.stopLocked()
		return false, nil
	}
	if s.log != nil && s.plan.Recipient == plan.Recipient && samePlace(s.plan.To, plan.To) {
		s.plan = plan
		return true, nil
	}
	s.stopLocked()
	to, err := s.n.ownPlace(ctx, plan)
	if err != nil {
		return false, err
	}
	s.cfg = archive.LogConfig{
		To: to, Cluster: s.n.cfg.ClusterID, Version: cluster.Version, Recipient: plan.Recipient, Spool: s.n.opts.Dir,
		SealKeys: s.n.box.Keys,
	}
	ctx, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	log, err := archive.OpenLog(ctx, s.cfg)
	if err != nil {
		return false, err
	}
	s.log, s.plan, s.next = log, plan, time.Now().Add(segmentEvery)
	if len(log.Groups()) == len(s.n.groups) {
		_, err = s.readLocked()
		return err == nil, err
	}
	return true, s.skipLocked()
}

func samePlace(a, b fsm.BackupPlace) bool {
	return a.Directory == b.Directory && a.Endpoint == b.Endpoint && a.Bucket == b.Bucket && a.Prefix == b.Prefix && a.Region == b.Region &&
		a.AccessKey == b.AccessKey && a.CA == b.CA && string(a.Secret) == string(b.Secret)
}

// skipLocked goes on with what comes from now on. Entries are missing then, and a new backup is due.
func (s *logSaver) skipLocked() error {
	groups := make([]archive.Span, len(s.n.groups))
	for i, g := range s.n.groups {
		groups[i] = archive.Span{Group: g.id, To: g.Applied()}
	}
	segment, err := s.log.Begin(groups, s.n.clock.Now())
	if err != nil {
		s.stopLocked()
		return err
	}
	s.keepLocked(segment)
	return nil
}

// readLocked reads what the groups have committed.
func (s *logSaver) readLocked() (read int, err error) {
	for i, span := range s.log.Groups() {
		if s.room > sealedMax {
			return read, nil // the place cannot be reached: the groups' logs keep the rest as long as they can
		}
		g, err := s.n.groupOf(span.Group)
		if err != nil {
			return read, err
		}
		until, err := g.Entries(span.To, func(e fsm.Entry) error {
			read++
			var blobs []fsm.BlobRef
			if s.plan.Data && span.Group != fsm.ControlGroup {
				var err error
				if blobs, err = fsm.NewBlobs(e.Data); err != nil {
					return err
				}
			}
			return s.log.Add(i, e, blobs)
		})
		if errors.Is(err, raftnode.ErrCut) {
			s.n.log.Warn("entries of the log are gone that were not saved: a new backup is made", "err", err)
			return read, s.skipLocked()
		}
		if err != nil {
			s.stopLocked() // the segment may have half an entry
			return read, err
		}
		s.log.Reached(i, until)
	}
	if s.log.Size() > segmentMax {
		s.next = time.Time{}
	}
	return read, nil
}

// endLocked ends the segment with all that was acknowledged before now.
func (s *logSaver) endLocked(ctx context.Context) error {
	if s.room > sealedMax {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	now := s.n.clock.Now()
	if err := s.n.catchUp(ctx); err != nil {
		return err
	}
	if _, err := s.readLocked(); err != nil || s.log == nil {
		return err
	}
	segment, err := s.log.Seal(now, s.n.clocksApart(ctx))
	if err != nil {
		s.stopLocked()
		return err
	}
	s.keepLocked(segment)
	s.next = time.Now().Add(segmentEvery)
	return nil
}

func (s *logSaver) keepLocked(segment *archive.Segment) {
	s.sealed, s.room = append(s.sealed, segment), s.room+segment.Size()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// stop forgets what is not sent. The next leader reads it in its own log.
func (s *logSaver) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopLocked()
}

func (s *logSaver) stopLocked() {
	if s.log == nil {
		return
	}
	s.log.Close()
	for _, segment := range s.sealed {
		segment.Close() //nolint:errcheck // it has no name, and nobody reads it any more
	}
	s.log, s.sealed, s.room, s.blobs, s.failed = nil, nil, 0, nil, time.Time{}
}

// uncovered reports whether entries are missing behind the last backup, so that a new one is due.
func (s *logSaver) uncovered(plan fsm.BackupPlan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// No backup can follow a start that a wrong clock has dated in the future.
	return s.log != nil && plan.Done < s.log.Since().Unix() && s.log.Since().Sub(s.n.clock.Now()) < maxSkew
}

// sendAll stores segments, and then the blobs that they name.
func (s *logSaver) sendAll(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.send(ctx)
		if err == nil {
			err = s.sendBlobs(ctx)
		}
		var again <-chan time.Time
		if err != nil && ctx.Err() == nil {
			s.tell(ctx, err)
			again = tick.After(logRetry)
		}
		select {
		case <-s.wake:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (s *logSaver) first() *archive.Segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed) == 0 {
		return nil
	}
	return s.sealed[0]
}

func (s *logSaver) send(ctx context.Context) error {
	for segment := s.first(); segment != nil; segment = s.first() {
		if err := segment.Put(ctx); err != nil {
			if s.first() != segment {
				continue // it was given up meanwhile
			}
			return err
		}
		s.sent(segment)
		s.tell(ctx, nil)
	}
	return nil
}

func (s *logSaver) sent(segment *archive.Segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed) == 0 || s.sealed[0] != segment {
		return
	}
	s.sealed, s.room = s.sealed[1:], s.room-segment.Size()
	if left := blobsMax - len(s.blobs); left < len(segment.Blobs) {
		s.n.log.Warn("too many new objects to save them each minute: the next backup does it", "left", len(segment.Blobs)-left)
		segment.Blobs = segment.Blobs[:left]
	}
	s.blobs = append(s.blobs, segment.Blobs...)
	segment.Close() //nolint:errcheck // it is stored
}

// blobsAtOnce is how many blobs are sent until it is looked whether a segment waits.
const blobsAtOnce = 1000

func (s *logSaver) sendBlobs(ctx context.Context) error {
	store := s.n.blobs.store.Load()
	for store != nil {
		s.mu.Lock()
		some, to := s.blobs[:min(len(s.blobs), blobsAtOnce)], s.cfg
		s.mu.Unlock()
		if len(some) == 0 {
			return nil
		}
		left, err := archive.SendBlobs(ctx, to, savedBlobs{store}, some)
		s.mu.Lock()
		if len(s.blobs) > 0 && s.blobs[0].ID == some[0].ID { // otherwise they were given up meanwhile
			s.blobs = append(s.blobs[len(some):], left...) // others first: it may be one whose nodes are away
		}
		s.mu.Unlock()
		if err != nil {
			return fmt.Errorf("new objects: %w", err)
		}
		if err := s.send(ctx); err != nil {
			return err
		}
	}
	return nil
}

// logFailure begins the plan's cause when the log cannot be saved.
const logFailure = "what has changed since the last backup cannot be saved: "

// tell records in the plan that nothing can be saved for a while, or that it is saved again.
func (s *logSaver) tell(ctx context.Context, failure error) {
	s.mu.Lock()
	if failure == nil {
		s.failed = time.Time{}
	} else if s.failed.IsZero() {
		s.failed = time.Now()
	}
	late := !s.failed.IsZero() && time.Since(s.failed) > logPatience
	s.mu.Unlock()
	if failure != nil {
		s.n.log.Info("the log is saved later", "err", failure)
	}
	var plan fsm.BackupPlan
	err := s.n.control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil })
	told := strings.HasPrefix(plan.Cause, logFailure)
	if err == nil && (late && plan.Failed == 0 || told && failure == nil) {
		err = s.n.changeBackupPlan(ctx, func(p *fsm.BackupPlan) {
			if p.Failed, p.Cause = 0, ""; late {
				p.Failed, p.Cause = s.n.clock.Now().Unix(), logFailure+failure.Error()
			}
		})
	}
	if err != nil {
		s.n.log.Debug("the plan does not say how the log is saved", "err", err)
	}
}
