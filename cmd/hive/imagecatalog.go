package main

import (
	"fmt"
	"io"
	"net/url"

	"github.com/urfave/cli/v2"

	"hive/internal/imagecatalog"
	"hive/node/admin"
)

const catalogPath = "/v1/images/catalog"

func imageCatalogCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "catalog", Usage: "list the images that you can pull, or add a release",
		Description: `The JSON output includes the URLs that a mirror must copy.

Examples:
  hive image catalog
  hive image catalog --output json`,
		Flags:       []cli.Flag{dirFlag(&dir)},
		Subcommands: []*cli.Command{catalogAddCommand(), catalogRemoveCommand()},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			var all []admin.CatalogImage
			if err := ask(c, dir, "GET", catalogPath, nil, &all); err != nil {
				return err
			}
			return outputOf(c).answer(all, func(w io.Writer) {
				row(w, "NAME", "ARCHITECTURE", "OWNER", "ROOT DEVICE", "USER", "IMAGE")
				for _, x := range all {
					row(w, x.Reference, x.Arch, x.OwnerID, x.RootDevice, x.User, orDash(x.Image))
				}
			})
		},
	}
}

func catalogAddCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "add", Usage: "add a new release of a distribution", ArgsUsage: "NAME:VERSION [VARIABLE=VALUE …]",
		Description: `The release gets the URLs, names and SSM parameters that follow from the distribution's others.
If it needs variables, the error shows an example. An added release replaces a built-in one.

Examples:
  hive image catalog add rocky:11
  hive image catalog add debian:14 codename=forky`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			in := admin.CatalogRelease{Reference: c.Args().First(), Variables: c.Args().Tail()}
			if _, err := imagecatalog.Builtin().With(in.Reference, in.Variables); err != nil {
				return usagef("%v", err)
			}
			var added []admin.CatalogImage
			if err := ask(c, dir, "PUT", catalogPath, in, &added); err != nil {
				return err
			}
			return outputOf(c).answer(added, func(w io.Writer) {
				row(w, "NAME", "ARCHITECTURE", "URL")
				for _, x := range added {
					row(w, x.Reference, x.Arch, x.URL)
				}
			})
		},
	}
}

func catalogRemoveCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "remove", Usage: "remove an added release", ArgsUsage: "NAME:VERSION",
		Description: `Images that were pulled remain.

Examples:
  hive image catalog remove debian:14`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			removed := admin.CatalogRelease{Reference: c.Args().First()}
			if err := ask(c, dir, "DELETE", catalogPath+"/"+url.PathEscape(removed.Reference), nil, nil); err != nil {
				return err
			}
			return outputOf(c).answer(removed, func(w io.Writer) { fmt.Fprintln(w, "removed", removed.Reference) })
		},
	}
}
