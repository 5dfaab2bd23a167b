package main

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const drainPath = "/v1/drain"

// drainLook is how often `hive node drain` looks at what is left.
const drainLook = time.Second

type drainOptions struct {
	dir    string
	yes    bool
	noWait bool
	stop   bool
	only   bool
}

func nodeDrainCommand() *cli.Command {
	var o drainOptions
	return &cli.Command{
		Name: "drain", Usage: "drain a node for maintenance or removal", ArgsUsage: "NODE",
		Description: `Cordons the node and live-migrates its instances. Instances that cannot migrate are listed with
the reason. Other nodes take over its shards, volume log replicas, Raft leaderships and votes.
Objects and volumes remain readable and writable.

The command waits for the drain to finish. If you interrupt it, the drain continues; run it
again to see the progress. Undo with hive node undrain.

Examples:
  hive node drain node3
  hive node drain node3 --instances-only    before you reboot the host
  hive node drain node3 --stop --yes --no-wait`,
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.BoolFlag{Name: "instances-only", Usage: "migrate only the instances, for short maintenance",
				Destination: &o.only},
			&cli.BoolFlag{Name: "stop", Usage: "stop instances that cannot be live-migrated and start them on other nodes",
				Destination: &o.stop},
			&cli.BoolFlag{Name: "no-wait", Usage: "do not wait for completion", Destination: &o.noWait}},
		Action: func(c *cli.Context) error { return runDrain(c, o) },
	}
}

func nodeUndrainCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "undrain", Usage: "return a drained node to service", ArgsUsage: "NODE",
		Description: `Objects are rebalanced onto the node, and it becomes eligible for Raft votes, instances and
volume log replicas.

Examples:
  hive node undrain node3`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var now admin.Drain
			if err := ask(c, dir, "POST", drainPath, admin.DrainChange{Node: nodeID(c.Args().First()), Undo: true}, &now); err != nil {
				return err
			}
			return outputOf(c).answer(now, func(w io.Writer) { fmt.Fprintf(w, "%s is back in service\n", now.Node) })
		},
	}
}

func runDrain(c *cli.Context, o drainOptions) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	node, out := nodeID(c.Args().First()), outputOf(c)
	now, err := drainOf(c, o, node)
	if err != nil {
		return err
	}
	if now.State == admin.DrainInUse {
		if !o.only {
			out.say("%s", drainLeft(now))
		}
		sayInstances(out, now)
		if now.Refused != "" {
			return errors.New("refused, nothing was changed: " + now.Refused)
		}
		if err := confirm(c, o.yes); err != nil {
			return err
		}
	}
	if err := ask(c, o.dir, "POST", drainPath, admin.DrainChange{Node: node, Stop: o.stop, Only: o.only}, &now); err != nil {
		return err
	}
	if !o.noWait {
		if now, err = awaitDrain(c, o, now); err != nil {
			return err
		}
		sayInstances(out, now)
	}
	err = out.answer(now, func(w io.Writer) {
		switch {
		case now.State == admin.DrainDone && now.Only:
			fmt.Fprintf(w, "%s has no running instances: you can reboot it, and then run `hive node undrain %s`\n",
				now.Node, now.Node)
		case now.State == admin.DrainDone:
			fmt.Fprintf(w, "%s is drained: it is safe to run `hive node remove %s`\n", now.Node, now.Node)
		case now.State == admin.DrainHeld:
			fmt.Fprintf(w, "%s stores only the data that its instances use\n", now.Node)
		default:
			fmt.Fprintf(w, "%s\n", drainLeft(now))
		}
	})
	if err == nil && !o.noWait && now.State == admin.DrainHeld && len(now.Instances) > 0 {
		return fmt.Errorf("%s is not drained: %s could not be migrated; %s: %s",
			now.Node, words.Plural(len(now.Instances), "instance"), now.Instances[0].ID, now.Instances[0].Why)
	}
	return err
}

func drainOf(c *cli.Context, o drainOptions, node fsm.NodeID) (now admin.Drain, err error) {
	query := url.Values{"node": {string(node)}}
	if o.only {
		query.Set("instances-only", "")
	}
	return now, ask(c, o.dir, "GET", drainPath+"?"+query.Encode(), nil, &now)
}

// awaitDrain shows the progress until everything has moved that moves by itself.
func awaitDrain(c *cli.Context, o drainOptions, now admin.Drain) (admin.Drain, error) {
	count := func(d admin.Drain) int {
		if d.Only {
			return len(d.Instances)
		}
		return len(d.Instances) + d.Places + d.LogCopies
	}
	all := count(now)
	bar := outputOf(c).progress(all)
	defer bar.close()
	look := time.NewTicker(drainLook)
	defer look.Stop()
	for now.State == admin.DrainRunning {
		bar.show(max(0, all-count(now)), "%s", drainLeft(now))
		select {
		case <-look.C:
		case <-c.Context.Done():
			return now, errors.New("interrupted: the drain continues; run the command again to see its progress, " +
				"or undo it with `hive node undrain`")
		}
		next, err := drainOf(c, o, now.Node)
		if err != nil {
			return now, err
		}
		now = next
	}
	return now, nil
}

func drainLeft(d admin.Drain) string {
	if d.Only {
		return fmt.Sprintf("%s has %s", d.Node, words.Plural(len(d.Instances), "instance"))
	}
	return fmt.Sprintf("%s has %s, %s and %s; it leads %s and votes in %s",
		d.Node, words.Plural(len(d.Instances), "instance"),
		words.Plural(d.Places, "shard slot"), words.Plural(d.LogCopies, "log replica"), words.Listed(d.Leads),
		words.Listed(d.Votes))
}

// sayInstances lists what keeps the node from being empty.
func sayInstances(out output, d admin.Drain) {
	for _, i := range d.Instances {
		name := ""
		if i.Name != "" {
			name = " (" + i.Name + ")"
		}
		if i.Why == "" {
			out.say("instance %s%s of account %s will be migrated to another node", i.ID, name, i.Account)
		} else {
			out.say("instance %s%s of account %s cannot be migrated: %s. Use --stop to restart it on another node",
				i.ID, name, i.Account, i.Why)
		}
	}
	for _, v := range d.Volumes {
		if len(d.Instances) == 0 {
			out.say("volume %s is attached: %s serves it until it is detached", v, d.Node)
		}
	}
}
