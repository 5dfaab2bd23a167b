package node

import (
	"context"
	"errors"
	"net"
	"time"

	"hive/fsm"
	"hive/internal/tick"
	"hive/node/nodedir"
)

// Intervals of follow.
const (
	followEvery = 10 * time.Second // gossip does not signal when a node comes alive
	followPause = time.Second      // combines a burst of changes
)

// follow calls step at once, and again whenever the control group's leader or one of the tables has changed, until
// ctx ends. When step fails, follow logs trouble and retries.
func (n *Node) follow(ctx context.Context, trouble string, tables []fsm.AnyTable, step func(context.Context) error) error {
	for {
		changed, led := n.control.Changed(tables...), n.control.LeaderChanged()
		err := step(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) { // ErrConflict: the state has changed meanwhile
			n.log.Warn(trouble+": it is tried again", "err", err)
		}
		select {
		case <-changed:
		case <-led:
		case <-tick.After(followEvery):
			continue
		case <-ctx.Done():
			return nil
		}
		select {
		case <-time.After(followPause):
		case <-ctx.Done():
			return nil
		}
	}
}

// keepHints updates the DNS hint files when members or accounts change.
func (n *Node) keepHints(ctx context.Context) error {
	return n.follow(ctx, "the DNS hints cannot be written", []fsm.AnyTable{fsm.Members, fsm.AccountTable}, func(context.Context) error {
		var hints []nodedir.Hint
		var accounts []fsm.AccountID
		err := n.control.View(func(v *fsm.View) error {
			for _, m := range fsm.Members.Scan(v, "") {
				host, _, err := net.SplitHostPort(m.Addr)
				if err != nil {
					return err
				}
				hints = append(hints, nodedir.Hint{Name: string(m.ID[len("n-"):]), Host: host})
			}
			for _, a := range fsm.Accounts(v, "") {
				accounts = append(accounts, a.ID)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return n.dir.WriteHints(n.cfg.Region, hints, accounts)
	})
}
