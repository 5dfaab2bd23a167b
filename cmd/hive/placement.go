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
		Name: "placement", Category: categoryStorage, Usage: "rebalance object data across nodes",
		Description: `A node added to an existing cluster stores no objects until you rebalance. Objects remain
readable and writable during rebalancing. Nodes copy at most 64 MiB/s.`,
		Subcommands: []*cli.Command{
			placementPlanCommand(), placementApplyCommand(), placementStatusCommand(), placementGrowCommand(), placementColdCommand(),
			placementSwitchCommand(admin.PlacementPause, "pause rebalancing after the current moves"),
			placementSwitchCommand(admin.PlacementResume, "resume rebalancing"),
		},
	}
}

// withoutFlag names nodes that are to keep no objects.
func withoutFlag() *cli.StringSliceFlag {
	return &cli.StringSliceFlag{Name: "without", Usage: "evacuate all objects from `NODE`; can be repeated"}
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
		Name: "plan", Usage: "preview the moves of a rebalance",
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
		Name: "apply", Usage: "rebalance objects evenly across nodes and zones",
		Description: `The command returns immediately, and rebalancing continues in the background. Before you remove
a node, evacuate it with --without and wait until it has no shard slots.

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
			outputOf(c).say("%s to move, about %s", words.Plural(plan.Moves, "shard slot"), words.Size(plan.Bytes))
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
		Name: "status", Usage: "show data distribution and rebalancing progress",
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
		Name: "grow", Usage: "switch to the widest erasure coding profile that the nodes support",
		Description: `A single-node cluster stores one copy of each object. With three nodes, objects can survive the
loss of any one node; with five, of any two. Existing objects get additional shards and use more
space than new ones. This cannot be undone.

Examples:
  hive placement grow
  hive placement grow --yes`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			return widen(c, dir, yes, admin.PlacementGrow, "the profile will change from %s to %s; this cannot be undone",
				func(p admin.Placement) string { return p.Growth })
		},
	}
}

func placementColdCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "cold", Usage: "enable a more space-efficient profile for cold storage classes",
		Description: `With eight nodes, the storage overhead of cold objects drops from 1.67x to 1.33x with the same
fault tolerance. Three zones require nine nodes, for an overhead of 1.5x. The cluster then
always needs that many nodes. This cannot be undone.

Examples:
  hive placement cold
  hive placement cold --yes`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			return widen(c, dir, yes, admin.PlacementCold,
				"the profile of cold objects will change from %s to %s; this cannot be undone",
				func(p admin.Placement) string { return p.ColdGrowth })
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
		row(w, "NODE", "ZONE", "SLOTS", "TARGET", "SHARE", "CAPACITY", "USED", "")
		for _, n := range p.Nodes {
			note := ""
			if n.Without {
				note = "excluded from placement"
			}
			if n.Replaced {
				note = "down too long: slots reassigned"
			}
			holds, full := "-", "-"
			if n.Holds > 0 {
				holds, full = words.Size(n.Holds), percent(n.Holds-n.Free, n.Holds)
			}
			row(w, n.Node, orDash(n.Zone), n.Places, n.After, percent(int64(n.After), int64(all)), holds, full, note)
		}
		fmt.Fprintf(w, "%s, %s: %d being copied, %d to move (about %s)\n", p.Profile, p.State, p.Moving, p.Moves, words.Size(p.Bytes))
		if p.Growth != "" {
			fmt.Fprintf(w, "There are enough nodes for %s: run `hive placement grow`\n", p.Growth)
		}
		if p.Cold != "" {
			fmt.Fprintf(w, "Cold storage classes use %s\n", p.Cold)
		}
		if p.ColdGrowth != "" {
			fmt.Fprintf(w, "There are enough nodes for %s for cold storage classes: run `hive placement cold`\n", p.ColdGrowth)
		}
	})
}

// percent returns a part of a whole.
func percent(part, all int64) string { return fmt.Sprintf("%d%%", (100*part+all/2)/max(1, all)) }
