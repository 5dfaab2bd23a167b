package main

import (
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/textfile"
	"hive/node/admin"
)

const targetPath = "/v1/notification-targets"

func notificationTargetCommand() *cli.Command {
	return &cli.Command{
		Name: "notification-target", Usage: "where buckets can have event notifications sent", Category: categoryChange,
		Subcommands: []*cli.Command{targetAddCommand(), targetListCommand(), targetTestCommand(), targetRemoveCommand()},
	}
}

func targetAddCommand() *cli.Command {
	var dir, webhook, natsURL, tokenFile, account string
	var in admin.NotificationTarget
	return &cli.Command{
		Name: "add", Usage: "let buckets have event notifications sent to a webhook or to NATS", ArgsUsage: "NAME",
		Description: `Buckets name the target as if it were a queue, a topic or a function: 'hive notification-target list' shows the ARNs.
A webhook gets a POST for each message and takes it with any status 2xx.

Examples:
  hive notification-target add thumbnails --webhook https://example.com/hook --token-file token
  hive notification-target add audit --nats nats://user:password@example.com:4222 --subject audit.s3 --account 123456789012`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "webhook", Usage: "`URL` that gets the messages by HTTP", Destination: &webhook},
			&cli.StringFlag{Name: "token", Usage: "`TOKEN` that the webhook expects in Authorization: Bearer", Destination: &in.Token},
			&cli.StringFlag{Name: "token-file", Usage: "`FILE` with that token", Destination: &tokenFile},
			&cli.StringFlag{Name: "nats", Usage: "`URL` of a NATS server", Destination: &natsURL},
			&cli.StringFlag{Name: "subject", Usage: "`SUBJECT` of the messages in NATS", Destination: &in.Subject},
			&cli.StringFlag{Name: "account", Usage: "only buckets of the account `ID` may use it (default: all)", Destination: &account},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			if (webhook == "") == (natsURL == "") || in.Token != "" && tokenFile != "" {
				return usagef("`%s` needs either --webhook or --nats, and at most one token: see `%s --help`", helpName(c), helpName(c))
			}
			in.Name, in.Account, in.Kind, in.URL = c.Args().First(), fsm.AccountID(account), fsm.TargetWebhook, webhook
			if natsURL != "" {
				in.Kind, in.URL = fsm.TargetNATS, natsURL
			}
			if tokenFile != "" {
				raw, err := textfile.Read(tokenFile)
				if err != nil {
					return err
				}
				if in.Token = strings.TrimSpace(string(raw)); in.Token == "" {
					return fmt.Errorf("%s is empty", tokenFile)
				}
			}
			var made admin.NotificationTarget
			if err := ask(c, dir, "POST", targetPath, in, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "added %s: buckets name it by one of\n  %s\n", made.Name, strings.Join(made.ARNs, "\n  "))
			})
		},
	}
}

func targetListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list the targets and the messages that wait for them",
		Description: `Examples:
  hive notification-target list
  hive notification-target list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			targets := []admin.NotificationTarget{}
			if err := ask(c, dir, "GET", targetPath, nil, &targets); err != nil {
				return err
			}
			return outputOf(c).answer(targets, func(w io.Writer) {
				row(w, "NAME", "KIND", "URL", "ACCOUNT", "WAITING", "DROPPED", "PROBLEM")
				for _, t := range targets {
					account, problem := string(t.Account), t.Problem
					if account == "" {
						account = "all"
					}
					if problem == "" {
						problem = "-"
					}
					row(w, t.Name, t.Kind, t.URL, account, t.Waiting, t.Dropped, problem)
				}
			})
		},
	}
}

func targetTestCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "test", Usage: "send a test message to a target from this node", ArgsUsage: "NAME",
		Description: `Examples:
  hive notification-target test thumbnails`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			name := c.Args().First()
			var done admin.TargetTest
			if err := ask(c, dir, "POST", targetPath+"/"+url.PathEscape(name)+"/test", nil, &done); err != nil {
				return err
			}
			if !done.Taken {
				return fmt.Errorf("%s has not taken the message: %s", name, done.Problem)
			}
			return outputOf(c).answer(done, func(w io.Writer) { fmt.Fprintf(w, "%s has taken the message\n", name) })
		},
	}
}

func targetRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "remove a target and the messages that wait for it", ArgsUsage: "NAME",
		Description: `Buckets that still name the target send nothing there any more.

Examples:
  hive notification-target remove thumbnails`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			name := c.Args().First()
			if err := ask(c, dir, "DELETE", targetPath+"/"+url.PathEscape(name), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": name}, func(w io.Writer) { fmt.Fprintf(w, "removed %s\n", name) })
		},
	}
}
