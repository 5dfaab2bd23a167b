package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/internal/metrics"
	"hive/internal/supervise"
	"hive/node/admin"
)

// worker is a background task of the daemon. Its constructor states what a panic in it does.
type worker struct{ run func(context.Context) error }

// restartable returns a worker that is restarted after a panic. See supervise.Loop for what run must observe.
func restartable(name string, run func(context.Context) error) worker {
	return worker{func(ctx context.Context) (err error) {
		supervise.Loop(ctx, name, func(ctx context.Context) { err = run(ctx) })
		return err
	}}
}

// selfSupervised returns a worker that can run only once, and so contains the panics of its own loops and handlers.
func selfSupervised(run func(context.Context) error) worker { return worker{run} }

// failStop returns a worker whose panic ends the process. It is for Raft, storage engines and fencing.
func failStop(run func(context.Context) error) worker { return worker{run} }

// runWorkers runs workers until all have ended. If one fails, the others are cancelled.
func runWorkers(ctx context.Context, workers []worker) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(workers))
	// Unsupervised: a panic that a worker lets through must end the process at once.
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() {
			if errs[i] = w.run(ctx); errs[i] != nil {
				cancel()
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

const (
	// panicReported is how long the status shows a worker's last panic. The slowest worker runs once an hour.
	panicReported = 90 * time.Minute
	// maxQuarantinedListed bounds the size of the status.
	maxQuarantinedListed = 100
)

// workerTroubles lists the quarantined resources and the workers that have panicked recently.
func (n *Node) workerTroubles() (out []admin.Trouble) {
	report := n.workers.Report()
	for _, q := range report.Quarantined[:min(len(report.Quarantined), maxQuarantinedListed)] {
		out = append(out, admin.Trouble{
			Kind: admin.TroubleQuarantine, Resource: q.Kind + " " + q.ID, Since: q.Since, Cause: q.Cause,
			Total: int64(len(report.Quarantined)),
		})
	}
	for _, f := range report.Failures {
		if time.Since(f.Last) < panicReported {
			out = append(out, admin.Trouble{
				Kind: admin.TroublePanic, Worker: f.Worker, Since: f.Last, Count: f.Count, Cause: f.Cause,
			})
		}
	}
	return out
}

// tellWorkers adds the supervisor's metrics.
func (n *Node) tellWorkers(p *metrics.Page) {
	report := n.workers.Report()
	p.Set("hive_worker_panics_total", float64(report.Panics))
	p.Set("hive_quarantined_resources", float64(len(report.Quarantined)))
}
