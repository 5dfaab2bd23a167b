package dataplane

import (
	"context"

	"hive/internal/supervise"
)

// running is a group of servers that end together.
type running struct {
	stop context.CancelFunc // nil while none run
	done chan struct{}      // closed when they have ended
}

// run tells whether the servers run. If one has failed and ended the others, none do.
func (r *running) run() bool {
	if r.stop == nil {
		return false
	}
	select {
	case <-r.done:
		r.end()
		return false
	default:
		return true
	}
}

// end ends the servers and waits for them.
func (r *running) end() {
	if r.stop != nil {
		r.stop()
		<-r.done
		r.stop = nil
	}
}

// startGroup returns a group for servers that end with the data plane. watchGroup follows once they are in it.
func (d *Dataplane) startGroup(r *running) (*supervise.Group, context.Context) {
	ctx, stop := context.WithCancel(d.run)
	r.stop, r.done = stop, make(chan struct{})
	return supervise.WithContext(ctx)
}

func (d *Dataplane) watchGroup(s *space, group *supervise.Group, done chan struct{}) {
	supervise.Go(d.run, worker, func() {
		defer close(done)
		if err := group.Wait(); err != nil && d.run.Err() == nil {
			d.cfg.Log.Error("VPC service stopped", "vpc", s.id, "error", err)
		}
	})
}
