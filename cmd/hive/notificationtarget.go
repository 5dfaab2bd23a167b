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
		Name: "notification-target", Usage: "manage targets for S3 event notifications", Category: categoryStorage,
		Subcommands: []*cli.Command{targetAddCommand(), targetListCommand(), targetTestCommand(), targetRemoveCommand()},
	}
}

func targetAddCommand() *cli.Command {
	var dir, webhook, natsURL, tokenFile, account string
	var in admin.NotificationTarget
	return &cli.Command{
		Name: "add", Usage: "add a webhook or NATS target", ArgsUsage: "NAME",
		Description: `Buckets refer to the target by a queue, topic or function ARN; hive notification-target list
shows the ARNs. A webhook receives one POST per message and acknowledges it with any 2xx status.

Examples:
  hive notification-target add thumbnails --webhook https://example.com/hook --token-file token
  hive notification-target add audit --nats nats://user:password@example.com:4222 --subject audit.s3 --account 123456789012`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "webhook", Usage: "webhook `URL`", Destination: &webhook},
			&cli.StringFlag{Name: "token", Usage: "bearer `TOKEN` for the webhook", Destination: &in.Token},
			&cli.StringFlag{Name: "token-file", Usage: "`FILE` with the bearer token", Destination: &tokenFile},
			&cli.StringFlag{Name: "nats", Usage: "`URL` of a NATS server", Destination: &natsURL},
			&cli.StringFlag{Name: "subject", Usage: "NATS `SUBJECT` to publish to", Destination: &in.Subject},
			&cli.StringFlag{Name: "account", Usage: "restrict the target to buckets of this account `ID` (default: all)",
				Destination: &account},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			if (webhook == "") == (natsURL == "") || in.Token != "" && tokenFile != "" {
				return usagef("`%s` requires either --webhook or --nats, and at most one token: see `%s --help`",
					helpName(c), helpName(c))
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
				fmt.Fprintf(w, "added %s: buckets can use any of these ARNs\n  %s\n", made.Name, strings.Join(made.ARNs, "\n  "))
			})
		},
	}
}

func targetListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list targets and their pending messages",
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
				row(w, "NAME", "KIND", "URL", "ACCOUNT", "PENDING", "DROPPED", "PROBLEM")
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
				return fmt.Errorf("%s did not accept the message: %s", name, done.Problem)
			}
			return outputOf(c).answer(done, func(w io.Writer) { fmt.Fprintf(w, "%s accepted the message\n", name) })
		},
	}
}

func targetRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "remove a target and discard its pending messages", ArgsUsage: "NAME",
		Description: `Buckets that still refer to the target stop sending notifications to it.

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
