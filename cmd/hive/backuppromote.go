package main

import (
	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func backupPromoteCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "promote", Usage: "promote a restored cluster to replace the original",
		Description: `A restored cluster starts in standby, so a restore drill cannot affect the original. It does not
write to the original's backup location, replication targets, notification targets or external
NATS server, open BGP sessions, or claim public IP addresses. Promote it only if the original is
permanently lost.

Examples:
  hive backup promote`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			out := outputOf(c)
			out.say("This cluster will take over the original's backup location, targets and public IP addresses. " +
				"The original must no longer be running.")
			if err := confirm(c, yes); err != nil {
				return err
			}
			var plan admin.BackupPlan
			if err := ask(c, dir, "POST", "/v1/backup/promote", nil, &plan); err != nil {
				return err
			}
			out.say("The cluster was promoted.")
			return answerPlan(c, plan)
		},
	}
}

func takeOverFlag(to *bool) cli.Flag {
	return &cli.BoolFlag{
		Name: "take-over", Destination: to,
		Usage: "use the --to location even if it belongs to another cluster or has been emptied",
	}
}
