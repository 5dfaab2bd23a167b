package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
)

func auditCommand() *cli.Command {
	return &cli.Command{
		Name: "audit", Category: categoryAccess, Usage: "inspect the audit trail of all accounts",
		Subcommands: []*cli.Command{auditTailCommand()},
	}
}

type auditTailOptions struct {
	dir, account string
	from         uint64
	once         bool
}

func auditTailCommand() *cli.Command {
	var o auditTailOptions
	return &cli.Command{
		Name: "tail", Usage: "show and follow mutating API calls",
		Description: `Events are retained for 90 days, up to 50,000 per account. With --output json, each line is a
CloudTrail record. Within an account, use aws cloudtrail lookup-events.

Examples:
  hive audit tail
  hive audit tail --account research --once
  hive audit tail --from 1200 --output json`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.StringFlag{Name: "account", Usage: "`ACCOUNT` ID or name (default: all)", Destination: &o.account},
			&cli.Uint64Flag{Name: "from", Usage: "start at this `INDEX` of the control group's log", Destination: &o.from},
			&cli.BoolFlag{Name: "once", Usage: "print the existing events and exit", Destination: &o.once},
		},
		Action: func(c *cli.Context) error { return runAuditTail(c, o) },
	}
}

func runAuditTail(c *cli.Context, o auditTailOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	d, err := daemonOf(o.dir)
	if err != nil {
		return err
	}
	q := url.Values{"follow": {strconv.FormatBool(!o.once)}, "account": {o.account}}
	if o.from > 0 {
		q.Set("from", strconv.FormatUint(o.from, 10))
	}
	out := outputOf(c)
	err = d.Lines(c.Context, "/v1/audit?"+q.Encode(), func(line []byte) error {
		if out.json {
			_, err := fmt.Fprintf(out.out, "%s\n", line)
			return err
		}
		return showAudit(out, line)
	})
	return d.explain(err)
}

// showAudit prints a CloudTrail record as one line of text.
func showAudit(out output, line []byte) error {
	var e struct {
		Time     string `json:"eventTime"`
		Name     string `json:"eventName"`
		Source   string `json:"eventSource"`
		Code     string `json:"errorCode"`
		IP       string `json:"sourceIPAddress"`
		Identity struct {
			ARN string `json:"arn"`
			ID  string `json:"principalId"`
		} `json:"userIdentity"`
		More struct {
			VPC    string `json:"vpc"`
			Answer string `json:"answer"`
		} `json:"additionalEventData"`
		Resources []struct {
			Name string `json:"name"`
		} `json:"resources"`
	}
	if err := json.Unmarshal(line, &e); err != nil {
		return err
	}
	result := "ok"
	if e.Code != "" {
		result = e.Code
	} else if e.More.Answer != "" {
		result = "ok, but the response was " + e.More.Answer
	}
	names := ""
	for _, r := range e.Resources {
		names += " " + r.Name
	}
	if _, vpc, ok := strings.Cut(e.More.VPC, "/"); ok {
		e.IP += " in " + vpc
	}
	_, err := fmt.Fprintf(out.out, "%s %s %s %s from %s: %s%s\n", e.Time, cmp.Or(e.Identity.ARN, e.Identity.ID), e.Source, e.Name, e.IP, result, names)
	return err
}
