package rds

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
)

const (
	busyInterval = time.Second // between the passes of the fast loop
	stepTimeout  = time.Minute
	parallel     = 16
)

// task is the next step for one resource.
type task struct {
	resource supervise.Resource
	busy     bool // the resource is changing
	run      func(context.Context) error
}

// task returns a task for a resource whose record was read at a revision.
func (k kind[T, P]) task(s *Service, x P, rev uint64, busy bool, run func(context.Context) error) task {
	head := x.Head()
	arn := s.scopeOf(head.Account).ARN(k.arnType, head.Name)
	return task{supervise.Record(k.table.Is.Type, arn, rev, k.table.Revision(s.cfg.Control, head.Key())), busy, run}
}

// Controllers returns the background loops. One follows the resources that are changing, once a second while there are
// any. The other visits the rest, so these cost little and delay no change.
func (s *Service) Controllers() []reconcile.Loop {
	var wait time.Duration
	changing := s.cfg.Controller("rds", func(ctx context.Context) error {
		n, err := s.pass(ctx, true)
		if wait = service.ResyncInterval; n > 0 {
			wait = busyInterval
		}
		return err
	}, rdsfsm.DBInstances, rdsfsm.DBSnapshots, rdsfsm.DBBackups, secretsfsm.Secrets)
	changing.Reset = func() { wait = service.ResyncInterval }
	changing.Next, changing.Retry = func() time.Duration { return wait }, 3*busyInterval
	steady := s.cfg.Controller("rds-steady", func(ctx context.Context) error {
		_, err := s.pass(ctx, false)
		return err
	}, rdsfsm.DBParameterGroups)
	return []reconcile.Loop{changing, steady, s.monitor()}
}

func (s *Service) pass(ctx context.Context, busy bool) (n int, err error) {
	var tasks []task
	err = s.cfg.Control.View(func(v *fsm.View) error {
		for _, t := range s.tasks(v) {
			if t.busy == busy {
				tasks = append(tasks, t)
			}
		}
		return nil
	})
	return len(tasks), errors.Join(err, runAll(ctx, tasks))
}

func (s *Service) tasks(v *fsm.View) (all []task) {
	for _, x := range rdsfsm.DBInstances.Scan(v, "") {
		if x.Status != stopped {
			secret, managed := secretsfsm.Secrets.Get(v, secretsfsm.SecretKey(x.Account, x.Secret))
			busy := !settled(&x) || x.Status == available && managed && rotating(&secret)
			all = append(all, instances.task(s, &x, x.Rev, busy, func(ctx context.Context) error { return s.tend(ctx, x.ID) }))
		}
	}
	for _, x := range rdsfsm.DBSnapshots.Scan(v, "") {
		if x.Status != available {
			all = append(all, snapshots.task(s, &x, x.Rev, true, func(ctx context.Context) error { return s.tendSnapshot(ctx, &x) }))
		}
	}
	for _, x := range rdsfsm.DBBackups.Scan(v, "") {
		if x.Status == deleting || s.expired(&x) {
			remove := func(ctx context.Context) error { return s.removeBackup(ctx, &x) }
			all = append(all, backups.task(s, &x, x.Rev, x.Status == deleting, remove))
		}
	}
	return all
}

func runAll(ctx context.Context, tasks []task) error {
	group, errs := supervise.NewGroup(), make([]error, len(tasks))
	group.SetLimit(parallel)
	for i, t := range tasks {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			supervise.Do(ctx, t.resource, func() {
				if err := t.run(ctx); err != nil {
					errs[i] = fmt.Errorf("%s: %w", t.resource.ID, err)
				}
			})
			return nil
		})
	}
	return errors.Join(group.Wait(), errors.Join(errs...))
}

// update changes a DB instance, unless an operation has changed it since it was read.
func (s *Service) update(ctx context.Context, read *rdsfsm.DBInstance, change func(*fsm.Draft, *rdsfsm.DBInstance) error) error {
	var status string
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, ok := rdsfsm.DBInstanceByID(d.View(), read.ID)
		if status = read.Status; !ok || x.Revision != read.Revision || x.Status != read.Status {
			return nil
		}
		before := x
		if err := change(d, &x); err != nil || reflect.DeepEqual(before, x) {
			return err
		}
		status = x.Status
		return rdsfsm.SaveDBInstance(d, &x)
	})
	if err == nil && status != read.Status {
		s.cfg.Log.InfoContext(ctx, "DB instance changed its status", "account", read.Account, "name", read.Name, "status", status)
	}
	return err
}
