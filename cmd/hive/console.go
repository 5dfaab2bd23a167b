package main

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func consoleCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "console", Category: categoryLook, Usage: "print a link that opens the web console as an operator",
		Description: `Each node serves the console on port 9443. The link works once, within five minutes, and signs in as the root
user of the cluster's first account. Users with a password or an access key sign in without a link.

Examples:
  hive console
  xdg-open "$(hive console --output json | jq -r .link)"`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var made admin.ConsoleLink
			if err := ask(c, dir, "POST", "/v1/console", nil, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "%s\n\nThe link works once, until %s. Browsers warn of the certificate until they know the cluster's CA,\nwhich is in the file ca.pem of each node's directory.\n",
					made.Link, made.Until.Local().Format(time.TimeOnly))
			})
		},
	}
}
