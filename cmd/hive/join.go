package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node"
	"hive/node/admin"
	"hive/node/bootstrap"
)

type joinOptions struct {
	place       placeOptions
	host, token string
	iface       string
}

func joinCommand() *cli.Command {
	var o joinOptions
	return &cli.Command{
		Name: "join", Category: categoryCluster, Usage: "join this host to an existing cluster",
		Description: `Authenticates with the join token, receives a certificate, settings and keys, and starts the
daemon in the background. Without --host, the cluster is discovered by multicast. Run the
command again to resume an interrupted join.

Examples:
  hive join --region ap-southeast-2 --az ap-southeast-2b --node node2 --host 10.0.0.1:8443 --token TOKEN
  HIVE_TOKEN=TOKEN hive join --region ap-southeast-2 --node node3 --interface eth1 --cap s3,ebs`,
		Flags:  append(o.place.flags(), o.flags()...),
		Action: func(c *cli.Context) error { return runJoin(c, o) },
	}
}

// flags returns the flags that init does not have.
func (o *joinOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "host", Usage: "`HOST:PORT` of a cluster node (default: multicast discovery)",
			Destination: &o.host},
		&cli.StringFlag{Name: "token", EnvVars: []string{"HIVE_TOKEN"},
			Usage: "join `TOKEN` from init or `hive token create`", Destination: &o.token},
		&cli.StringFlag{Name: "interface", Usage: "network `INTERFACE` for multicast discovery", Destination: &o.iface},
	}
}

// prepare joins the cluster and creates the node's data directory.
func (o *joinOptions) prepare(c *cli.Context) (joined bootstrap.Joined, err error) {
	if o.token == "" {
		return joined, usagef("--token is required: create one with `hive token create` on a cluster node")
	}
	if o.place.region == "" {
		return joined, usagef("--region is required: use the region shown in the cluster's join command")
	}
	if err := o.place.fill(); err != nil {
		return joined, err
	}
	disks, err := diskDirs(c)
	if err != nil {
		return joined, err
	}
	bar := outputOf(c).progress(0)
	joined, err = bootstrap.Join(c.Context, bootstrap.JoinOptions{
		Dir: o.place.dir, Name: o.place.name, Region: o.place.region, Zone: o.place.zone,
		Host: o.host, Token: o.token, Interface: o.iface,
		Limits: o.place.limits, Bind: o.place.bind, Advertise: o.place.advertise, Caps: c.StringSlice("cap"),
		Disks: disks, Clock: systemClock(o.place.dir), Progress: func(step string) { bar.show(0, "%s", step) },
	})
	bar.close()
	if c.Context.Err() != nil {
		return joined, errors.New("interrupted: run the command again to resume the join")
	}
	return joined, err
}

func runJoin(c *cli.Context, o joinOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	joined, err := o.prepare(c)
	if err != nil {
		return err
	}
	tell := func() error { return outputOf(c).answer(joined, func(w io.Writer) { showJoin(w, joined) }) }
	if o.place.foreground {
		if err := tell(); err != nil {
			return err
		}
		return runNode(c, node.Options{Dir: o.place.dir}, o.place.log)
	}
	return interrupted(c.Context, joinInBackground(c, o, joined, tell), o.place.dir, cmp.Or(o.place.command, "join"))
}

func joinInBackground(c *cli.Context, o joinOptions, joined bootstrap.Joined, tell func() error) error {
	out := outputOf(c)
	d, err := o.place.run(c.Context)
	if err != nil {
		return err
	}
	if err := d.await(c.Context, answers); err != nil {
		return err
	}
	if err := tell(); err != nil || o.place.detach {
		return err
	}
	err = awaitFormation(c.Context, d, out.progress(0), func(s admin.Status) bool { return acknowledgedBy(s, joined.Node) })
	if err == nil {
		out.say("The cluster has formed, and this node has its settings. Check it with `hive status --hive-dir %s`.",
			o.place.dir)
	}
	return err
}

func showJoin(w io.Writer, j bootstrap.Joined) {
	fmt.Fprintf(w, "Node %s of cluster %s in %s\nAWS endpoint of this node: %s (CA: %s)\n", j.Node, j.ClusterID, j.Dir, j.Endpoint, j.CAFile)
}
