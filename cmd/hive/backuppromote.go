package main

import (
	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func backupPromoteCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "promote", Usage: "let a restored cluster replace its original",
		Description: `A restored cluster is in standby, so that a drill cannot harm the original. It writes nothing to the
original's backup place, replication targets, notification targets and external NATS, opens no BGP session, and
claims no public address. Promote it only when the original is gone for good.

Examples:
  hive backup promote`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			out := outputOf(c)
			out.say("This cluster takes over the original's backup place, targets and public addresses. " +
				"The original must not run any more.")
			if err := confirm(c, yes); err != nil {
				return err
			}
			var plan admin.BackupPlan
			if err := ask(c, dir, "POST", "/v1/backup/promote", nil, &plan); err != nil {
				return err
			}
			out.say("The cluster is promoted.")
			return answerPlan(c, plan)
		},
	}
}

func takeOverFlag(to *bool) cli.Flag {
	return &cli.BoolFlag{
		Name: "take-over", Destination: to,
		Usage: "use the place of --to although it belongs to another cluster, or has become empty",
	}
}
