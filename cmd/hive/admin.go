package main

import "github.com/urfave/cli/v2"

// adminCommand offers init and join under a second name, `hive admin`.
func adminCommand() *cli.Command {
	return &cli.Command{
		Name: "admin", Category: categoryCluster, Usage: "aliases for init and join",
		Subcommands: []*cli.Command{initCommand(), joinCommand()},
	}
}
