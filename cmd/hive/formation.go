package main

import (
	"context"
	"fmt"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/diagnosis"
)

// acknowledgedBy tells whether the cluster has formed and the node has its settings.
func acknowledgedBy(s admin.Status, node fsm.NodeID) bool {
	return s.Formed && slices.ContainsFunc(s.Members, func(m admin.Member) bool {
		return m.Node == node && s.Epoch > 0 && m.Epoch >= s.Epoch
	})
}

// awaitFormation shows the progress of the formation until done accepts the status.
func awaitFormation(ctx context.Context, d *daemon, bar *progress, done func(admin.Status) bool) error {
	defer bar.close()
	return d.await(ctx, func(s admin.Status) bool {
		f := diagnosis.FormationOf(s)
		bar.show(f.Joined+f.Acknowledged, "%v", f)
		return done(s)
	})
}

// interrupted explains, after Ctrl-C, that the daemon keeps running.
func interrupted(ctx context.Context, err error, dir, command string) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("interrupted: the daemon keeps running in the background; run `hive %s` with the same flags to "+
		"resume waiting, `hive status --hive-dir %s` to check it, or `hive stop --hive-dir %s` to stop it",
		command, dir, dir)
}
