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
		Name: "console", Category: categoryAccess, Usage: "print an operator sign-in link for the web console",
		Description: `Every node serves the console on port 9443. The link can be used once within five minutes and
signs you in as the root user of the cluster's first account. Users with a password or an access
key do not need a link.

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
				fmt.Fprintf(w, "%s\n\nThe link can be used once and expires at %s. "+
					"Browsers show a certificate warning until you trust the\ncluster's CA: ca.pem in any node's data directory.\n",
					made.Link, made.Until.Local().Format(time.TimeOnly))
				if made.NodeLink != "" {
					fmt.Fprintf(w, "\nIf the cluster's endpoint is not reachable yet, use %s\n", made.NodeLink)
				}
			})
		},
	}
}
