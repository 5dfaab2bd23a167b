package main

import (
	"io"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
)

func nodeCommand() *cli.Command {
	return &cli.Command{
		Name: "node", Category: categoryCluster, Usage: "list, cordon, drain and remove nodes",
		Subcommands: []*cli.Command{nodeListCommand(), nodeCordonCommand(), nodeUncordonCommand(), nodeDrainCommand(), nodeUndrainCommand(), nodeRemoveCommand()},
	}
}

type nodeListOptions struct{ dir string }

func nodeListCommand() *cli.Command {
	var o nodeListOptions
	return &cli.Command{
		Name: "list", Usage: "list the nodes of the cluster",
		Description: `Examples:
  hive node list
  hive node list --output json`,
		Flags:  []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error { return runNodeList(c, o) },
	}
}

func runNodeList(c *cli.Context, o nodeListOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	var s admin.Status
	if err := ask(c, o.dir, "GET", "/v1/status", nil, &s); err != nil {
		return err
	}
	members := append([]admin.Member{}, s.Members...)
	return outputOf(c).answer(members, func(w io.Writer) {
		row(w, "NODE", "HEALTH", "ROLE", "ADDRESS", "ZONE", "VERSION", "CAPABILITIES")
		for _, m := range members {
			health := orDash(m.Health)
			if m.Use != "" {
				health += ", " + m.Use
			}
			row(w, m.Node, health, role(m), orDash(m.Addr), orDash(m.Zone), orDash(m.Version), words.Listed(m.Caps))
		}
	})
}

func nodeRemoveCommand() *cli.Command {
	var o changeOptions
	return &cli.Command{
		Name: "remove", Usage: "permanently remove a node from the cluster", ArgsUsage: "NODE",
		Description: `Removes the node from the Raft groups, membership and settings, and revokes its certificate. The
effect on quorum and data is shown before you confirm. To avoid data loss, run hive node drain
first.

Examples:
  hive node remove node3
  hive node remove node3 --yes --force`,
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.BoolFlag{Name: "force", Usage: "remove the node even if it has shards that no other node has",
				Destination: &o.force}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			return change(c, o, admin.Change{Action: admin.RemoveNode, Node: nodeID(c.Args().First()), Force: o.force})
		},
	}
}
