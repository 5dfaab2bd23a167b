package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
	"hive/node/bootstrap"
	"hive/node/console"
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
		Description: "Runs init or join in " + serviceDir + ` and enables the systemd service, if it is installed.
Prompts only for values that are not specified as flags.

Examples:
  hive setup
  hive setup --new --region eu-west-1 --nodes 3
  hive setup --join 'hive admin join --region eu-west-1 --az eu-west-1a --node NAME --host 10.0.0.1:8443 --token TOKEN'`,
		Flags: append([]cli.Flag{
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
		}, endpointFlags(&o.init.endpoint)...),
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
	if o.join != "" && o.init.endpoint != (bootstrap.EndpointOptions{}) {
		return usagef("--cluster-name, --floating-address and --address-pool apply only to a new cluster")
	}
	if err := o.create(c); err != nil {
		return rootNeeded(err, o.init.place.dir)
	}
	showConsoleLink(c, o.init.place)
	return nil
}

// showConsoleLink ends the setup with a sign-in link. The node exists either way, so a failure is only a warning.
func showConsoleLink(c *cli.Context, place placeOptions) {
	out := outputOf(c)
	if place.detach {
		out.say("When the cluster has formed, `hive console` prints a link to the web console.")
		return
	}
	link, err := awaitConsole(c, place.dir)
	if err != nil {
		out.say("hive: no link to the web console (%v): try `hive console`", err)
		return
	}
	out.say("Open the web console within five minutes, or get a new link with `hive console`:\n  %s", link.Link)
}

// awaitConsole gets a link from a node whose services are still starting.
func awaitConsole(c *cli.Context, dir string) (link admin.ConsoleLink, err error) {
	for deadline := time.Now().Add(serviceWithin); ; time.Sleep(pollEvery) {
		err = ask(c, dir, "POST", "/v1/console", nil, &link)
		if err == nil || !console.Built() || c.Context.Err() != nil || time.Now().After(deadline) {
			return link, err
		}
	}
}

func (o setupOptions) create(c *cli.Context) error {
	place := &o.init.place
	place.command, place.log = "setup", logOptions{level: "info", format: "text"}
	runner := "running in the background until the next reboot"
	if place.isService(c.Context) {
		runner = "managed by systemd as " + serviceName
	}
	out := outputOf(c)
	if o.join == "" {
		out.say("Creating node %s in %s, the first of %s, with data in %s, %s.",
			place.name, place.zone, words.Plural(o.init.nodes, "node"), place.dir, runner)
		if o.init.nodes > 1 {
			out.say("On the other hosts, run `hive setup` and paste the join command below.")
		}
		return runInit(c, o.init)
	}
	out.say("Joining a cluster as node %s in %s, with data in %s, %s.", place.name, place.zone, place.dir, runner)
	return runJoin(c, joinOptions{place: *place, host: o.host, token: o.join})
}

func rootNeeded(err error, dir string) error {
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w: run the command as root, or specify a writable directory with --hive-dir (currently %s)",
			err, dir)
	}
	return err
}
