package main

import (
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func issuerCommand() *cli.Command {
	var dir string
	call := func(c *cli.Context, method, query string, in any) error {
		var all []admin.Issuer
		if err := ask(c, dir, method, "/v1/issuers"+query, in, &all); err != nil {
			return err
		}
		return outputOf(c).answer(all, func(w io.Writer) {
			row(w, "ALLOWED ISSUER")
			for _, x := range all {
				row(w, x.URL)
			}
		})
	}
	return &cli.Command{
		Name: "issuer", Category: categoryAccess, Usage: "fetch the signing keys of workloads' identity providers",
		Subcommands: []*cli.Command{{
			Name: "allow", Usage: "let nodes fetch and refresh an issuer's keys", ArgsUsage: "URL", Before: exactArguments(1),
			Description: `This grants no access: each account still needs its own IAM provider and trust policies.

Examples:
  hive issuer allow https://gitlab.example.com`,
			Flags: []cli.Flag{dirFlag(&dir), &cli.StringFlag{Name: "ca-file", Usage: "`FILE` with the issuer's private CA"}},
			Action: func(c *cli.Context) error {
				in := admin.Issuer{URL: c.Args().First()}
				if err := readFlagFiles(c, map[string]*string{"ca-file": &in.CA}); err != nil {
					return err
				}
				return call(c, "POST", "", in)
			},
		}, {
			Name: "list", Usage: "list the allowed issuers", Before: exactArguments(0), Flags: []cli.Flag{dirFlag(&dir)},
			Description: "Examples:\n  hive issuer list",
			Action:      func(c *cli.Context) error { return call(c, "GET", "", nil) },
		}, {
			Name: "remove", Usage: "stop using an issuer's published keys", ArgsUsage: "URL", Before: exactArguments(1),
			Description: "Examples:\n  hive issuer remove https://gitlab.example.com", Flags: []cli.Flag{dirFlag(&dir)},
			Action: func(c *cli.Context) error { return call(c, "DELETE", "?url="+url.QueryEscape(c.Args().First()), nil) },
		}},
	}
}
