package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/textfile"
	"hive/node"
	"hive/node/bootstrap"
	"hive/node/nodedir"
)

type startOptions struct {
	init      initOptions
	join      joinOptions
	tokenFile string
}

func startCommand() *cli.Command {
	var o startOptions
	return &cli.Command{
		Name: "start", Category: categoryCluster, Usage: "start a node's daemon, and create the node if necessary",
		Description: `Starts the node in the data directory, with systemd if it is the service's. If the directory has
no node yet, --nodes creates a cluster, and --token or --token-file joins one. For an existing
node, the flags of init and join are ignored: change it with "hive config".

Each flag has an environment variable, and the command prints no secrets, so it is suitable as a
container's entry point.

Examples:
  hive start
  HIVE_REGION=eu-west-1 HIVE_NODES=1 hive start --foreground
  HIVE_REGION=eu-west-1 HIVE_HOST=node1 HIVE_TOKEN=TOKEN hive start --foreground`,
		Flags: withEnvironment(slices.Concat(o.init.flags(), o.join.flags(), []cli.Flag{
			&cli.StringFlag{Name: "token-file", Destination: &o.tokenFile,
				Usage: "`FILE` with the join token: the first node writes it, and the others wait for it"},
		})),
		Action: func(c *cli.Context) error { return runStart(c, o) },
	}
}

// withEnvironment gives each flag without an environment variable the one named HIVE_FLAG_NAME.
func withEnvironment(flags []cli.Flag) []cli.Flag {
	for _, flag := range flags {
		var vars *[]string
		switch f := flag.(type) {
		case *cli.StringFlag:
			vars = &f.EnvVars
		case *cli.StringSliceFlag:
			vars = &f.EnvVars
		case *cli.IntFlag:
			vars = &f.EnvVars
		case *cli.Int64Flag:
			vars = &f.EnvVars
		case *cli.BoolFlag:
			vars = &f.EnvVars
		default:
			panic(fmt.Sprintf("no environment variable for a %T", flag))
		}
		if len(*vars) == 0 {
			*vars = []string{"HIVE_" + strings.ToUpper(strings.ReplaceAll(flag.Names()[0], "-", "_"))}
		}
	}
	return flags
}

func runStart(c *cli.Context, o startOptions) (err error) {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	place := &o.init.place
	if place.dir, err = resolveDir(place.dir); err != nil {
		return err
	}
	if _, err = nodedir.Dir(place.dir).LoadConfig(); errors.Is(err, os.ErrNotExist) {
		err = o.create(c)
	}
	if err != nil {
		return rootNeeded(err, place.dir)
	}
	if err := o.writeToken(); err != nil {
		return err
	}
	if place.foreground {
		return runNode(c, node.Options{Dir: place.dir}, place.log)
	}
	return startInBackground(c, *place)
}

// create prepares an empty data directory. A new cluster is never the default, because a node that has lost its
// directory would silently become one.
func (o *startOptions) create(c *cli.Context) (err error) {
	switch first := c.IsSet("nodes"); {
	case first && (o.join.token != "" || o.join.host != ""):
		return usagef("--nodes creates a cluster, but --token and --host join one: use --nodes only on the first node")
	case first:
		made, err := o.init.prepare(c)
		if err == nil {
			outputOf(c).say("Created cluster %s. The root access key is in %s.", made.ClusterID, made.Credentials)
		}
		return err
	case o.join.token == "" && o.tokenFile == "":
		return usagef("%s contains no node: run `hive setup`, or specify --nodes (HIVE_NODES) to create a cluster or "+
			"--token (HIVE_TOKEN) to join one", o.init.place.dir)
	case o.join.token == "":
		outputOf(c).say("Waiting for the join token in %s.", o.tokenFile)
		if o.join.token, err = awaitToken(c.Context, o.tokenFile); err != nil {
			return err
		}
	}
	o.join.place = o.init.place
	_, err = o.join.prepare(c)
	return err
}

// writeToken writes the token file at each start of the first node until the cluster has formed.
func (o *startOptions) writeToken() error {
	if o.tokenFile == "" {
		return nil
	}
	token, err := bootstrap.InitialToken(o.init.place.dir)
	if err != nil || token == "" {
		return err
	}
	if err := os.WriteFile(o.tokenFile+".new", []byte(token+"\n"), 0o600); err != nil {
		return err
	}
	return os.Rename(o.tokenFile+".new", o.tokenFile)
}

func awaitToken(ctx context.Context, file string) (string, error) {
	for {
		text, err := textfile.Read(file)
		if !errors.Is(err, os.ErrNotExist) {
			return strings.TrimSpace(string(text)), err
		}
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("interrupted while waiting for %s", file)
		case <-time.After(pollEvery):
		}
	}
}

type startAnswer struct {
	Dir     string `json:"dir"`
	Started bool   `json:"started"` // false: it was already running
}

// startInBackground waits for the daemon but not for a quorum, so that one can start the nodes one after another.
func startInBackground(c *cli.Context, place placeOptions) error {
	pid, err := daemonPID(place.dir)
	if err != nil {
		return err
	}
	if err := place.log.follow(c, place.dir); err != nil {
		return err
	}
	d, err := place.run(c.Context)
	if err != nil {
		return err
	}
	if err := d.await(c.Context, answers); err != nil {
		return interrupted(c.Context, err, place.dir, "start")
	}
	return outputOf(c).answer(startAnswer{place.dir, pid == 0}, func(w io.Writer) {
		if pid == 0 {
			fmt.Fprintf(w, "started the node in %s\n", place.dir)
		} else {
			fmt.Fprintf(w, "the node in %s is already running\n", place.dir)
		}
	})
}
