package route53

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service/cloudwatch/alarmfsm"
)

// maxProbes bounds the leader's concurrent connections. One account can use at most maxHealthChecks of them.
const maxProbes = 1024

// Controllers returns the loops that probe endpoints, and that follow alarms and child health checks.
func (s *Service) Controllers() []reconcile.Loop {
	p := &prober{Service: s}
	probes := s.Controller("route53-probes", p.pass)
	probes.Interval, probes.Reset = time.Second, func() { p.progress = nil }
	return []reconcile.Loop{probes, s.Controller("route53-health", s.follow, fsm.DNSHealthChecks, alarmfsm.Alarms)}
}

func allChecks(v *fsm.View) (out []*healthCheck, err error) {
	for _, record := range fsm.DNSHealthChecks.Scan(v, "") {
		x, err := decodeCheck(record)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

func (s *Service) observe(x *healthCheck, o fsm.HealthObservation) {
	if o.Time = x.Observed.Time; o == x.Observed {
		return
	}
	o.Time = s.Clock().UnixMilli()
	if x.Observed = o; o.Failed {
		x.LastFailure = o
	}
}

// evaluate derives the status from other records and the last probe. It reports whether the record has changed.
func (s *Service) evaluate(v *fsm.View, x *healthCheck) bool {
	observed, unhealthy := x.Observed, x.Unhealthy
	switch x.config.Type {
	case types.HealthCheckTypeCalculated:
		s.observe(x, observeChildren(v, x))
	case types.HealthCheckTypeCloudwatchMetric:
		s.observe(x, observeAlarm(v, x))
	}
	x.Unhealthy = (x.Observed.Failed && !*x.config.Disabled) != *x.config.Inverted
	return x.Observed != observed || x.Unhealthy != unhealthy
}

func observeChildren(v *fsm.View, x *healthCheck) fsm.HealthObservation {
	var healthy int32
	for _, id := range x.config.ChildHealthChecks {
		if child, _ := fsm.DNSHealthChecks.Get(v, fsm.Key(string(x.Account), id)); !child.Unhealthy {
			healthy++
		}
	}
	return result(healthy >= *x.config.HealthThreshold, "%d of %d child health checks are healthy.",
		healthy, len(x.config.ChildHealthChecks))
}

func observeAlarm(v *fsm.View, x *healthCheck) fsm.HealthObservation {
	alarm, _ := alarmfsm.Alarms.Get(v, alarmfsm.AlarmKey(x.Account, *x.config.AlarmIdentifier.Name))
	if alarm.State == "OK" || alarm.State == "ALARM" {
		return result(alarm.State == "OK", "The alarm is in the state %s.", alarm.State)
	}
	healthy := !x.Observed.Failed
	if fixed := x.config.InsufficientDataHealthStatus; fixed == "Healthy" || fixed == "Unhealthy" {
		healthy = fixed == "Healthy"
	}
	return result(healthy, "The alarm has insufficient data or does not exist.")
}

// follow updates the health checks whose alarm or children have changed.
func (s *Service) follow(ctx context.Context) error {
	var stale []*healthCheck
	err := s.Control.View(func(v *fsm.View) error {
		all, err := allChecks(v)
		stale = slices.DeleteFunc(all, func(x *healthCheck) bool { return !s.evaluate(v, x) })
		return err
	})
	for _, x := range stale {
		err = errors.Join(err, s.record(ctx, x, x.Observed))
	}
	return err
}

// record saves an observation, unless the health check was reconfigured or deleted since.
func (s *Service) record(ctx context.Context, observed *healthCheck, o fsm.HealthObservation) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		current, _ := fsm.DNSHealthChecks.Read(d, observed.Key())
		if current.Version != observed.Version {
			return nil
		}
		x := &healthCheck{current, observed.config}
		s.observe(x, o)
		s.evaluate(d.View(), x)
		fsm.DNSHealthChecks.Save(d, x.Key(), x.DNSHealthCheck)
		return nil
	})
}

// prober probes endpoints from the leader. Only changes of status enter Raft, so a new leader counts from zero.
type prober struct {
	*Service
	checks   fsm.Kept[[]*healthCheck]
	progress map[string]*progress // by key
}

type progress struct {
	version  int64
	probed   time.Time
	contrary int32 // consecutive results that differ from the recorded one
}

func (p *prober) pass(ctx context.Context) error {
	checks, err := p.checks.Get(p.Control, func(v *fsm.View) ([]*healthCheck, error) {
		if fsm.InStandby(v) { // its addresses still belong to the original cluster
			return nil, nil
		}
		return allChecks(v)
	}, fsm.DNSHealthChecks, fsm.ClusterTable)
	if err != nil {
		return err
	}
	group, next, now := supervise.NewGroup(), map[string]*progress{}, p.Clock()
	group.SetLimit(maxProbes)
	for _, x := range checks {
		if !x.hasEndpoint() || *x.config.Disabled {
			continue
		}
		state := p.progress[x.Key()]
		if state == nil || state.version != x.Version {
			state = &progress{version: x.Version}
		}
		if next[x.Key()] = state; now.Sub(state.probed).Abs() < x.interval() {
			continue
		}
		state.probed = now
		group.Go(func() (err error) {
			resource := supervise.Record("health check", x.ID, x.Rev, fsm.DNSHealthChecks.Revision(p.Control, x.Key()))
			supervise.Do(ctx, resource, func() { err = p.check(ctx, x, state) })
			return err
		})
	}
	p.progress = next
	return group.Wait()
}

func (p *prober) check(ctx context.Context, x *healthCheck, state *progress) error {
	o := p.probe(ctx, x)
	agrees := o.Failed == x.Observed.Failed
	if state.contrary++; agrees {
		state.contrary = 0
	}
	if ctx.Err() != nil || agrees && x.Observed.Report != "" || !agrees && state.contrary < *x.config.FailureThreshold {
		return ctx.Err()
	}
	if err := p.record(ctx, x, o); err != nil {
		return err
	}
	state.contrary = 0
	return nil
}
