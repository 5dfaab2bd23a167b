package vm

import (
	"context"
	"errors"

	"hive/fsm"
)

// errand is work that somebody else asks for. The guest's goroutine does it, between two steps.
type errand struct {
	ctx  context.Context
	do   func(context.Context, *guest) error
	done chan error // has room for the answer
}

var errEnding = errors.New("the daemon on this node is shutting down")

// ask has the instance's goroutine do something, and waits for it. ctx ends for the work when the daemon ends.
func (a *Agent) ask(ctx context.Context, id fsm.InstanceID, do func(context.Context, *guest) error) error {
	life := a.lifetime()
	if life == nil || life.Err() != nil {
		return errEnding
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(life, func() { cancel(errEnding) })()
	o := errand{ctx, do, make(chan error, 1)}
	if err := a.submit(life, id, o); err != nil {
		return err
	}
	select {
	case err := <-o.done:
		return err
	case <-life.Done(): // the goroutine may have ended before it saw the errand
		return errEnding
	}
}

// lifetime returns a context that ends with the agent, or nil before it runs.
func (a *Agent) lifetime() context.Context {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.life
}

// submit hands an errand to the instance's goroutine, and starts that if there is none.
func (a *Agent) submit(life context.Context, id fsm.InstanceID, o errand) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case a.wakeLocked(life, id, 0, true).errands <- o:
		return nil
	default:
		return errors.New("another operation on the instance is in progress: try again later")
	}
}

// do does an errand.
func (g *guest) do(o errand) {
	err := errQuarantined // the answer if the errand panics
	defer func() { o.done <- err }()
	if o.ctx.Err() != nil {
		err = o.ctx.Err()
		return
	}
	err = o.do(o.ctx, g)
}
