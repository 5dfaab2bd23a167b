package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node/bootstrap"
	"hive/node/cluster"
)

// question is a prompt for a value that no flag has set.
type question struct {
	skip           bool
	text, proposal string
	flag           string             // required without a terminal, unless there is a proposal
	accept         func(string) error // validates the answer and stores it
}

// answer fills what the flags leave open, by the join command or by questions.
func (o *setupOptions) answer(q questions) error {
	if err := o.acceptJoin(o.join); err != nil {
		return err
	}
	err := q.ask(question{
		skip: o.join != "" || o.fresh || o.init.nodes != 0, flag: "--new or --join", accept: o.acceptJoin,
		text: "Join command or token (leave empty to create a new cluster)",
	})
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	host, _, _ = strings.Cut(strings.ToLower(host), ".")
	place, zone := &o.init.place, ""
	if place.region != "" {
		zone = place.region + "a"
	}
	if given := cmp.Or(place.zone, zone); given != "" { // no answer can correct a flag
		if err := cluster.CheckPlace(o.regionOf(given), given); err != nil {
			return err
		}
	}
	decided := o.join != "" || o.init.nodes != 0
	optional := func(text string, value *string) question {
		return question{skip: decided || *value != "", text: text + " (optional)", accept: func(answer string) error {
			if *value = answer; answer == "" {
				return nil
			}
			return o.init.endpoint.Validate()
		}}
	}
	err = q.ask(
		question{skip: place.name != "", text: "Node name", proposal: host, accept: o.acceptName},
		question{
			skip: place.zone != "", proposal: zone, flag: "--az", accept: o.acceptZone,
			text: "Availability zone, such as eu-west-1a (hosts that can fail together share a zone)",
		},
		question{skip: decided, text: "Initial number of nodes (1, 3 or 5 recommended)", proposal: "1", accept: o.acceptNodes},
		optional("Unused IP address for the API and the console", &o.init.endpoint.FloatingAddress),
		optional("DNS name that resolves to the cluster, such as cloud.example.com", &o.init.endpoint.ClusterName),
		optional("Unused IP range for instances, such as 192.0.2.32/28", &o.init.endpoint.AddressPool),
	)
	place.region = o.regionOf(place.zone)
	return err
}

func (o *setupOptions) regionOf(zone string) string {
	return cmp.Or(o.init.place.region, strings.TrimRight(zone, "abcdefghijklmnopqrstuvwxyz"))
}

func (o *setupOptions) acceptName(name string) error {
	o.init.place.name = name
	_, err := cluster.NodeID(name)
	return err
}

func (o *setupOptions) acceptZone(zone string) error {
	o.init.place.zone = zone
	return cluster.CheckPlace(o.regionOf(zone), zone)
}

func (o *setupOptions) acceptNodes(nodes string) (err error) {
	if o.init.nodes, err = strconv.Atoi(nodes); err != nil || o.init.nodes < 1 || o.init.nodes > bootstrap.MaxNodes {
		return usagef("invalid value %q: expected a number of nodes from 1 to %d", nodes, bootstrap.MaxNodes)
	}
	return nil
}

// acceptJoin takes a token, or the token, region and address of a join command. Flags take precedence.
func (o *setupOptions) acceptJoin(text string) error {
	if text == "" {
		return nil
	}
	words := strings.Fields(text)
	values := map[string]string{}
	if len(words) == 1 {
		values["--token"] = words[0]
	}
	for i := 1; i < len(words); i++ {
		values[words[i-1]] = strings.Trim(words[i], `'"`)
	}
	if values["--token"] == "" {
		return usagef("the join command has no --token: paste the complete command, or only the token")
	}
	if _, err := cluster.ParseJoinToken(values["--token"]); err != nil {
		return err
	}
	o.join, o.host = values["--token"], cmp.Or(o.host, values["--host"])
	o.init.place.region = cmp.Or(o.init.place.region, values["--region"])
	return nil
}

// questions prompts at a terminal. Without one, it takes the proposals.
type questions struct {
	in   *bufio.Reader // nil without a terminal
	show io.Writer
}

func newQuestions(c *cli.Context) questions {
	if !isTerminal(c.App.Reader) {
		return questions{}
	}
	return questions{bufio.NewReader(c.App.Reader), c.App.ErrWriter}
}

// ask repeats each question until its answer is accepted.
func (q questions) ask(all ...question) error {
	for _, x := range all {
		for !x.skip {
			answer, err := q.prompt(x)
			if err != nil {
				return err
			}
			if err = x.accept(answer); err == nil {
				break
			}
			if q.in == nil {
				return err
			}
			fmt.Fprintln(q.show, err)
		}
	}
	return nil
}

func (q questions) prompt(x question) (string, error) {
	if q.in == nil {
		if x.proposal == "" && x.flag != "" {
			return "", usagef("cannot prompt because stdin is not a terminal: specify %s", x.flag)
		}
		return x.proposal, nil
	}
	if x.proposal != "" {
		x.text += " [" + x.proposal + "]"
	}
	fmt.Fprint(q.show, x.text+": ")
	answer, err := q.in.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("no input, nothing was changed: %w", err)
	}
	return cmp.Or(strings.TrimSpace(answer), x.proposal), nil
}
