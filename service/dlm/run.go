package dlm

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service/dlm/dlmfsm"
)

const (
	// sweepEvery is the time between two looks at what becomes of snapshots as they grow older. Each run looks too.
	sweepEvery = time.Hour
	// retryEvery and maxTries bound how often a run is tried again whose volumes could not be reached.
	retryEvery = time.Minute
	maxTries   = 60
	// maxAtOnce is how many snapshots a run takes at the same time.
	maxAtOnce = 8
	// maxMessage is the length of a policy's StatusMessage.
	maxMessage = 500
)

// errFollows ends a run on a node that does not lead any more. The next leader completes it.
var errFollows = errors.New("another node leads the control group now")

// Controller returns the loop that executes all lifecycle policies.
func (s *Service) Controller() reconcile.Loop {
	var swept time.Time
	pass := func(ctx context.Context) error { return s.reconcileAll(ctx, &swept) }
	return s.cfg.Controller("dlm", pass, dlmfsm.SnapshotPolicies)
}

// reconcileAll runs the schedules that are due. swept is when the snapshots were last looked at.
func (s *Service) reconcileAll(ctx context.Context, swept *time.Time) error {
	var all []dlmfsm.SnapshotPolicy
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range dlmfsm.SnapshotPolicies.Scan(v, "") {
			if a, ok := fsm.AccountOf(v, x.Account); ok && !a.Suspended && x.Enabled {
				all = append(all, x)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	now := s.cfg.Clock()
	sweeps := now.Sub(*swept).Abs() >= sweepEvery
	if sweeps {
		*swept = now
	}
	for _, x := range all {
		current := dlmfsm.SnapshotPolicies.Revision(s.cfg.Control, x.ID)
		policy := supervise.Record("lifecycle policy", x.ID, x.Rev, current)
		for i, run := range x.Runs {
			var err error
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case run.Due != 0 && run.Due <= now.UnixMilli() && run.Retry <= now.UnixMilli():
				supervise.Do(ctx, policy, func() { err = s.run(ctx, x.ID, i) })
			case sweeps:
				supervise.Do(ctx, policy, func() { err = errors.Join(s.sweep(ctx, &x, i), s.reschedule(ctx, &x, i)) })
			}
			if err != nil && ctx.Err() == nil {
				s.cfg.Log.WarnContext(ctx, "cannot run lifecycle policy; will retry", "policy", x.ID, "account", x.Account, "err", err)
			}
		}
	}
	return nil
}

// execution is one schedule of a policy, as it is carried out.
type execution struct {
	*Service
	dlmfsm.SnapshotPolicy
	schedule types.Schedule
	details  *types.PolicyDetails
	at       int // of the schedule
	role     *principal.Caller
	now      time.Time
}

// begin prepares a schedule. The error is a refusal if the policy's role cannot be assumed.
func (s *Service) begin(ctx context.Context, x dlmfsm.SnapshotPolicy, at int) (*execution, error) {
	d, err := detailsOf(&x)
	if err != nil {
		return nil, err
	}
	e := &execution{Service: s, SnapshotPolicy: x, schedule: schedules(d)[at], details: d, at: at, now: s.cfg.Clock()}
	by := principal.Service{Name: Principal, SourceARN: x.ARN(s.cfg.Region), SourceAccount: string(x.Account)}
	e.role, err = s.cfg.Assume(ctx, by, x.Role, string(x.ID))
	return e, err
}

// run carries out a schedule that is due, and records that it has. A leader that takes over finds it due still and repeats it, which takes no
// snapshot twice.
func (s *Service) run(ctx context.Context, id dlmfsm.SnapshotPolicyID, at int) error {
	var x dlmfsm.SnapshotPolicy
	err := s.steps.Read(ctx, func(v *fsm.View) error { // a new leader may have an old state yet
		x, _ = dlmfsm.SnapshotPolicies.Get(v, id)
		return nil
	})
	if err != nil || !x.Enabled || at >= len(x.Runs) || x.Runs[at].Due == 0 || x.Runs[at].Due > s.cfg.Clock().UnixMilli() {
		return err
	}
	e, err := s.begin(ctx, x, at)
	if e == nil {
		return err
	}
	if err == nil {
		err = cmp.Or(e.take(ctx), e.tend(ctx), e.expire(ctx))
	}
	if ctx.Err() != nil || !s.cfg.Leads() {
		return nil // as for errFollows
	}
	return e.finish(ctx, err)
}

// finish records the end of a run, or that it has to be tried again.
func (e *execution) finish(ctx context.Context, failed error) error {
	message := ""
	if failed != nil {
		message = reason(failed)
		e.cfg.Log.WarnContext(ctx, "lifecycle policy run failed", "policy", e.ID, "schedule", *e.schedule.Name, "account", e.Account, "err", failed)
	}
	return e.steps.Change(ctx, func(d *fsm.Draft) error {
		x, ok := dlmfsm.SnapshotPolicies.Read(d, e.ID)
		if !ok || string(x.Details) != string(e.Details) || x.Runs[e.at] != e.Runs[e.at] {
			return nil // it was changed meanwhile
		}
		run := &x.Runs[e.at]
		if failed != nil && !refused(failed) && run.Tries < maxTries {
			run.Tries++
			run.Retry = e.cfg.Clock().Add(retryEvery).UnixMilli()
		} else {
			done := max(run.Due, e.cfg.Clock().UnixMilli()) // what was missed until now is not made up for
			*run = dlmfsm.PolicyRun{Due: due(e.schedule.CreateRule, time.UnixMilli(done))}
			x.Failure = message
		}
		dlmfsm.SnapshotPolicies.Save(d, x.ID, x)
		return nil
	})
}

// refused tells whether another try would have the same result.
func refused(err error) bool {
	e := (*protocol.Error)(nil)
	return errors.As(err, &e) && e.Status < http.StatusInternalServerError
}

// reason returns the message of a policy that has failed.
func reason(err error) string {
	e, text := (*protocol.Error)(nil), err.Error()
	if errors.As(err, &e) {
		text, _, _ = strings.Cut(e.Message, ". Encoded authorization failure message: ") // nobody could read it here
		if e.Code == "AccessDenied" || e.Code == "UnauthorizedOperation" {
			text = "Role provided does not have sufficient permissions. " + text
		}
	}
	if len(text) > maxMessage {
		text = strings.ToValidUTF8(text[:maxMessage-len("…")], "") + "…"
	}
	return text
}

// each calls do for all values, several at a time, and returns one of the errors: a refusal only if there is no other.
func each[T any](all []T, do func(T) error) error {
	var mu sync.Mutex // guards failed
	var failed error
	var running supervise.WaitGroup
	places := make(chan struct{}, maxAtOnce)
	for _, x := range all {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			if err := do(x); err != nil {
				mu.Lock()
				defer mu.Unlock()
				if failed == nil || refused(failed) && !refused(err) {
					failed = err
				}
			}
		})
	}
	running.Wait()
	return failed
}
