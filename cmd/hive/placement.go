package main

import (
	"fmt"
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const placementPath = "/v1/placement"

func placementCommand() *cli.Command {
	return &cli.Command{
		Name: "placement", Category: categoryChange, Usage: "spread objects over the nodes",
		Description: `A node that joins later keeps no objects until they are spread again. Objects stay readable and writable
meanwhile. Nodes copy at most 64 MiB a second.`,
		Subcommands: []*cli.Command{
			placementPlanCommand(), placementApplyCommand(), placementStatusCommand(), placementGrowCommand(), placementColdCommand(),
			placementSwitchCommand(admin.PlacementPause, "begin no further moves"), placementSwitchCommand(admin.PlacementResume, "go on after a pause"),
		},
	}
}

// withoutFlag names nodes that are to keep no objects.
func withoutFlag() *cli.StringSliceFlag {
	return &cli.StringSliceFlag{Name: "without", Usage: "take all objects from `NODE`; can be repeated"}
}

func withoutOf(c *cli.Context) (out []fsm.NodeID) {
	for _, name := range c.StringSlice("without") {
		out = append(out, nodeID(name))
	}
	return out
}

func planOf(c *cli.Context, dir string) (p admin.Placement, err error) {
	q := url.Values{"plan": {"1"}}
	for _, n := range withoutOf(c) {
		q.Add("without", string(n))
	}
	return p, ask(c, dir, "GET", placementPath+"?"+q.Encode(), nil, &p)
}

func placementPlanCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "plan", Usage: "show what `hive placement apply` would move",
		Description: `Examples:
  hive placement plan
  hive placement plan --without node2`,
		Flags: []cli.Flag{dirFlag(&dir), withoutFlag()},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			p, err := planOf(c, dir)
			if err != nil {
				return err
			}
			return answerPlacement(c, p)
		},
	}
}

func placementApplyCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "apply", Usage: "spread the objects evenly over the nodes, with zones apart",
		Description: `The command returns at once, and the nodes go on by themselves. Before you remove a node, take its objects
away with --without, and wait until it has no places.

Examples:
  hive placement apply
  hive placement apply --without node2 --yes`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes), withoutFlag()},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			plan, err := planOf(c, dir)
			if err != nil {
				return err
			}
			outputOf(c).say("%s to move, about %s", words.Plural(plan.Moves, "shard")+" of partitions", words.Size(plan.Bytes))
			if err := confirm(c, yes); err != nil {
				return err
			}
			return changePlacement(c, dir, admin.PlacementChange{Action: admin.PlacementApply, Without: withoutOf(c)})
		},
	}
}

func placementStatusCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "status", Usage: "show which nodes keep objects, and what still has to move",
		Description: `Examples:
  hive placement status
  hive placement status --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var p admin.Placement
			if err := ask(c, dir, "GET", placementPath, nil, &p); err != nil {
				return err
			}
			return answerPlacement(c, p)
		},
	}
}

func placementGrowCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "grow", Usage: "give each object as many shards as the nodes allow",
		Description: `A cluster of one node keeps one copy of each object. With three nodes, objects can survive the loss of any one,
and with five, of any two. The objects that exist get further shards, and take more room than new ones. This cannot be undone.

Examples:
  hive placement grow
  hive placement grow --yes`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			return widen(c, dir, yes, admin.PlacementGrow, "from %s to %s, for ever", func(p admin.Placement) string { return p.Growth })
		},
	}
}

func placementColdCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "cold", Usage: "add places in which objects of cold storage classes take less room",
		Description: `With eight nodes, such objects take 1.33 bytes for each byte instead of 1.67, and survive the same losses. In three
zones it takes nine nodes, and they take 1.5. The cluster then always needs that many nodes: this cannot be undone.

Examples:
  hive placement cold
  hive placement cold --yes`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			return widen(c, dir, yes, admin.PlacementCold, "cold objects go from %s to %s, for ever", func(p admin.Placement) string { return p.ColdGrowth })
		},
	}
}

// widen has a step to a wider profile confirmed, and asks for it. told is a format with the present profile and the next. If there is no next
// one, the daemon says why.
func widen(c *cli.Context, dir string, yes bool, action, told string, next func(admin.Placement) string) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	var p admin.Placement
	if err := ask(c, dir, "GET", placementPath, nil, &p); err != nil {
		return err
	}
	if to := next(p); to != "" {
		outputOf(c).say(told, p.Profile, to)
		if err := confirm(c, yes); err != nil {
			return err
		}
	}
	return changePlacement(c, dir, admin.PlacementChange{Action: action})
}

func placementSwitchCommand(action, usage string) *cli.Command {
	var dir string
	return &cli.Command{
		Name: action, Usage: usage,
		Description: "Examples:\n  hive placement " + action,
		Flags:       []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			return changePlacement(c, dir, admin.PlacementChange{Action: action})
		},
	}
}

// changePlacement sends a change and prints what follows from it.
func changePlacement(c *cli.Context, dir string, ch admin.PlacementChange) error {
	var p admin.Placement
	if err := ask(c, dir, "POST", placementPath, ch, &p); err != nil {
		return err
	}
	return answerPlacement(c, p)
}

func answerPlacement(c *cli.Context, p admin.Placement) error {
	return outputOf(c).answer(p, func(w io.Writer) {
		all := 0
		for _, n := range p.Nodes {
			all += n.After
		}
		row(w, "NODE", "ZONE", "PLACES", "AFTER", "SHARE", "HOLDS", "FULL", "")
		for _, n := range p.Nodes {
			note := ""
			if n.Without {
				note = "is to keep no objects"
			}
			if n.Replaced {
				note = "was away for long: others have its places"
			}
			holds, full := "-", "-"
			if n.Holds > 0 {
				holds, full = words.Size(n.Holds), percent(n.Holds-n.Free, n.Holds)
			}
			row(w, n.Node, orDash(n.Zone), n.Places, n.After, percent(int64(n.After), int64(all)), holds, full, note)
		}
		fmt.Fprintf(w, "%s, %s: %d being copied, %d to move (about %s)\n", p.Profile, p.State, p.Moving, p.Moves, words.Size(p.Bytes))
		if p.Growth != "" {
			fmt.Fprintf(w, "The nodes allow %s: `hive placement grow`\n", p.Growth)
		}
		if p.Cold != "" {
			fmt.Fprintf(w, "Objects of cold storage classes get %s\n", p.Cold)
		}
		if p.ColdGrowth != "" {
			fmt.Fprintf(w, "The nodes allow %s for objects of cold storage classes: `hive placement cold`\n", p.ColdGrowth)
		}
	})
}

// percent returns a part of a whole.
func percent(part, all int64) string { return fmt.Sprintf("%d%%", (100*part+all/2)/max(1, all)) }
