package node

import (
	"context"
	"net"

	"hive/fsm"
	"hive/node/internal/follow"
	"hive/node/nodedir"
)

// writeHints updates the DNS hint files when members or accounts change.
func (n *Node) writeHints(ctx context.Context) error {
	return follow.Loop("hints", n.control, n.log, func(context.Context) error {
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
	}, fsm.Members, fsm.AccountTable).Run(ctx)
}
