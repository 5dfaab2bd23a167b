package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

const alertsPath = "/v1/alerts"

func alertCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "alert", Category: categoryCluster, Usage: "report problems by e-mail or webhook",
		Subcommands: []*cli.Command{
			alertConfigureCommand(),
			{
				Name: "show", Usage: "show the destinations of alerts", Flags: []cli.Flag{dirFlag(&dir)},
				Description: "Examples:\n  hive alert show",
				Action: func(c *cli.Context) error {
					if err := arguments(c, 0, 0); err != nil {
						return err
					}
					return answerAlerts(c, dir, "GET", nil)
				},
			},
			{
				Name: "test", Usage: "send a test message from this node", Flags: []cli.Flag{dirFlag(&dir)},
				Description: "Examples:\n  hive alert test",
				Action:      func(c *cli.Context) error { return runAlertTest(c, dir) },
			},
			{
				Name: "silence", Usage: "pause alerts during maintenance", ArgsUsage: "DURATION", Flags: []cli.Flag{dirFlag(&dir)},
				Description: `Problems that remain afterwards are reported then. A duration of 0 ends the silence.

Examples:
  hive alert silence 2h`,
				Action: func(c *cli.Context) error { return runAlertSilence(c, dir) },
			},
		},
	}
}

func alertConfigureCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "configure", Usage: "set the destinations of alerts, and send a test message",
		Description: `Every problem in "hive status" is reported once when it starts and once when it ends, even without
a quorum. Omitted flags keep their settings, and an empty value removes a destination.

Examples:
  hive alert configure --email ops@example.com --smtp-url smtp://mail.example.com --smtp-from cloud@example.com
  hive alert configure --webhook https://chat.example.com/hooks/abc --heartbeat https://monitor.example.com/ping/abc`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringSliceFlag{Name: "email", Usage: "`ADDRESS` of a recipient; can be repeated"},
			&cli.StringFlag{Name: "smtp-url", Usage: "`URL` for the setting smtp.url", EnvVars: []string{"HIVE_SMTP_URL"}},
			&cli.StringFlag{Name: "smtp-from", Usage: "`ADDRESS` for the setting smtp.from"},
			&cli.StringFlag{Name: "webhook", Usage: "`URL` that receives alerts as JSON"},
			&cli.StringFlag{Name: "heartbeat", Usage: "`URL` of an outside monitor, requested every minute"},
		},
		Action: func(c *cli.Context) error { return runAlertConfigure(c, dir) },
	}
}

func runAlertConfigure(c *cli.Context, dir string) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	change, smtp := alertChange(c)
	if change == (admin.AlertChange{}) && len(smtp.Values) == 0 {
		return usagef("no destination: specify --email, --webhook or --heartbeat")
	}
	if err := change.Validate(); err != nil {
		return usagef("%v", err)
	}
	if len(smtp.Values) > 0 {
		if err := ask(c, dir, "PATCH", "/v1/settings", smtp, nil); err != nil {
			return err
		}
	}
	var now admin.Alerts
	if err := ask(c, dir, "PATCH", alertsPath, change, &now); err != nil {
		return err
	}
	if len(alertDestinations(now)) > 0 {
		if err := ask(c, dir, "POST", alertsPath+"/test", nil, nil); err != nil {
			return fmt.Errorf("the destinations were saved, but %w", err)
		}
		outputOf(c).say("A test message was sent.")
	}
	return answerAlerts(c, dir, "GET", nil)
}

func alertChange(c *cli.Context) (change admin.AlertChange, smtp admin.Settings) {
	if c.IsSet("email") {
		change.Emails = new(strings.Fields(strings.Join(c.StringSlice("email"), " ")))
	}
	if c.IsSet("webhook") {
		change.Webhook = new(c.String("webhook"))
	}
	if c.IsSet("heartbeat") {
		change.Heartbeat = new(c.String("heartbeat"))
	}
	for _, name := range []string{"url", "from"} {
		if c.IsSet("smtp-" + name) {
			smtp.Values = append(smtp.Values, admin.Setting{Key: "smtp." + name, Value: c.String("smtp-" + name)})
		}
	}
	return change, smtp
}

func runAlertTest(c *cli.Context, dir string) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	var result admin.AlertTest
	if err := ask(c, dir, "POST", alertsPath+"/test", nil, &result); err != nil {
		return err
	}
	return outputOf(c).answer(result, func(w io.Writer) {
		fmt.Fprintf(w, "A test message was sent to: %s\n", strings.Join(result.Reached, ", "))
	})
}

func runAlertSilence(c *cli.Context, dir string) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	length, err := time.ParseDuration(c.Args().First())
	if err != nil {
		return usagef("invalid duration %q: expected one such as 30m or 2h", c.Args().First())
	}
	return answerAlerts(c, dir, "PATCH", admin.AlertChange{Silence: new(int64(length.Seconds()))})
}

func answerAlerts(c *cli.Context, dir, method string, in any) error {
	var now admin.Alerts
	if err := ask(c, dir, method, alertsPath, in, &now); err != nil {
		return err
	}
	return outputOf(c).answer(now, func(w io.Writer) {
		if len(alertDestinations(now)) == 0 {
			fmt.Fprintln(w, "Alerts have no destination: see `hive alert configure --help`.")
		}
		showAlerts(w, now)
	})
}

func alertDestinations(a admin.Alerts) []string {
	all := slices.Clone(a.Emails)
	if a.Webhook != "" {
		all = append(all, "webhook at "+a.Webhook)
	}
	if a.Heartbeat != "" {
		all = append(all, "heartbeat to "+a.Heartbeat)
	}
	return all
}

func showAlerts(w io.Writer, a admin.Alerts) {
	if all := alertDestinations(a); len(all) > 0 {
		fmt.Fprintf(w, "Alerts: %s\n", strings.Join(all, ", "))
	}
	if !a.SilentUntil.IsZero() {
		fmt.Fprintf(w, "Alerts are silenced until %s.\n", a.SilentUntil.Local().Format(time.DateTime))
	}
}
