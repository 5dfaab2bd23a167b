package ec2

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

const (
	forgetAfter = time.Hour      // how long a terminated instance is still told of, as in EC2
	tokenLife   = 24 * time.Hour // how long a client token is kept
	every       = 10 * time.Second
	pruneMost   = 500 // records that one command removes
)

// duty is something that the leader of the control group does besides requests.
type duty struct {
	do func(context.Context) error
	// forget is called while another node leads: what was seen until then is too old afterwards.
	forget func()
	// tables are those that a change of has it done at once. It is done every tick in any case.
	tables []fsm.AnyTable
}

// Run does what no request does, until ctx ends. On the leader of the control group it gives accounts their default network, ends
// what lost nodes cannot end, and forgets what is over. Every node carries out its own imports and exports.
func (s *Service) Run(ctx context.Context) error {
	builders := map[fsm.SnapshotID]sight{}
	duties := []duty{
		{do: s.GiveNetworks, tables: []fsm.AnyTable{fsm.ClusterTable, fsm.AccountTable, fsm.Subnets, fsm.Members}},
		{do: s.prune},
		{do: s.expireRecycled},
		{do: s.tendReservations, tables: []fsm.AnyTable{fsm.HostLeases, fsm.Members}},
		{do: s.recode, tables: []fsm.AnyTable{fsm.Snapshots}},
		{do: func(ctx context.Context) error { return s.giveUpBuilders(ctx, builders) }, forget: func() { clear(builders) }},
	}
	var work supervise.WaitGroup
	work.Go(func() { supervise.Loop(ctx, "ec2-imports", s.runImports) })
	work.Go(func() { supervise.Loop(ctx, "ec2-exports", s.runExports) })
	work.Go(func() { supervise.Loop(ctx, "ec2-failover", s.followNodes) })
	for _, d := range duties {
		work.Go(func() { supervise.Loop(ctx, "ec2-controller", func(ctx context.Context) { s.tend(ctx, d) }) })
	}
	work.Wait()
	return nil
}

func (s *Service) tend(ctx context.Context, d duty) {
	for ctx.Err() == nil {
		var changed <-chan struct{}
		if d.tables != nil {
			changed = s.cfg.Control.Changed(d.tables...)
		}
		if s.cfg.Leader() {
			if err := d.do(ctx); err != nil && ctx.Err() == nil {
				s.Log.ErrorContext(ctx, "EC2's controller failed; it tries again", "err", err)
				changed = nil // with the next tick
			}
		} else if d.forget != nil {
			d.forget()
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick.After(every):
		}
	}
}

// prune forgets what is over.
func (s *Service) prune(ctx context.Context) error { return s.settle(ctx, s.prunings) }

// settle proposes what follows from the state.
func (s *Service) settle(ctx context.Context, decide func(*fsm.View) []fsm.Command) error {
	var cmds []fsm.Command
	err := s.Control.View(func(v *fsm.View) error {
		cmds = decide(v)
		return nil
	})
	for _, cmd := range cmds {
		// Others may have been faster: that change is looked at next.
		if e := s.cfg.Control.Propose(ctx, cmd); !errors.Is(e, fsm.ErrConflict) && !errors.Is(e, fsm.ErrInvalid) && !errors.Is(e, fsm.ErrNotFound) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// prunings forget terminated instances and old client tokens.
func (s *Service) prunings(v *fsm.View) []fsm.Command {
	var out []fsm.Command
	forget := &fsm.ForgetInstances{Before: s.cfg.ExpiryClock().Add(-forgetAfter).UnixMilli()}
	for _, i := range fsm.Instances.By(v, fsm.ByState, fsm.InstanceTerminated) {
		if i.Changed < forget.Before && len(forget.IDs) < pruneMost {
			forget.IDs = append(forget.IDs, i.ID)
		}
	}
	if len(forget.IDs) > 0 {
		out = append(out, forget)
	}
	if old := s.ForgetGateways(v); old != nil {
		out = append(out, old)
	}
	prune := &fsm.PruneClientTokens{Before: s.cfg.ExpiryClock().Add(-tokenLife).UnixMilli()}
	for key := range fsm.ClientTokensBefore(v, prune.Before) {
		if len(prune.Keys) == pruneMost {
			break
		}
		prune.Keys = append(prune.Keys, key)
	}
	if len(prune.Keys) > 0 {
		out = append(out, prune)
	}
	return out
}
