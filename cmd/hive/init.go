package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node"
	"hive/node/admin"
	"hive/node/bootstrap"
	"hive/node/cluster"
	"hive/node/diagnosis"
	"hive/node/nodedir"
)

type initOptions struct {
	place  placeOptions
	nodes  int
	groups int
	parts  int

	account, accessKey, secretKey string

	endpoint bootstrap.EndpointOptions
}

// placeOptions has the flags that init and join share.
type placeOptions struct {
	dir, region, zone, name string
	bind, advertise         string
	detach, foreground      bool
	limits                  nodedir.Limits
	log                     logOptions

	command string // the user has called; "": init or join
}

// isService reports whether the node is the one that the installed systemd service runs.
func (o placeOptions) isService(ctx context.Context) bool {
	return o.dir == serviceDir && serviceKnown(ctx)
}

// run starts the node's daemon in the background, unless it is running.
func (o placeOptions) run(ctx context.Context) (*daemon, error) {
	pid, err := daemonPID(o.dir)
	if err != nil {
		return nil, err
	}
	if pid == 0 && o.isService(ctx) {
		if err := o.log.keep(o.dir); err != nil {
			return nil, err
		}
		return startService(ctx, o.dir)
	}
	return startDaemon(o.dir, o.log)
}

func (o *placeOptions) flags() []cli.Flag {
	return append([]cli.Flag{
		newDirFlag(&o.dir),
		&cli.StringFlag{Name: "region", Usage: "AWS `REGION` name, such as ap-southeast-2", Destination: &o.region},
		&cli.StringFlag{Name: "az", Usage: "availability `ZONE` of this node (default: the region's zone a)", Destination: &o.zone},
		&cli.StringFlag{Name: "node", Usage: "`NAME` of this node (default: the host name)", Destination: &o.name},
		&cli.StringSliceFlag{Name: "cap", Usage: "`CAPABILITIES` of this node: api,s3,ec2,ebs,vpc,nats (default: all)"},
		&cli.StringFlag{Name: "bind", Usage: "`IP` address to listen on (default: all addresses)", Destination: &o.bind},
		&cli.StringFlag{Name: "advertise",
			Usage: "`HOST` name or IP address advertised to other nodes (default: auto-detected)", Destination: &o.advertise},
		&cli.IntFlag{Name: "vcpus", Usage: "`NUMBER` of vCPUs allocatable to instances", DefaultText: "4 per core",
			Destination: &o.limits.VCPUs},
		&cli.Int64Flag{Name: "memory", Usage: "`MIB` of memory allocatable to instances", DefaultText: "80% of host memory",
			Destination: &o.limits.MemoryMiB},
		&cli.StringSliceFlag{Name: "emulate", Usage: "additional instance `ARCHITECTURE` to emulate (slow): arm64 or x86_64",
			Action: func(_ *cli.Context, archs []string) error { o.limits.Emulate = archs; return nil }},
		&cli.IntFlag{Name: "vxlan-port", Usage: "UDP `PORT` for VXLAN traffic between nodes", DefaultText: "4789",
			Destination: &o.limits.VXLANPort},
		&cli.StringSliceFlag{Name: "disk",
			Usage: "`DIRECTORY` where a data disk is mounted; can be repeated (default: the data directory)"},
		&cli.BoolFlag{Name: "detach", Usage: "do not wait for the other nodes", Destination: &o.detach},
		&cli.BoolFlag{Name: "foreground", Usage: "run the daemon in the foreground", Destination: &o.foreground},
	}, o.log.flags()...)
}

// fill sets the defaults of omitted flags.
func (o *placeOptions) fill() (err error) {
	if o.detach && o.foreground {
		return usagef("--detach and --foreground are mutually exclusive")
	}
	if _, err := o.log.logger(io.Discard, nil); err != nil { // checked before anything is created
		return err
	}
	if o.name == "" {
		host, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("cannot determine the host name: %w: specify a node name with --node", err)
		}
		o.name, _, _ = strings.Cut(host, ".")
	}
	if o.zone == "" && o.region != "" {
		o.zone = o.region + "a"
	}
	o.dir, err = absoluteDir(o.dir) // a new node never takes the place of the service's
	return err
}

func initCommand() *cli.Command {
	var o initOptions
	return &cli.Command{
		Name: "init", Category: categoryCluster, Usage: "create a new cluster with this host as its first node",
		Description: `Generates the cluster ID, keys, join token and root access key, starts the daemon in the
background, prints the join command, and waits for the other nodes. Ctrl-C leaves the daemon
running; run the command again to resume waiting.

Examples:
  hive init --region ap-southeast-2 --az ap-southeast-2a --node node1 --nodes 3
  hive init --region eu-west-1 --cluster-name cloud.example.com --floating-address 192.0.2.10
  hive init --region eu-west-1 --nodes 1 --hive-dir /var/lib/hive --bind 10.0.0.1`,
		Flags:  o.flags(),
		Action: func(c *cli.Context) error { return runInit(c, o) },
	}
}

func (o *initOptions) flags() []cli.Flag {
	return append(slices.Concat(o.place.flags(), endpointFlags(&o.endpoint)),
		&cli.IntFlag{Name: "nodes", Value: 1, Usage: "initial `NUMBER` of nodes", Destination: &o.nodes},
		&cli.StringFlag{Name: "access-key", Usage: "root `ACCESS_KEY_ID` (default: random)", Destination: &o.accessKey},
		&cli.StringFlag{Name: "secret-key", EnvVars: []string{"HIVE_SECRET_KEY"},
			Usage: "root `SECRET_ACCESS_KEY` (default: random)", Destination: &o.secretKey},
		&cli.StringFlag{Name: "account", Usage: "`ACCOUNT_ID`, 12 digits (default: random)", Destination: &o.account},
		&cli.IntFlag{Name: "index-groups", Usage: "`NUMBER` of Raft groups for the object index", DefaultText: "1",
			Destination: &o.groups},
		&cli.IntFlag{Name: "partitions", Usage: "`NUMBER` of storage partitions, a power of two", DefaultText: "1024",
			Destination: &o.parts},
	)
}

// prepare creates the data directory of a new cluster's first node.
func (o *initOptions) prepare(c *cli.Context) (made bootstrap.Initialised, err error) {
	if o.place.region == "" {
		return made, usagef("--region is required for a new cluster, such as --region ap-southeast-2")
	}
	if err := o.place.fill(); err != nil {
		return made, err
	}
	disks, err := diskDirs(c)
	if err != nil {
		return made, err
	}
	return bootstrap.Init(bootstrap.InitOptions{
		Disks: disks,
		Dir:   o.place.dir, Name: o.place.name, Region: o.place.region, Zone: o.place.zone,
		Nodes: o.nodes, Limits: o.place.limits, Bind: o.place.bind, Advertise: o.place.advertise, Caps: c.StringSlice("cap"),
		IndexGroups: o.groups, Partitions: o.parts, EndpointOptions: o.endpoint,
		AccountID: o.account, AccessKey: o.accessKey, SecretKey: o.secretKey,
	})
}

func runInit(c *cli.Context, o initOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	made, err := o.prepare(c)
	if errors.Is(err, bootstrap.ErrFormed) && o.place.foreground { // a supervisor repeats the same command
		return runNode(c, node.Options{Dir: o.place.dir}, o.place.log)
	}
	if err != nil {
		return err
	}
	env, err := nodeEnv(o.place.dir)
	if err != nil {
		return err
	}
	env.endpoint = made.Endpoint
	out := outputOf(c)
	tell := func() error {
		return out.answer(initAnswer{made, env.vars()}, func(w io.Writer) {
			showInit(w, made, env)
			if o.place.foreground || o.place.detach {
				fmt.Fprintf(w, "\n%s\n", loginHint(made))
			}
		})
	}
	if o.place.foreground {
		if err := tell(); err != nil {
			return err
		}
		return runNode(c, node.Options{Dir: o.place.dir}, o.place.log)
	}
	err = initInBackground(c, o, made, tell)
	return interrupted(c.Context, err, o.place.dir, cmp.Or(o.place.command, "init"))
}

func initInBackground(c *cli.Context, o initOptions, made bootstrap.Initialised, tell func() error) error {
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
	err = awaitFormation(c.Context, d, out.progress(2*made.Nodes), func(s admin.Status) bool { return diagnosis.FormationOf(s).Complete() })
	if err == nil {
		awaitHolder(c.Context, d, out)
		out.say("The cluster has formed: %s. Check it with `hive status --hive-dir %s`.",
			words.Plural(made.Nodes, "node"), o.place.dir)
		out.say("%s", loginHint(made))
	}
	return err
}

type initAnswer struct {
	bootstrap.Initialised
	Env map[string]string `json:"env"`
}

func showInit(w io.Writer, made bootstrap.Initialised, env awsEnv) {
	verb := "Created"
	if made.Resumed {
		verb = "Resumed"
	}
	fmt.Fprintf(w, "%s: cluster %s, node %s in %s\n\n", verb, made.ClusterID, made.Node, made.Dir)
	if made.Nodes > 1 {
		fmt.Fprintf(w, "To add the remaining %s, run this on each host with a unique NAME:\n  %s\n\n",
			words.Plural(made.Nodes-1, "node"), made.JoinCommand)
	}
	fmt.Fprintf(w, "For the aws CLI (root access key, stored in %s):\n%s%s\n",
		made.Credentials, env.exports("  "), endpointNote)
	if made.ClusterName != "" {
		showDelegation(w, made.ClusterName, made.NameServer)
		return
	}
	fmt.Fprintf(w, "DNS hints: %s (/etc/hosts entries that let Terraform use the endpoint http://s3.%s:%s), "+
		"%s (zone file records)\n", made.HostsFile, strings.TrimPrefix(string(made.Node), "n-"), cluster.APIPort, made.ZoneFile)
}
