package backup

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
	"hive/node/timesync"
	"hive/raftnode"
)

// logShipper sends the committed entries of all groups to the backup location while this node leads the control group
// and a schedule exists. It reads the replicas' logs, so it delays no proposal.
type logShipper struct {
	m    *Manager
	wake chan struct{} // triggers sending

	mu      sync.Mutex // guards the fields below
	log     *archive.Log
	cfg     archive.LogConfig
	plan    fsm.BackupPlan
	sealed  []*archive.Segment // that are not stored yet
	spooled int64              // of sealed
	next    time.Time          // when the open segment ends
	blobs   []fsm.BlobRef      // that are not sent yet
	failed  time.Time          // since when nothing can be sent; zero: it can
}

const (
	segmentEvery = time.Minute - logPoll // checked every logPoll
	segmentMax   = 64 << 20              // bytes before they are compressed; a segment of more ends at once
	sealedMax    = 256 << 20             // bytes that wait on this node's disk while the place cannot be reached
	blobsMax     = 200_000               // that wait; the next backup sends the others
	// logPoll is how often the groups' logs are read. They keep the last 32,768 entries, or at a high rate 256 MiB.
	logPoll = 5 * time.Second
	// logBusy is the number of entries per poll above which polling speeds up.
	logBusy  = 2000
	logRetry = 15 * time.Second // after a failure
	// logTimeout is how long sending may fail before the plan records the failure.
	logTimeout = 3 * time.Minute
)

// ShipLog ships the Raft logs while this node is the leader, until ctx ends.
func (m *Manager) ShipLog(ctx context.Context) error {
	s := m.shipper
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	work.Go(func() { s.sendAll(ctx) })
	defer s.stop()
	for {
		interval := logPoll
		if read, err := s.follow(ctx); err != nil && ctx.Err() == nil {
			s.recordOutcome(ctx, err)
			interval = logRetry
		} else if read > logBusy {
			interval = logPoll / 5
		}
		select {
		case <-tick.After(interval):
		case <-ctx.Done():
			return nil
		}
	}
}

// follow reads what is new, and ends the segment when it is time.
func (s *logShipper) follow(ctx context.Context) (read int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active, err := s.beginLocked(ctx); !active || err != nil {
		return 0, err
	}
	if time.Now().After(s.next) {
		return 0, s.endLocked(ctx)
	}
	return s.readLocked(ctx)
}

// begin starts log shipping if the plan requires it, so that the log covers any backup that starts afterwards.
func (s *logShipper) begin(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.beginLocked(ctx)
	return err
}

func (s *logShipper) beginLocked(ctx context.Context) (active bool, err error) {
	if !s.m.cfg.Control.IsLeader() {
		s.stopLocked()
		s.failed = time.Time{}
		return false, nil
	}
	var plan fsm.BackupPlan
	if err := s.m.cfg.Control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil }); err != nil {
		return false, err
	}
	if plan.Every == 0 || plan.Suspended {
		s.stopLocked()
		return false, nil
	}
	if s.log != nil && s.plan.Recipient == plan.Recipient && sameLocation(s.plan.To, plan.To) {
		s.plan = plan
		return true, nil
	}
	s.stopLocked()
	to, err := s.m.openLocation(ctx, plan)
	if err != nil {
		return false, err
	}
	s.cfg = archive.LogConfig{
		To: to, Cluster: s.m.cfg.Cluster, Version: cluster.Version, Recipient: plan.Recipient, Spool: s.m.cfg.Spool,
		Era: s.m.cfg.Era, SealKeys: s.m.cfg.Sealer.Keys, Level: s.m.level,
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	log, err := archive.OpenLog(ctx, s.cfg)
	if err != nil {
		return false, err
	}
	s.log, s.plan, s.next = log, plan, time.Now().Add(segmentEvery)
	if len(log.Groups()) > 0 {
		_, err = s.readLocked(ctx)
		return err == nil, err
	}
	return true, s.skipLocked(ctx)
}

func sameLocation(a, b fsm.BackupPlace) bool {
	return a.Directory == b.Directory && a.Endpoint == b.Endpoint && a.Bucket == b.Bucket && a.Prefix == b.Prefix &&
		a.Region == b.Region && a.AccessKey == b.AccessKey && a.CA == b.CA && string(a.Secret) == string(b.Secret)
}

// skipLocked resumes at the current end of the logs. That leaves a gap, so a new backup is due.
func (s *logShipper) skipLocked(ctx context.Context) error {
	groups, err := s.m.logEnds(ctx)
	if err != nil {
		if len(s.log.Groups()) == 0 {
			s.stopLocked() // it has not begun
		}
		return err
	}
	segment, err := s.log.Begin(groups, s.m.cfg.Clock.Now())
	if err != nil {
		s.stopLocked()
		return err
	}
	s.enqueueLocked(segment)
	return nil
}

// readLocked reads all that the groups have acknowledged.
func (s *logShipper) readLocked(ctx context.Context) (read int, err error) {
	if s.spooled > sealedMax {
		return 0, nil // the location is unreachable: the groups' logs keep the rest as long as they can
	}
	r := logReader{m: s.m, blobs: s.plan.Data, log: s.log}
	switch err = r.readAll(ctx); {
	case r.broken != nil:
		s.stopLocked()
		return r.entries, r.broken
	case errors.Is(err, raftnode.ErrCut):
		s.m.cfg.Log.Warn("log entries were compacted before they were backed up; creating a new backup", "err", err)
		return r.entries, s.skipLocked(ctx)
	case s.log.Size() > segmentMax:
		s.next = time.Time{}
	}
	return r.entries, err
}

// endLocked ends the segment with all that was acknowledged before now.
func (s *logShipper) endLocked(ctx context.Context) error {
	if s.spooled > sealedMax {
		return nil
	}
	if s.log.Size() > segmentMax { // it must not grow further while an unreachable group keeps it from ending
		if _, err := s.m.logEnds(ctx); err != nil {
			return err
		}
	}
	now := s.m.cfg.Clock.Now()
	if _, err := s.readLocked(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	segment, err := s.log.Seal(now, s.m.cfg.ClockSpread(ctx))
	if err != nil {
		s.stopLocked()
		return err
	}
	s.enqueueLocked(segment)
	s.next = time.Now().Add(segmentEvery)
	return nil
}

func (s *logShipper) enqueueLocked(segment *archive.Segment) {
	s.sealed, s.spooled = append(s.sealed, segment), s.spooled+segment.Size()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// stop forgets what is not sent. The next leader reads it again.
func (s *logShipper) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopLocked()
}

func (s *logShipper) stopLocked() {
	if s.log == nil {
		return
	}
	s.log.Close()
	for _, segment := range s.sealed {
		segment.Close() //nolint:errcheck // it has no name, and nobody reads it any more
	}
	s.log, s.sealed, s.spooled, s.blobs, s.failed = nil, nil, 0, nil, time.Time{}
}

// hasGap reports whether entries after the last backup are missing, so that a new one is due.
func (s *logShipper) hasGap(plan fsm.BackupPlan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// No backup can follow a start that a wrong clock has dated in the future.
	return s.log != nil && plan.Done < s.log.Since().Unix() && s.log.Since().Sub(s.m.cfg.Clock.Now()) < timesync.MaxSkew
}

// sendAll stores segments, and then the blobs that they name.
func (s *logShipper) sendAll(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.send(ctx)
		if err == nil {
			err = s.sendBlobs(ctx)
		}
		var again <-chan time.Time
		if err != nil && ctx.Err() == nil {
			s.recordOutcome(ctx, err)
			again = tick.After(logRetry)
		}
		select {
		case <-s.wake:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (s *logShipper) first() *archive.Segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed) == 0 {
		return nil
	}
	return s.sealed[0]
}

func (s *logShipper) send(ctx context.Context) error {
	for segment := s.first(); segment != nil; segment = s.first() {
		if err := segment.Put(ctx); err != nil {
			if s.first() != segment {
				continue // it was given up meanwhile
			}
			return err
		}
		s.sent(segment)
		s.recordOutcome(ctx, nil)
	}
	return nil
}

func (s *logShipper) sent(segment *archive.Segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed) == 0 || s.sealed[0] != segment {
		return
	}
	s.sealed, s.spooled = s.sealed[1:], s.spooled-segment.Size()
	if left := blobsMax - len(s.blobs); left < len(segment.Blobs) {
		s.m.cfg.Log.Warn("too many new objects for continuous backup; the next full backup will include them",
			"left", len(segment.Blobs)-left)
		segment.Blobs = segment.Blobs[:left]
	}
	s.blobs = append(s.blobs, segment.Blobs...)
	segment.Close() //nolint:errcheck // it is stored
}

// blobBatch is the number of blobs sent between checks for a waiting segment.
const blobBatch = 1000

func (s *logShipper) sendBlobs(ctx context.Context) error {
	store := s.m.cfg.Store.Load()
	for store != nil {
		s.mu.Lock()
		some, to := s.blobs[:min(len(s.blobs), blobBatch)], s.cfg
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

// logFailure prefixes the plan's cause when log shipping fails.
const logFailure = "what has changed since the last backup cannot be saved: "

// recordOutcome records in the plan that nothing can be saved for a while, or that it is saved again.
func (s *logShipper) recordOutcome(ctx context.Context, failure error) {
	s.mu.Lock()
	if failure == nil {
		s.failed = time.Time{}
	} else if s.failed.IsZero() {
		s.failed = time.Now()
	}
	late := !s.failed.IsZero() && time.Since(s.failed) > logTimeout
	s.mu.Unlock()
	if failure != nil {
		s.m.cfg.Log.Info("log backup postponed", "err", failure)
	}
	var plan fsm.BackupPlan
	err := s.m.cfg.Control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil })
	reported := strings.HasPrefix(plan.Cause, logFailure)
	if err == nil && (late && plan.Failed == 0 || reported && failure == nil) {
		err = s.m.updatePlan(ctx, func(p *fsm.BackupPlan) {
			if p.Failed, p.Cause = 0, ""; late {
				p.Failed, p.Cause = s.m.cfg.Clock.Now().Unix(), logFailure+failure.Error()
			}
		})
	}
	if err != nil {
		s.m.cfg.Log.Debug("cannot record the log backup status", "err", err)
	}
}
