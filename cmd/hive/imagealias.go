package main

import (
	"fmt"
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

const aliasesPath = "/v1/images/aliases"

func imageAliasCommand() *cli.Command {
	return &cli.Command{
		Name: "alias", Usage: "manage image aliases (public SSM parameters)",
		Subcommands: []*cli.Command{aliasSetCommand(), aliasListCommand(), aliasRemoveCommand()},
	}
}

func aliasSetCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "set", Usage: "point an alias to an image", ArgsUsage: "NAME IMAGE",
		Description: `Terraform configurations and scripts look up images by these names in Systems Manager Parameter
Store. To launch an instance from an alias, use resolve:ssm:NAME as the image ID.

Examples:
  hive image alias set /aws/service/debian/release/13/latest/amd64 ami-0123456789abcdef0
  hive image alias set /aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id ami-0123456789abcdef0`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 2, 2); err != nil {
				return err
			}
			var made admin.ImageAlias
			if err := ask(c, dir, "PUT", aliasesPath, admin.ImageAlias{Name: c.Args().Get(0), Image: c.Args().Get(1)}, &made); err != nil {
				return err
			}
			out := outputOf(c)
			if !made.Public {
				out.say("only accounts with launch permission for %s can use the alias: "+
					"its owner can make it public with aws ec2 modify-image-attribute", made.Image)
			}
			return out.answer(made, func(w io.Writer) { fmt.Fprintf(w, "%s points to %s\n", made.Name, made.Image) })
		},
	}
}

func aliasListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list image aliases",
		Description: `Examples:
  hive image alias list
  hive image alias list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			aliases := []admin.ImageAlias{}
			if err := ask(c, dir, "GET", aliasesPath, nil, &aliases); err != nil {
				return err
			}
			return outputOf(c).answer(aliases, func(w io.Writer) {
				row(w, "NAME", "IMAGE", "PUBLIC")
				for _, x := range aliases {
					row(w, x.Name, x.Image, x.Public)
				}
			})
		},
	}
}

func aliasRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "remove an alias without deregistering its image", ArgsUsage: "NAME",
		Description: `Examples:
  hive image alias list
  hive image alias remove /aws/service/debian/release/13/latest/amd64`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			name := c.Args().First()
			if err := ask(c, dir, "DELETE", aliasesPath+"?name="+url.QueryEscape(name), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"removed": name}, func(w io.Writer) { fmt.Fprintf(w, "removed %s\n", name) })
		},
	}
}
