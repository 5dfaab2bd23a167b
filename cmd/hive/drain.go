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
		Name: "drain", Usage: "empty a node before it is removed or serviced", ArgsUsage: "NODE",
		Description: `Its instances move to other nodes while they run. Those that cannot are listed with the reason. The other
nodes take over its objects, its copies of volumes' logs, its leaderships and its votes, and it gets no new
instances. Objects and volumes stay readable and writable.

The command waits until that is done. If you interrupt it, the nodes go on; repeat it to see the progress.
hive node undrain takes it back.

Examples:
  hive node drain node3
  hive node drain node3 --instances-only    before you reboot the host
  hive node drain node3 --stop --yes --no-wait`,
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.BoolFlag{Name: "instances-only", Usage: "leave everything else there, for the node is away for minutes only", Destination: &o.only},
			&cli.BoolFlag{Name: "stop", Usage: "shut down instances that cannot move while they run, and start them on other nodes", Destination: &o.stop},
			&cli.BoolFlag{Name: "no-wait", Usage: "return at once", Destination: &o.noWait}},
		Action: func(c *cli.Context) error { return runDrain(c, o) },
	}
}

func nodeUndrainCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "undrain", Usage: "use a drained node again", ArgsUsage: "NODE",
		Description: `Objects are spread over it again, and it can get votes, instances and volumes' logs.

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
			return outputOf(c).answer(now, func(w io.Writer) { fmt.Fprintf(w, "%s is in use again\n", now.Node) })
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
			fmt.Fprintf(w, "%s runs no instances: you can reboot it, and then use `hive node undrain %s`\n", now.Node, now.Node)
		case now.State == admin.DrainDone:
			fmt.Fprintf(w, "%s is drained: `hive node remove %s` loses nothing\n", now.Node, now.Node)
		case now.State == admin.DrainHeld:
			fmt.Fprintf(w, "%s keeps nothing but what its instances use\n", now.Node)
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
			return now, errors.New("interrupted: the nodes go on; repeat the command to see the progress, or take it back with hive node undrain")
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
	return fmt.Sprintf("%s has %s, %s for objects and %s of volumes' logs; it leads %s and votes in %s", d.Node, words.Plural(len(d.Instances), "instance"),
		words.Plural(d.Places, "place"), copies(d.LogCopies), words.Listed(d.Leads), words.Listed(d.Votes))
}

func copies(n int) string {
	if n == 1 {
		return "1 copy"
	}
	return fmt.Sprintf("%d copies", n)
}

// sayInstances lists what keeps the node from being empty.
func sayInstances(out output, d admin.Drain) {
	for _, i := range d.Instances {
		name := ""
		if i.Name != "" {
			name = " (" + i.Name + ")"
		}
		if i.Why == "" {
			out.say("instance %s%s of account %s runs there, and moves to another node", i.ID, name, i.Account)
		} else {
			out.say("instance %s%s of account %s stays: %s. With --stop it is shut down, and starts on another node", i.ID, name, i.Account, i.Why)
		}
	}
	for _, v := range d.Volumes {
		if len(d.Instances) == 0 {
			out.say("volume %s is attached there: %s serves it until it is detached", v, d.Node)
		}
	}
}
