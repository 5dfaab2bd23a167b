package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
)

func raftCommand() *cli.Command {
	return &cli.Command{
		Name: "raft", Category: categoryCluster, Usage: "inspect Raft groups and manage voters",
		Subcommands: []*cli.Command{
			listPeersCommand(),
			raftChange("promote", admin.Promote, "promote a non-voter to voter",
				"The node remains a voter until it is demoted."),
			raftChange("demote", admin.Demote, "demote a voter to non-voter",
				"The node continues to replicate the log. The command fails if quorum would be lost."),
			raftChange("remove-peer", admin.RemovePeer, "remove a node from the Raft groups",
				`The node remains a cluster member; hive raft promote adds it back. To remove it from the
cluster, use hive node remove.`),
			transferCommand(),
		},
	}
}

type listPeersOptions struct{ dir string }

func listPeersCommand() *cli.Command {
	var o listPeersOptions
	return &cli.Command{
		Name: "list-peers", Usage: "list the peers of every Raft group",
		Description: `Examples:
  hive raft list-peers
  hive raft list-peers --output json`,
		Flags:  []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error { return runListPeers(c, o) },
	}
}

func runListPeers(c *cli.Context, o listPeersOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	groups := []admin.PeerGroup{}
	if err := ask(c, o.dir, "GET", "/v1/raft/peers", nil, &groups); err != nil {
		return err
	}
	return outputOf(c).answer(groups, func(w io.Writer) {
		row(w, "GROUP", "NODE", "SUFFRAGE", "STATE", "TERM", "COMMITTED", "APPLIED", "LAG")
		for _, g := range groups {
			for _, p := range g.Peers {
				lag := fmt.Sprint(p.Lag)
				if p.Error != "" {
					lag = p.Error
				}
				row(w, g.Group, p.Node, orDash(p.Suffrage), p.State, p.Term, p.Commit, p.Applied, lag)
			}
		}
	})
}

func raftChange(name, action, usage, more string) *cli.Command {
	var o changeOptions
	return &cli.Command{
		Name: name, Usage: usage, ArgsUsage: "NODE",
		Description: more + `
The effect on quorum is shown before you confirm.

Examples:
  hive raft ` + name + ` node2
  hive raft ` + name + ` node2 --yes`,
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			return change(c, o, admin.Change{Action: action, Node: nodeID(c.Args().First())})
		},
	}
}

func transferCommand() *cli.Command {
	var o changeOptions
	return &cli.Command{
		Name: "transfer-leadership", Usage: "transfer leadership to another node", ArgsUsage: "[NODE]",
		Description: `Without NODE, each Raft group selects its new leader. The effect is shown before you confirm.

Examples:
  hive raft transfer-leadership node2
  hive raft transfer-leadership --group index-0 --yes`,
		Flags: []cli.Flag{dirFlag(&o.dir), yesFlag(&o.yes),
			&cli.StringFlag{Name: "group", Usage: "limit to this Raft `GROUP`: control, index-0, … (default: all)",
				Destination: &o.group}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 1); err != nil {
				return err
			}
			ch := admin.Change{Action: admin.TransferLeadership, Group: fsm.GroupID(o.group)}
			if c.NArg() == 1 {
				ch.Node = nodeID(c.Args().First())
			}
			return change(c, o, ch)
		},
	}
}
