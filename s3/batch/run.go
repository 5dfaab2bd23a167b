package batch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
)

const (
	retryInterval = 5 * time.Second // how often the leader looks at jobs that could not go on
	idleInterval  = time.Hour       // how often it looks when there is nothing to do
	kept          = 90 * 24 * time.Hour
	// atOnce is how many accounts' jobs run side by side, and parallel how many tasks of each.
	atOnce   = 4
	parallel = 8
	chunk    = 32 * parallel // tasks between two looks at the clock
	// A step of a job takes a fiftieth of the time that the job has taken so far, within these limits. So its progress is seen
	// early, and a long job does not end with thousands of files in its report.
	shortStep, longStep = 2 * time.Second, time.Minute
	// A job fails when more than half of more than this many tasks have failed. Source: Amazon S3 User Guide.
	enoughTasks = 1000
)

// jobFailure ends a job.
type jobFailure struct{ cause, why string }

func (e jobFailure) Error() string { return e.why }

// Run runs the jobs on the leader until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	busy := false
	return reconcile.Loop{
		Name: "s3-batch", Log: s.cfg.Log, Leader: s.cfg.Leads, Retry: retryInterval,
		Wake:  func() <-chan struct{} { return s.cfg.Control.Changed(fsm.BatchJobs) }, // also after one job's failure
		Reset: func() { busy = false },
		Reconcile: func(ctx context.Context) error {
			worked, err := s.round(ctx)
			busy = worked && err == nil
			return err
		},
		Next: func() time.Duration {
			switch {
			case busy:
				return 0
			case !s.cfg.Leads() && s.open(): // this node may become the leader
				return retryInterval
			}
			return idleInterval
		},
	}.Run(ctx)
}

// open tells whether a job is not over.
func (s *Service) open() (open bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, j := range fsm.BatchJobs.Scan(v, "") {
			open = open || !j.State.Over()
		}
		return nil
	})
	return open || err != nil
}

// round does a step of one job of each account. It returns whether there was anything to do.
func (s *Service) round(ctx context.Context) (worked bool, err error) {
	next := map[fsm.AccountID]fsm.BatchJob{}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		for _, j := range fsm.BatchJobs.Scan(v, "") {
			if supervise.Skips(ctx, s.resource(&j)) {
				continue
			}
			if best, ok := next[j.Account]; s.urgency(&j) > 0 && (!ok || s.before(&j, &best)) {
				next[j.Account] = j
			}
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	all := supervise.NewGroup() // one account's failure must not cancel the steps of others
	all.SetLimit(atOnce)
	for _, j := range next {
		all.Go(func() (err error) {
			supervise.Do(ctx, s.resource(&j), func() { err = s.step(ctx, j) })
			if err != nil {
				return fmt.Errorf("job %s: %w", shown(j.ID), err)
			}
			return nil
		})
	}
	return len(next) > 0, all.Wait()
}

func (s *Service) resource(j *fsm.BatchJob) supervise.Resource {
	return supervise.Record("batch job", shown(j.ID), j.Rev, fsm.BatchJobs.Revision(s.cfg.Control, j.ID))
}

// urgency returns 0 for a job with nothing to do. Short steps come before those of jobs that are running.
func (s *Service) urgency(j *fsm.BatchJob) int {
	if ending(j.State) {
		return 3
	}
	switch j.State {
	case fsm.JobNew, fsm.JobPreparing:
		return 2
	case fsm.JobReady, fsm.JobActive, fsm.JobPaused:
		return 1
	case fsm.JobComplete, fsm.JobFailed, fsm.JobCancelled:
		if s.cfg.Clock().Sub(time.UnixMilli(j.Ended)) > kept {
			return 1
		}
	}
	return 0
}

// before tells whether job a has its turn before b.
func (s *Service) before(a, b *fsm.BatchJob) bool {
	if x, y := s.urgency(a), s.urgency(b); x != y {
		return x > y
	}
	if a.Priority != b.Priority {
		return a.Priority > b.Priority
	}
	return a.Created < b.Created || a.Created == b.Created && a.ID < b.ID
}

// step brings a job forward.
func (s *Service) step(ctx context.Context, j fsm.BatchJob) error {
	if j.State.Over() {
		return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
			d := fsm.NewDraft(v)
			fsm.BatchJobs.Remove(d, j.ID)
			return d.Command(), nil
		})
	}
	o, err := readOrder(&j)
	if err != nil {
		return err
	}
	by := principal.Service{Name: Principal, SourceARN: *arnOf(s.cfg.Region, &j), SourceAccount: string(j.Account)}
	c, err := s.cfg.Assume(ctx, by, o.Role, "s3-batch-operations_"+shown(j.ID))
	if err == nil {
		switch j.State {
		case fsm.JobNew, fsm.JobPreparing:
			err = s.prepare(ctx, c, &j, o)
		case fsm.JobCancelling, fsm.JobFailing, fsm.JobCompleting:
			err = s.finish(ctx, c, &j, o)
		default:
			err = s.work(ctx, c, &j, o)
		}
	}
	failure, refused, bad := jobFailure{}, (*protocol.Error)(nil), badManifest{}
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, errOvertaken):
		return nil
	case errors.As(err, &bad):
		failure = jobFailure{"InvalidManifestContent", bad.why}
	case errors.As(err, &refused) && refused.Status < 500:
		failure = jobFailure{refused.Code, err.Error()}
	case !errors.As(err, &failure):
		return err
	}
	return s.fail(ctx, &j, failure)
}

// fail ends a job. One that has done tasks still gets its report.
func (s *Service) fail(ctx context.Context, j *fsm.BatchJob, failure jobFailure) error {
	return s.record(ctx, j, func(now *fsm.BatchJob, _ *fsm.Draft) {
		if now.Failure == "" {
			now.Failure, now.Why = failure.cause, failure.why
		}
		switch now.State {
		case fsm.JobCancelling:
			now.State = fsm.JobCancelled
		case fsm.JobFailing, fsm.JobCompleting:
			now.State = fsm.JobFailed
		default:
			now.State = fsm.JobFailing
			return
		}
		now.Ended = s.cfg.Clock().UnixMilli()
	})
}

// errOvertaken means that another node has brought the job forward, or that the job is gone.
var errOvertaken = errors.New("another node has updated the job")

// record changes a job that nobody else has brought forward. The client may have changed its state or priority meanwhile.
func (s *Service) record(ctx context.Context, j *fsm.BatchJob, set func(*fsm.BatchJob, *fsm.Draft)) error {
	return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		now, ok := fsm.BatchJobs.Read(d, j.ID)
		if !ok || now.Next != j.Next || now.Succeeded != j.Succeeded || now.Failed != j.Failed || now.State.Over() {
			return nil, errOvertaken
		}
		set(&now, d)
		fsm.BatchJobs.Save(d, j.ID, now)
		return d.Command(), nil
	})
}

// prepare reads the whole manifest, counts its tasks, and stores a generated one if that is wanted.
func (s *Service) prepare(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order) error {
	err := s.record(ctx, j, func(now *fsm.BatchJob, _ *fsm.Draft) {
		if now.State == fsm.JobNew {
			now.State = fsm.JobPreparing
		}
	})
	if err != nil {
		return err
	}
	if err := s.mayScan(ctx, c, o); err != nil {
		return err
	}
	tasks, err := s.tasks(ctx, c, j, o, fsm.JobPosition{})
	if err != nil {
		return err
	}
	wanted, total := s.newOutput(c, j, o), int64(0)
	for ; ; total++ {
		if total%chunk == 0 && (!s.cfg.Leads() || s.stopped(j.ID)) {
			return errOvertaken
		}
		t, err := tasks.next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = wanted.add(ctx, t)
		}
		if err != nil {
			return err
		}
	}
	key, etag, err := wanted.conclude(ctx)
	if err != nil {
		return err
	}
	return s.record(ctx, j, func(now *fsm.BatchJob, _ *fsm.Draft) {
		now.Total, now.Manifest, now.ETag = total, key, etag
		switch {
		case now.State != fsm.JobPreparing:
		case o.Confirm:
			now.State, now.Suspended = fsm.JobSuspended, s.cfg.Clock().UnixMilli()
		default:
			now.State = fsm.JobReady
		}
	})
}

// stopped tells whether a job has been cancelled or removed.
func (s *Service) stopped(id fsm.BatchJobID) (stopped bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		j, ok := fsm.BatchJobs.Get(v, id)
		stopped = !ok || j.State == fsm.JobCancelling || j.State.Over()
		return nil
	})
	return stopped || err != nil
}

// work does tasks for the time of one step, and records them.
func (s *Service) work(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order) error {
	if j.State != fsm.JobActive {
		if err := s.activate(ctx, j); err != nil {
			return err
		}
	}
	tasks, err := s.tasks(ctx, c, j, o, j.Next)
	if err != nil {
		return err
	}
	began := time.Now()
	limit := min(max(time.Duration(j.Active)*time.Millisecond/50, shortStep), longStep)
	done, ended := &rows{}, false
	for !ended && time.Since(began) < limit && !failing(j.Succeeded+done.good, j.Failed+done.bad) && s.cfg.Leads() && s.hasTurn(j) {
		if ended, err = s.chunk(ctx, c, o, tasks, done); err != nil {
			return err
		}
	}
	files, err := s.file(ctx, c, j, o, done)
	if err != nil {
		return err
	}
	return s.record(ctx, j, func(now *fsm.BatchJob, d *fsm.Draft) {
		now.Next, now.Active = tasks.at(), now.Active+time.Since(began).Milliseconds()
		now.Succeeded, now.Failed = now.Succeeded+done.good, now.Failed+done.bad
		for _, f := range files {
			fsm.JobReports.Save(d, fsm.JobReportKey(j.ID, now.Reports), f)
			now.Reports++
		}
		switch {
		case now.State == fsm.JobCancelling:
		case failing(now.Succeeded, now.Failed):
			now.State, now.Failure = fsm.JobFailing, "FailureThresholdExceeded"
			now.Why = "More than half of the job's tasks have failed: " + number(now.Failed) + " of " + number(now.Succeeded+now.Failed) + "."
		case ended:
			now.State, now.Total = fsm.JobCompleting, now.Succeeded+now.Failed
		}
	})
}

func failing(succeeded, failed int64) bool {
	return succeeded+failed > enoughTasks && failed > succeeded
}

// activate gives a job its turn. The other jobs of the account pause.
func (s *Service) activate(ctx context.Context, j *fsm.BatchJob) error {
	return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		for id, other := range fsm.BatchJobs.By(v, fsm.ByAccount, string(j.Account)) {
			switch {
			case other.ID == j.ID && (other.State == fsm.JobReady || other.State == fsm.JobPaused):
				other.State = fsm.JobActive
			case other.ID != j.ID && other.State == fsm.JobActive:
				other.State = fsm.JobPaused
			default:
				continue
			}
			fsm.BatchJobs.Save(d, fsm.BatchJobID(id), other)
		}
		return d.Command(), nil
	})
}

// hasTurn tells whether no other job of the account is to be worked on first.
func (s *Service) hasTurn(j *fsm.BatchJob) (turn bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		now, ok := fsm.BatchJobs.Get(v, j.ID)
		turn = ok && s.urgency(&now) == 1
		for _, other := range fsm.BatchJobs.By(v, fsm.ByAccount, string(j.Account)) {
			turn = turn && (other.ID == j.ID || s.urgency(&other) == 0 || !s.before(&other, &now))
		}
		return nil
	})
	return turn && err == nil
}

// chunk does some tasks side by side. It returns whether they were the last ones.
func (s *Service) chunk(ctx context.Context, c *principal.Caller, o *order, tasks source, done *rows) (ended bool, err error) {
	var todo []task
	for len(todo) < chunk {
		t, err := tasks.next(ctx)
		if errors.Is(err, io.EOF) {
			ended = true
			break
		}
		if err != nil {
			return false, err
		}
		todo = append(todo, t)
	}
	results := make([]result, len(todo))
	all, ctx := supervise.WithContext(ctx)
	all.SetLimit(parallel)
	for i, t := range todo {
		all.Go(func() (err error) {
			results[i], err = s.do(ctx, c, o, t)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return false, err
	}
	for _, r := range results {
		if err := done.add(r); err != nil {
			return false, err
		}
	}
	return ended, nil
}

// finish writes the report's manifest and ends the job.
func (s *Service) finish(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order) error {
	if err := s.conclude(ctx, c, j, o); err != nil {
		return err
	}
	return s.record(ctx, j, func(now *fsm.BatchJob, _ *fsm.Draft) {
		now.State = map[fsm.JobState]fsm.JobState{fsm.JobCancelling: fsm.JobCancelled, fsm.JobFailing: fsm.JobFailed, fsm.JobCompleting: fsm.JobComplete}[now.State]
		now.Ended = s.cfg.Clock().UnixMilli()
	})
}
