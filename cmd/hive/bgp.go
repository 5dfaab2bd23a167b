package main

import (
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/internal/textfile"
	"hive/node/admin"
)

const bgpPath = "/v1/network/bgp"

func bgpCommand() *cli.Command {
	return &cli.Command{
		Name: "bgp", Usage: "advertise public IP addresses to routers over BGP",
		Subcommands: []*cli.Command{bgpAddCommand(), bgpListCommand(), bgpRemoveCommand()},
	}
}

func bgpAddCommand() *cli.Command {
	var dir, passwordFile string
	var asn, own uint
	var in admin.BGPPeer
	return &cli.Command{
		Name: "add", Usage: "add a router as a BGP peer", ArgsUsage: "ADDRESS",
		Description: `Each node connects to TCP port 179 of the router, which must have the nodes configured as
neighbors. Nodes advertise their instances' IPv4 addresses to IPv4 peers and IPv6 addresses to
IPv6 peers. They do not import routes.

Examples:
  hive network bgp add 192.168.1.1 --asn 65001
  hive network bgp add 2001:db8::1 --asn 65001 --own-asn 65010 --zone ap-southeast-2a --password-file router.key`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.UintFlag{Name: "asn", DefaultText: "none", Usage: "the router's `ASN`", Destination: &asn},
			&cli.UintFlag{Name: "own-asn", Usage: "the nodes' `ASN`", Value: 64512, Destination: &own},
			&cli.StringFlag{Name: "zone", Usage: "peer only with nodes in `ZONE` (default: all)", Destination: &in.Zone},
			&cli.StringFlag{Name: "password-file", Usage: "`FILE` with the TCP MD5 password", Destination: &passwordFile},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			if asn == 0 || asn > 1<<32-1 || own > 1<<32-1 {
				return usagef("`%s` requires --asn, and ASNs must fit in 32 bits: see `%s --help`", helpName(c), helpName(c))
			}
			in.Address, in.ASN, in.OwnASN = c.Args().First(), uint32(asn), uint32(own)
			if passwordFile != "" {
				raw, err := textfile.Read(passwordFile)
				if err != nil {
					return err
				}
				if in.Password = strings.TrimRight(string(raw), "\r\n"); in.Password == "" {
					return fmt.Errorf("%s is empty", passwordFile)
				}
			}
			var made admin.BGPPeer
			if err := ask(c, dir, "POST", bgpPath, in, &made); err != nil {
				return err
			}
			return outputOf(c).answer(made, func(w io.Writer) {
				fmt.Fprintf(w, "added %s: `hive network bgp list` shows the sessions\n", made.Address)
			})
		},
	}
}

func bgpListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Aliases: []string{"status"}, Usage: "list BGP peers and their sessions",
		Description: `Examples:
  hive network bgp list
  hive network bgp list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			peers := []admin.BGPPeer{}
			if err := ask(c, dir, "GET", bgpPath, nil, &peers); err != nil {
				return err
			}
			return outputOf(c).answer(peers, func(w io.Writer) {
				row(w, "ROUTER", "ASN", "LOCAL ASN", "ZONE", "NODE", "ROUTES", "SESSION")
				for _, p := range peers {
					zone := p.Zone
					if zone == "" {
						zone = "all"
					}
					if len(p.Sessions) == 0 {
						row(w, p.Address, p.ASN, p.OwnASN, zone, "-", "-", "no compute nodes")
					}
					for _, s := range p.Sessions {
						state := "up"
						if !s.Up {
							state = "down: " + s.Problem
						}
						row(w, p.Address, p.ASN, p.OwnASN, zone, s.Node, s.Routes, state)
					}
				}
			})
		},
	}
}

func bgpRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "remove a BGP peer and withdraw its routes", ArgsUsage: "ADDRESS",
		Description: `Examples:
  hive network bgp list
  hive network bgp remove 192.168.1.1`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			text := c.Args().First()
			if err := ask(c, dir, "DELETE", bgpPath+"?address="+url.QueryEscape(text), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": text}, func(w io.Writer) { fmt.Fprintf(w, "removed %s\n", text) })
		},
	}
}
