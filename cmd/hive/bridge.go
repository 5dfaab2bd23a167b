package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
)

const bridgesPath = "/v1/network/bridges"

func bridgeCommand() *cli.Command {
	return &cli.Command{
		Name: "bridge", Usage: "connect subnets to a LAN or VLAN of the hosts",
		Subcommands: []*cli.Command{bridgeAddCommand(), bridgeListCommand(), bridgeRemoveCommand()},
	}
}

func bridgeAddCommand() *cli.Command {
	var dir string
	var in admin.Bridge
	return &cli.Command{
		Name: "add", Usage: "bridge a subnet to a host interface, or change its bridge", ArgsUsage: "SUBNET",
		Description: `The subnet must have the LAN's CIDR block. Its instances get addresses from --range and use them
on the LAN. Exclude that range from the LAN's DHCP server. Security groups still apply.
Omitted flags keep their settings, except that another --interface resets --vlan.

Examples:
  hive network bridge add subnet-0123456789abcdef0 --interface eth0 --range 192.168.1.100-150 --gateway 192.168.1.1
  hive network bridge add subnet-0123456789abcdef0 --interface bond0 --vlan 20 --range 10.20.0.64/26`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "interface", Usage: "`NAME` of the hosts' interface on the LAN", Destination: &in.Interface},
			&cli.IntFlag{Name: "vlan", Usage: "802.1Q VLAN `ID`", DefaultText: "untagged", Destination: &in.VLAN},
			&cli.StringFlag{Name: "range", Usage: "unused address `RANGE` for instances", Destination: &in.Range},
			&cli.StringFlag{Name: "gateway", Usage: "`IP` of the LAN's router (default: none)", Destination: &in.Gateway},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			in.Subnet = fsm.SubnetID(c.Args().First())
			if err := keepBridgeSettings(c, dir, &in); err != nil {
				return err
			}
			if in.Interface == "" || in.Range == "" {
				return usagef("`%s` requires --interface and --range: see `%s --help`", helpName(c), helpName(c))
			}
			var made admin.Bridge
			if err := ask(c, dir, "PUT", bridgesPath, in, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "bridged %s to %s: `hive network bridge list` shows its state\n", made.Subnet, lanOf(made))
			})
		},
	}
}

func lanOf(b admin.Bridge) string {
	return fsm.Bridge{Link: b.Interface, VLAN: uint16(b.VLAN)}.String()
}

func bridgeListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list bridged subnets and their problems",
		Description: `Examples:
  hive network bridge list
  hive network bridge list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			bridges := []admin.Bridge{}
			if err := ask(c, dir, "GET", bridgesPath, nil, &bridges); err != nil {
				return err
			}
			return outputOf(c).answer(bridges, func(w io.Writer) {
				row(w, "SUBNET", "ACCOUNT", "ZONE", "INTERFACE", "RANGE", "GATEWAY", "PROBLEMS")
				for _, b := range bridges {
					problems := cmp.Or(strings.Join(b.Problems, "; "), "none")
					row(w, b.Subnet, b.Account, b.Zone, lanOf(b), b.Range, cmp.Or(b.Gateway, "-"), problems)
				}
			})
		},
	}
}

func bridgeRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "disconnect a subnet from its LAN", ArgsUsage: "SUBNET",
		Description: `Instances keep their addresses. Reboot running ones so that they use the VPC's router again.

Examples:
  hive network bridge list
  hive network bridge remove subnet-0123456789abcdef0`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			id := c.Args().First()
			if err := ask(c, dir, "DELETE", bridgesPath+"?subnet="+url.QueryEscape(id), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": id}, func(w io.Writer) {
				fmt.Fprintf(w, "removed the bridge of %s\n", id)
			})
		},
	}
}

func keepBridgeSettings(c *cli.Context, dir string, in *admin.Bridge) error {
	var all []admin.Bridge
	err := ask(c, dir, "GET", bridgesPath, nil, &all)
	for _, old := range all {
		if old.Subnet != in.Subnet {
			continue
		}
		in.Range, in.Gateway = cmp.Or(in.Range, old.Range), orKept(c, "gateway", in.Gateway, old.Gateway)
		if in.Interface = cmp.Or(in.Interface, old.Interface); in.Interface == old.Interface {
			in.VLAN = orKept(c, "vlan", in.VLAN, old.VLAN)
		}
	}
	return err
}
