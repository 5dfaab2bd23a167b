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
		Name: "setup", Category: categoryCluster, Usage: "set up this host as a node interactively",
		Description: "Runs init or join in " + serviceDir + `and enables the systemd service, if it is installed.
Prompts only for values that are not specified as flags.

Examples:
  hive setup
  hive setup --new --region eu-west-1 --nodes 3
  hive setup --join 'hive admin join --region eu-west-1 --az eu-west-1a --node NAME --host 10.0.0.1:8443 --token TOKEN'`,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "new", Usage: "create a new cluster", Destination: &o.fresh},
			&cli.StringFlag{Name: "join", EnvVars: []string{"HIVE_TOKEN"},
				Usage: "join a cluster with this `TOKEN` or complete join command", Destination: &o.join},
			&cli.StringFlag{Name: "host",
				Usage:       "`HOST:PORT` of a cluster node (default: from the join command, or multicast discovery)",
				Destination: &o.host},
			&cli.StringFlag{Name: "region", Usage: "AWS `REGION` name, such as ap-southeast-2", Destination: &place.region},
			&cli.StringFlag{Name: "az", Usage: "availability `ZONE` of this node: the region followed by a letter",
				Destination: &place.zone},
			&cli.StringFlag{Name: "node", Usage: "`NAME` of this node", Destination: &place.name},
			&cli.IntFlag{Name: "nodes", DefaultText: "1", Usage: "initial `NUMBER` of nodes in a new cluster",
				Destination: &o.init.nodes},
			&cli.StringFlag{Name: "bind", Usage: "`IP` address to listen on (default: all addresses)", Destination: &place.bind},
			&cli.StringFlag{Name: "advertise",
				Usage:       "`HOST` name or IP address advertised to other nodes (default: auto-detected)",
				Destination: &place.advertise},
			&cli.StringSliceFlag{Name: "cap", Usage: "`CAPABILITIES` of this node: api,s3,ec2,ebs,vpc,nats (default: all)"},
			&cli.StringFlag{Name: "hive-dir", Aliases: []string{"data-dir"}, Value: serviceDir,
				Usage: "data `DIR`; the systemd service uses only " + serviceDir, Destination: &place.dir},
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
		return usagef("--new and --join are mutually exclusive")
	}
	if err := o.answer(newQuestions(c)); err != nil {
		return err
	}
	place := &o.init.place
	place.command, place.log = "setup", logOptions{level: "info", format: "text"}
	service := place.dir == serviceDir && serviceKnown(c.Context)
	runner := "running in the background until the next reboot"
	if service {
		place.start, runner = startService, "managed by systemd as "+serviceName
	}
	out := outputOf(c)
	if o.join == "" {
		out.say("Creating node %s in %s, the first of %s, with data in %s, %s.",
			place.name, place.zone, words.Plural(o.init.nodes, "node"), place.dir, runner)
		if o.init.nodes > 1 {
			out.say("On the other hosts, run `hive setup` and paste the join command below.")
		}
		return rootNeeded(runInit(c, o.init), place.dir)
	}
	out.say("Joining a cluster as node %s in %s, with data in %s, %s.", place.name, place.zone, place.dir, runner)
	return rootNeeded(runJoin(c, joinOptions{place: *place, host: o.host, token: o.join}), place.dir)
}

func rootNeeded(err error, dir string) error {
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w: run the command as root, or specify a writable directory with --hive-dir (currently %s)",
			err, dir)
	}
	return err
}

// answer fills what the flags leave open, by the join command or by questions.
func (o *setupOptions) answer(q questions) (err error) {
	place := &o.init.place
	if o.join == "" && !o.fresh && o.init.nodes == 0 {
		if o.join, err = q.ask("Join command or token (leave empty to create a new cluster)", "",
			"--new or --join"); err != nil {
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
		if place.name, err = q.ask("Node name", host, ""); err != nil {
			return err
		}
	}
	if place.zone == "" {
		proposal := ""
		if place.region != "" {
			proposal = place.region + "a"
		}
		if place.zone, err = q.ask("Availability zone, such as eu-west-1a (hosts that can fail together share a zone)",
			proposal, "--az"); err != nil {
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
	nodes, err := q.ask("Initial number of nodes (1, 3 or 5 recommended)", "1", "")
	if err != nil {
		return err
	}
	if o.init.nodes, err = strconv.Atoi(nodes); err != nil {
		return usagef("invalid value %q: expected a number of nodes, such as 3", nodes)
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
		return usagef("the join command has no --token: paste the complete command, or only the token")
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
			return "", usagef("cannot prompt because stdin is not a terminal: specify %s", flag)
		}
		return proposal, nil
	}
	if proposal != "" {
		text += " [" + proposal + "]"
	}
	fmt.Fprint(q.show, text+": ")
	answer, err := q.in.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("no input, nothing was changed: %w", err)
	}
	if answer = strings.TrimSpace(answer); answer == "" {
		answer = proposal
	}
	return answer, nil
}
