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
		Name: "bgp", Usage: "announce public addresses to routers",
		Subcommands: []*cli.Command{bgpAddCommand(), bgpListCommand(), bgpRemoveCommand()},
	}
}

func bgpAddCommand() *cli.Command {
	var dir, passwordFile string
	var asn, own uint
	var in admin.BGPPeer
	return &cli.Command{
		Name: "add", Usage: "have the nodes announce the addresses of their instances to a router", ArgsUsage: "ADDRESS",
		Description: `Each node connects to TCP port 179 of the router, which needs the nodes as its neighbours. It announces IPv4 addresses
to a router's IPv4 address, and IPv6 addresses to its IPv6 address. The nodes take no routes from it.

Examples:
  hive network bgp add 192.168.1.1 --asn 65001
  hive network bgp add 2001:db8::1 --asn 65001 --own-asn 65010 --zone ap-southeast-2a --password-file router.key`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.UintFlag{Name: "asn", Usage: "the router's `ASN`", Destination: &asn},
			&cli.UintFlag{Name: "own-asn", Usage: "the nodes' `ASN`", Value: 64512, Destination: &own},
			&cli.StringFlag{Name: "zone", Usage: "only nodes in `ZONE` connect (default: all)", Destination: &in.Zone},
			&cli.StringFlag{Name: "password-file", Usage: "`FILE` with the password for TCP MD5", Destination: &passwordFile},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			if asn == 0 || asn > 1<<32-1 || own > 1<<32-1 {
				return usagef("`%s` needs --asn, and an ASN has at most 32 bits: see `%s --help`", helpName(c), helpName(c))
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
		Name: "list", Aliases: []string{"status"}, Usage: "list the routers and the nodes' sessions with them",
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
				row(w, "ROUTER", "ASN", "OWN ASN", "ZONE", "NODE", "ROUTES", "SESSION")
				for _, p := range peers {
					zone := p.Zone
					if zone == "" {
						zone = "all"
					}
					if len(p.Sessions) == 0 {
						row(w, p.Address, p.ASN, p.OwnASN, zone, "-", "-", "no node runs instances there")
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
		Name: "remove", Usage: "end the sessions with a router, which drops the routes", ArgsUsage: "ADDRESS",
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
