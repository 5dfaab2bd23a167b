package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const poolsPath = "/v1/network/pools"

func networkCommand() *cli.Command {
	return &cli.Command{
		Name: "network", Category: categoryNetwork,
		Usage: "manage public IP addresses, BGP and bridges, and analyze reachability",
		Subcommands: []*cli.Command{{
			Name: "pool", Usage: "manage public IP address pools",
			Subcommands: []*cli.Command{poolAddCommand(), poolListCommand(), poolRemoveCommand()},
		}, bgpCommand(), bridgeCommand(), traceCommand()},
	}
}

type poolOptions struct {
	dir, zone, node, link string
	elastic               bool
}

func poolAddCommand() *cli.Command {
	var o poolOptions
	return &cli.Command{
		Name: "add", Usage: "add a range of public IP addresses", ArgsUsage: "RANGE",
		Description: `The addresses must not be used elsewhere in your network. Each address is served by the node
that runs its instance. Accounts allocate addresses as Elastic IPs, and instances in subnets
with MapPublicIpOnLaunch, such as default subnets, get one while they run. Security groups block
inbound traffic until a rule allows it.

A VPC that requests an Amazon-provided IPv6 CIDR block gets a /56 from an IPv6 pool, or the
whole pool if it is smaller.

Examples:
  hive network pool add 192.168.1.200-220
  hive network pool add 2001:db8:1::/48
  hive network pool add 203.0.113.0/28 --zone ap-southeast-2a
  hive network pool add 203.0.113.16/28 --elastic-only
  hive network pool add 192.0.2.0/28 --node a --interface eth1`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.StringFlag{Name: "zone", Usage: "restrict the pool to instances in `ZONE` (default: all)",
				Destination: &o.zone},
			&cli.StringFlag{Name: "node", Usage: "restrict the pool to instances on `NODE` (default: all)",
				Destination: &o.node},
			&cli.StringFlag{Name: "interface",
				Usage: "announce the addresses only on `INTERFACE` (default: all suitable interfaces)", Destination: &o.link},
			&cli.BoolFlag{Name: "elastic-only", Usage: "use the pool only for Elastic IPs, not for auto-assigned addresses",
				Destination: &o.elastic},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var made admin.AddressPool
			if err := ask(c, o.dir, "POST", poolsPath, admin.AddressPool{
				Range: c.Args().First(), Zone: o.zone, Elastic: o.elastic, Node: fsm.NodeID(o.node), Interface: o.link,
			}, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) { fmt.Fprintf(w, "added %s: %s\n", made.Range, poolSize(made)) })
		},
	}
}

func poolListCommand() *cli.Command {
	var o poolOptions
	return &cli.Command{
		Name: "list", Usage: "list address pools and their usage",
		Description: `Examples:
  hive network pool list
  hive network pool list --output json`,
		Flags: []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			pools := []admin.AddressPool{}
			if err := ask(c, o.dir, "GET", poolsPath, nil, &pools); err != nil {
				return err
			}
			return outputOf(c).answer(pools, func(w io.Writer) {
				row(w, "RANGE", "SIZE", "USED", "SCOPE", "USED FOR")
				for _, p := range pools {
					users := "instances and Elastic IPs"
					if p.Elastic {
						users = "Elastic IPs"
					}
					if p.VPCBits != 0 {
						users = "VPCs"
					}
					row(w, p.Range, poolSize(p), p.Used, poolPlace(p), users)
				}
			})
		},
	}
}

// poolPlace tells whose instances can have a pool's addresses, and on which interface nodes answer for them.
func poolPlace(p admin.AddressPool) string {
	place := cmp.Or(string(p.Node), p.Zone, "all")
	if p.Interface != "" {
		place += " via " + p.Interface
	}
	return place
}

// poolSize tells how much a pool has to give.
func poolSize(p admin.AddressPool) string {
	if p.VPCBits != 0 {
		return words.Plural(p.Size, fmt.Sprintf("/%d range", p.VPCBits))
	}
	if p.Size == 1 {
		return "1 address"
	}
	return fmt.Sprintf("%d addresses", p.Size)
}

func poolRemoveCommand() *cli.Command {
	var o poolOptions
	return &cli.Command{
		Name: "remove", Usage: "remove an unused address pool", ArgsUsage: "RANGE",
		Description: `Examples:
  hive network pool list
  hive network pool remove 192.168.1.200-220`,
		Flags: []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			text := c.Args().First()
			if err := ask(c, o.dir, "DELETE", poolsPath+"?range="+url.QueryEscape(text), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": text}, func(w io.Writer) { fmt.Fprintf(w, "removed %s\n", text) })
		},
	}
}
