package main

import (
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
)

func traceCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "trace", Usage: "analyze reachability between a source and a destination", ArgsUsage: "SRC DST PORT",
		Description: `SRC and DST are instances, network interfaces, IP addresses or "internet". PORT is a TCP port, a
UDP port such as 53/udp, or icmp. No packets are sent: the result is computed from the rules and
routes in effect, including the firewall rules of other programs on the hosts.

Examples:
  hive network trace i-0123456789abcdef0 i-0fedcba9876543210 5432
  hive network trace internet 203.0.113.7 443
  hive network trace 10.0.1.5 internet 53/udp --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 3, 3); err != nil {
				return err
			}
			in := url.Values{"from": {c.Args().Get(0)}, "to": {c.Args().Get(1)}, "port": {c.Args().Get(2)}}
			var out fsm.Trace
			if err := ask(c, dir, "GET", "/v1/network/trace?"+in.Encode(), nil, &out); err != nil {
				return err
			}
			return outputOf(c).answer(out, func(w io.Writer) { printTrace(w, out, c.Args().Get(0), c.Args().Get(1)) })
		},
	}
}

// printTrace prints the steps of a packet. from and to are the ends as the user has named them.
func printTrace(w io.Writer, x fsm.Trace, from, to string) {
	what := x.Protocol
	if x.Port != 0 {
		what = fmt.Sprintf("%s %d", x.Protocol, x.Port)
	}
	verb, lost := "reaches", ""
	if slices.ContainsFunc(x.Steps, func(s fsm.TraceStep) bool { return s.Kind == fsm.StepHost }) {
		verb = "may reach" // a host has a step only if it blocks the packet or the outcome there is unknown
	}
	if first := slices.IndexFunc(x.Steps, func(s fsm.TraceStep) bool { return s.Stops != "" }); first >= 0 {
		if verb = "does not reach"; x.Steps[first].Back {
			verb, lost = "reaches", ", but the reply is blocked"
		}
	}
	fmt.Fprintf(w, "%s from %s %s %s%s\n\n", what, traceEnd(x.From, from), verb, traceEnd(x.To, to), lost)
	var changes []string
	for _, s := range x.Steps {
		mark := "  "
		if s.Stops != "" {
			mark = "X "
		}
		row(w, mark+traceStep(s), s.Text)
		if s.Change != "" {
			changes = append(changes, s.Change)
		}
	}
	if len(changes) > 0 {
		fmt.Fprintf(w, "\nTo allow this traffic:\n  %s\n", strings.Join(changes, "\n  "))
	}
}

func traceEnd(e fsm.TraceEnd, given string) string {
	switch {
	case e.Instance != "":
		return fmt.Sprintf("%s (%s)", e.Instance, e.Address)
	case e.Interface != "":
		return fmt.Sprintf("%s (%s)", e.Interface, e.Address)
	}
	if given == "internet" {
		return "the internet"
	}
	return given
}

// traceStep names the kind of a step, with the direction where it matters.
func traceStep(s fsm.TraceStep) string {
	out := strings.ReplaceAll(strings.ReplaceAll(strings.TrimPrefix(s.Kind, "vpc-"), "-", " "), "acl", "ACL")
	if s.Kind == fsm.StepSecurityGroup || s.Kind == fsm.StepNetworkACL {
		out += map[bool]string{true: " out", false: " in"}[s.Egress]
	}
	if s.Back {
		out = "reply: " + out
	}
	return out
}
