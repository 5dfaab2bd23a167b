package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/cluster"
)

type setupOptions struct {
	join  string // a token, or the whole command that another node prints
	fresh bool
	init  initOptions
	host  string
}

func setupCommand() *cli.Command {
	var o setupOptions
	place := &o.init.place
	return &cli.Command{
		Name: "setup", Category: categoryForm, Usage: "ask three questions and make this machine a node",
		Description: `Does what init or join do, in ` + serviceDir + `, and has systemd run the node from now on, if the
service of Hive's package is there. Whatever a flag says is not asked.

Examples:
  hive setup
  hive setup --new --region eu-west-1 --nodes 3
  hive setup --join 'hive admin join --region eu-west-1 --az eu-west-1a --node NAME --host 10.0.0.1:8443 --token TOKEN'`,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "new", Usage: "make a new cluster", Destination: &o.fresh},
			&cli.StringFlag{Name: "join", EnvVars: []string{"HIVE_TOKEN"}, Usage: "join a cluster: its `TOKEN`, or the join command that its first node has printed", Destination: &o.join},
			&cli.StringFlag{Name: "host", Usage: "`HOST:PORT` of a node of the cluster to join (default: in the join command, or found by multicast)", Destination: &o.host},
			&cli.StringFlag{Name: "region", Usage: "`REGION` that AWS clients name, such as ap-southeast-2", Destination: &place.region},
			&cli.StringFlag{Name: "az", Usage: "availability `ZONE` of this node: the region and a letter", Destination: &place.zone},
			&cli.StringFlag{Name: "node", Usage: "`NAME` of this node", Destination: &place.name},
			&cli.IntFlag{Name: "nodes", Usage: "`N` nodes that a new cluster starts with", Destination: &o.init.nodes},
			&cli.StringFlag{Name: "bind", Usage: "`IP` of every port (default: all of the machine's)", Destination: &place.bind},
			&cli.StringFlag{Name: "advertise", Usage: "`HOST` or IP under which the others reach this node (default: found)", Destination: &place.advertise},
			&cli.StringSliceFlag{Name: "cap", Usage: "`CAPABILITIES` of this node: api,s3,ec2,ebs,vpc,nats (default: all)"},
			&cli.StringFlag{Name: "hive-dir", Aliases: []string{"data-dir"}, Value: serviceDir, Usage: "`DIR` of the node; the service runs only the one in " + serviceDir, Destination: &place.dir},
			&cli.BoolFlag{Name: "detach", Usage: "do not wait for the other nodes", Destination: &place.detach},
		},
		Action: func(c *cli.Context) error { return runSetup(c, o) },
	}
}

func runSetup(c *cli.Context, o setupOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	if o.fresh && o.join != "" {
		return usagef("--new and --join exclude each other")
	}
	if err := o.answer(newQuestions(c)); err != nil {
		return err
	}
	place := &o.init.place
	place.command, place.log = "setup", logOptions{level: "info", format: "text"}
	service := place.dir == serviceDir && serviceKnown(c.Context)
	runner := "in the background, until this machine restarts"
	if service {
		place.start, runner = startService, "run by systemd as "+serviceName
	}
	out := outputOf(c)
	if o.join == "" {
		out.say("Making node %s in %s, the first of %s, in %s, %s.", place.name, place.zone, words.Plural(o.init.nodes, "node"), place.dir, runner)
		if o.init.nodes > 1 {
			out.say("On the other machines, run `hive setup` too and paste the join command that follows.")
		}
		return rootNeeded(runInit(c, o.init), place.dir)
	}
	out.say("Joining a cluster as node %s in %s, in %s, %s.", place.name, place.zone, place.dir, runner)
	return rootNeeded(runJoin(c, joinOptions{place: *place, host: o.host, token: o.join}), place.dir)
}

func rootNeeded(err error, dir string) error {
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w: run `hive setup` as root, or name a directory of yours with --hive-dir (now %s)", err, dir)
	}
	return err
}

// answer fills what the flags leave open, by the join command or by questions.
func (o *setupOptions) answer(q questions) (err error) {
	place := &o.init.place
	if o.join == "" && !o.fresh && o.init.nodes == 0 {
		if o.join, err = q.ask("Join command or token of a cluster, or nothing to make a new one", "", "--new or --join"); err != nil {
			return err
		}
	}
	if o.join != "" {
		if err := o.readJoin(); err != nil {
			return err
		}
	}
	if place.name == "" {
		host, err := os.Hostname()
		if err != nil {
			return err
		}
		host, _, _ = strings.Cut(strings.ToLower(host), ".")
		if place.name, err = q.ask("Name of this node", host, ""); err != nil {
			return err
		}
	}
	if place.zone == "" {
		proposal := ""
		if place.region != "" {
			proposal = place.region + "a"
		}
		if place.zone, err = q.ask("Its zone, an AWS region and a letter such as eu-west-1a; machines that can fail together share one", proposal, "--az"); err != nil {
			return err
		}
	}
	if place.region == "" {
		place.region = strings.TrimRight(place.zone, "abcdefghijklmnopqrstuvwxyz")
	}
	if err := cluster.CheckPlace(place.region, place.zone); err != nil {
		return err
	}
	if o.join != "" || o.init.nodes != 0 {
		return nil
	}
	nodes, err := q.ask("Number of nodes that the cluster starts with (1, 3 or 5 are good)", "1", "")
	if err != nil {
		return err
	}
	if o.init.nodes, err = strconv.Atoi(nodes); err != nil {
		return usagef("%q: give a number of nodes, such as 3", nodes)
	}
	return nil
}

// readJoin takes the token, the region and the address out of a join command, if it is one. Flags of this command win.
func (o *setupOptions) readJoin() error {
	words := strings.Fields(o.join)
	if len(words) == 1 {
		return nil
	}
	found := map[string]*string{"--token": &o.join, "--host": &o.host, "--region": &o.init.place.region}
	o.join = ""
	for i, w := range words[:len(words)-1] {
		if to := found[w]; to != nil && *to == "" {
			*to = strings.Trim(words[i+1], `'"`)
		}
	}
	if o.join == "" {
		return usagef("there is no --token in the join command: copy all of it, or the token alone")
	}
	return nil
}

// questions asks a person at a terminal. Without one, proposals are taken, and what has none needs its flag.
type questions struct {
	in   *bufio.Reader // nil: nobody can be asked
	show io.Writer
}

func newQuestions(c *cli.Context) questions {
	if !isTerminal(c.App.Reader) {
		return questions{}
	}
	return questions{bufio.NewReader(c.App.Reader), c.App.ErrWriter}
}

func (q questions) ask(text, proposal, flag string) (string, error) {
	if q.in == nil {
		if proposal == "" && flag != "" {
			return "", usagef("nobody can be asked, as the input is not a terminal: give %s", flag)
		}
		return proposal, nil
	}
	if proposal != "" {
		text += " [" + proposal + "]"
	}
	fmt.Fprint(q.show, text+": ")
	answer, err := q.in.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("no answer, nothing was done: %w", err)
	}
	if answer = strings.TrimSpace(answer); answer == "" {
		answer = proposal
	}
	return answer, nil
}
