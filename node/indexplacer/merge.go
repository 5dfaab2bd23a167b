package indexplacer

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/node/admin"
	"hive/node/cluster"
)

const (
	// retireAfter is how long a group that has had keys stays after its last write.
	retireAfter = time.Hour
	// retireSoonAfter applies to any empty group while a split lacks room. It lets backups read the end of its log.
	retireSoonAfter = 15 * time.Second
	// quietRecheck is the time between two questions to a group that could not retire.
	quietRecheck = time.Minute
)

// quiet is a group whose log has not grown.
type quiet struct {
	applied      uint64
	since, asked time.Time
}

// finishMerges completes the merges in the directory, because requests for their keys may wait.
func (p *Placer) finishMerges(ctx context.Context) error {
	for {
		if stepped, err := p.cfg.Router.MergeStep(ctx); err != nil || !stepped {
			return err
		}
	}
}

// retireOne merges one empty group into its neighbor, if there is any, and reports that. crowded says that a split lacks room.
func (p *Placer) retireOne(ctx context.Context, s state, crowded bool, now time.Time) (bool, error) {
	wait, all := retireAfter, s.entries()
	if crowded {
		wait = retireSoonAfter
	}
	steady := map[fsm.GroupID]bool{}
	for _, g := range s.groups {
		if steady[g.ID()] = g.changeable() && !g.moving(); p.quiet[g.ID()] == nil || p.quiet[g.ID()].applied != g.applied {
			p.quiet[g.ID()] = &quiet{applied: g.applied, since: now}
		}
	}
	for _, g := range all {
		q := p.quiet[g.ID()]
		if !steady[g.ID()] || now.Sub(q.since) < wait || now.Sub(q.asked) < quietRecheck {
			continue
		}
		if heir, ok := index.HeirOf(all, g); !ok || !steady[heir.ID()] {
			continue
		}
		q.asked = now
		if begun, err := p.beginMerge(ctx, s, g.ID(), crowded); err != nil {
			return false, err
		} else if begun {
			p.cfg.Log.Info("retiring an empty index group", "group", g.ID())
			return true, p.finishMerges(ctx)
		}
	}
	return false, nil
}

func (p *Placer) beginMerge(ctx context.Context, s state, id fsm.GroupID, crowded bool) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	seen, err := p.cfg.Router.Vacancy(ctx, id)
	unpublished := s.published != nil && s.published[id] < seen.Notice
	// Without a notice it has never been written, so an operator may have prepared it.
	if err != nil || !seen.Vacant || unpublished || seen.Notice == 0 && !crowded {
		return false, err
	}
	if err = p.cfg.Router.BeginMerge(ctx, id, seen); errors.Is(err, fsm.ErrInUse) {
		return false, nil
	}
	return err == nil, err
}

func (l layout) entries() (all []fsm.IndexGroup) {
	for _, g := range l.groups {
		all = append(all, g.IndexGroup)
	}
	return all
}

// Troubles reports a group that is too large and cannot be split, if this node leads the control group.
func (p *Placer) Troubles() []admin.Trouble {
	if g := p.unsplit.Load(); g != nil && p.cfg.Control.IsLeader() {
		return []admin.Trouble{{Kind: admin.TroubleUnsplit, Group: g.ID(), Count: int64(g.keys)}}
	}
	return nil
}
