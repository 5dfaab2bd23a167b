package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

type recoverOptions struct {
	dir       string
	yes, plan bool
	timeout   time.Duration
}

func recoverCommand() *cli.Command {
	var o recoverOptions
	return &cli.Command{
		Name: "recover", Category: categoryCluster, Usage: "recover the cluster after a permanent loss of quorum",
		Description: `Use this command only if a Raft group has no leader and the missing nodes will never return.
First start every node that you can, because each may have data that the others lack. The
command shows what will be lost and asks for confirmation.

Lost nodes are removed permanently: a node that returns shuts down and must rejoin with a new
token. Power off lost hosts that may still be running, or their instances could run twice.

Examples:
  hive recover --plan
  hive recover`,
		Flags: []cli.Flag{
			dirFlag(&o.dir), yesFlag(&o.yes), timeoutFlag(&o.timeout, 5*time.Minute),
			&cli.BoolFlag{Name: "plan", Usage: "only show what would be lost", Destination: &o.plan},
			&cli.StringSliceFlag{Name: "discard", Usage: "give up the data of index `GROUP`, which has no replica left"},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			return runRecover(c, o)
		},
	}
}

func runRecover(c *cli.Context, o recoverOptions) error {
	var p admin.Recovery
	if err := ask(c, o.dir, "GET", "/v1/recovery", nil, &p); err != nil {
		return err
	}
	out := outputOf(c)
	if o.plan {
		return out.answer(p, func(w io.Writer) { printRecovery(w, p) })
	}
	if p.Refused != "" {
		return errors.New(p.Refused)
	}
	if !out.json {
		printRecovery(out.err, p)
	}
	choice := admin.RecoveryChoice{Lost: p.Lost}
	for _, id := range c.StringSlice("discard") {
		choice.Discard = append(choice.Discard, fsm.GroupID(id))
	}
	if err := p.CheckDiscard(choice.Discard); err != nil {
		return err
	}
	if err := confirm(c, o.yes); err != nil {
		return err
	}
	if err := ask(c, o.dir, "POST", "/v1/recovery", choice, nil); err != nil {
		return err
	}
	d, err := daemonOf(o.dir)
	if err != nil {
		return err
	}
	bar := out.progress(0)
	defer bar.close()
	bar.show(0, "restarting the surviving nodes")
	ctx, cancel := context.WithTimeoutCause(c.Context, o.timeout,
		errors.New("recovery has started, but the nodes are not ready yet: see `hive status`"))
	defer cancel()
	if err := awaitRecovery(ctx, d, len(p.Survivors)); err != nil {
		return err
	}
	bar.close()
	return out.answer(p, func(w io.Writer) {
		fmt.Fprintf(w, "The cluster was recovered with %s. `hive status` shows repair progress, "+
			"and `hive unreadable` lists lost data.\n", words.Listed(p.Survivors))
	})
}

// awaitRecovery returns once the cluster consists of the survivors and serves.
func awaitRecovery(ctx context.Context, d daemonClient, survivors int) error {
	for {
		var s admin.Status
		ask, cancel := context.WithTimeout(ctx, answerWithin)
		err := d.Do(ask, "GET", "/v1/status", nil, &s)
		cancel()
		led := len(s.Groups) > 0
		for _, g := range s.Groups {
			led = led && g.Leader != ""
		}
		if err == nil && led && len(s.Members) == survivors && len(s.Serving) > 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollEvery):
		}
	}
}

func printRecovery(w io.Writer, p admin.Recovery) {
	if p.Refused != "" {
		fmt.Fprintf(w, "Recovery is not needed or not possible: %s.\n", p.Refused)
		return
	}
	fmt.Fprintf(w, "Lost nodes: %s\nSurviving nodes: %s\n", words.Listed(p.Lost), words.Listed(p.Survivors))
	for _, g := range p.Groups {
		printRecoveryGroup(w, g)
	}
	switch {
	case p.LostPartitions == 0 && p.CheckDiscard(nil) != nil:
		fmt.Fprintln(w, "Objects: all others are readable.")
	case p.LostPartitions == 0:
		fmt.Fprintln(w, "Objects: all are readable.")
	default:
		fmt.Fprintf(w, "Objects: up to %.1f%% are unreadable (%d of %d partitions have too few shards).\n",
			100*float64(p.LostPartitions)/float64(p.Partitions), p.LostPartitions, p.Partitions)
	}
	if len(p.WeakLogs) > 0 {
		fmt.Fprintf(w, "Volumes that may lose recent writes: %s\n", words.Listed(p.WeakLogs))
	}
	if len(p.LostLogs) > 0 {
		fmt.Fprintf(w, "Volumes that revert to their last checkpoint: %s\n", words.Listed(p.LostLogs))
	}
	if p.Instances > 0 {
		fmt.Fprintf(w, "Instances: %d ran on lost nodes.\n", p.Instances)
	}
}

func printRecoveryGroup(w io.Writer, g admin.RecoveryGroup) {
	switch keys := g.LostKeys; {
	case keys != nil:
		bound := func(key, open string) string {
			if key == "" {
				return open
			}
			return fmt.Sprintf("%q", key)
		}
		fmt.Fprintf(w, "%s has no replica left. Its objects will be lost: keyspace %d, from %s up to %s.\n",
			g.Group, keys.Keyspace, bound(keys.Start, "the start"), bound(keys.End, "the end"))
		for _, h := range g.LostData {
			fmt.Fprintf(w, "  Also lost: %s\n", h)
		}
	case g.Empty:
		fmt.Fprintf(w, "%s had no keys yet and will start again on %s.\n", g.Group, g.Head)
	case !g.Intact:
		fmt.Fprintf(w, "%s has %d of %s left and will continue from the log of %s. "+
			"Writes acknowledged only by lost nodes will be missing.\n",
			g.Group, g.Alive, words.Plural(g.Voters, "voter"), g.Head)
	}
}
