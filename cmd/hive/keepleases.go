package main

import (
	"log/slog"

	"github.com/urfave/cli/v2"

	"hive/node/lease"
	"hive/node/nodedir"
)

// keepLeasesCommand is the lease keeper, which the daemon starts beside its guests.
func keepLeasesCommand() *cli.Command {
	return &cli.Command{
		Name: "keep-leases", Hidden: true, SkipFlagParsing: true, ArgsUsage: "DIR DAEMON",
		Usage: "renew the leases of a node's instances while its daemon is down",
		Action: func(c *cli.Context) error {
			if err := arguments(c, 2, 2); err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(c.App.ErrWriter, nil))
			return lease.RunKeeper(c.Context, nodedir.Dir(c.Args().First()), c.Args().Get(1), log)
		},
	}
}
