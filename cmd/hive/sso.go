package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

// ssoOptions has the flags that the sso commands share.
type ssoOptions struct {
	dir string
	yes bool
}

func ssoCommand() *cli.Command {
	o := new(ssoOptions)
	account := &cli.StringFlag{Name: "account", Usage: "ID or name of the role's `ACCOUNT` (default: the first account)"}
	return &cli.Command{
		Name: "sso", Category: categoryAccess, Usage: "manage single sign-on with OpenID Connect",
		Subcommands: []*cli.Command{o.configureCommand(), {
			Name: "show", Usage: "show the identity provider and the group mappings",
			Description: "Examples:\n  hive sso show",
			Flags:       []cli.Flag{dirFlag(&o.dir)}, Before: exactArguments(0),
			Action: func(c *cli.Context) error { return o.call(c, "GET", "", nil) },
		}, {
			Name: "map", Usage: "let the members of a group assume an IAM role", ArgsUsage: "GROUP ROLE",
			Description: `With --policy, the role is created. An existing role must trust single sign-on.

Examples:
  hive sso map cloud-admins Admin --policy AdministratorAccess
  hive sso map scientists Developer --account research`,
			Flags: []cli.Flag{
				account, &cli.StringFlag{Name: "policy", Usage: "create the role with this AWS managed `POLICY`"},
				dirFlag(&o.dir),
			},
			Before: exactArguments(2),
			Action: func(c *cli.Context) error {
				return o.call(c, "POST", "/mappings", admin.SSOMapping{
					Group: c.Args().Get(0), Role: c.Args().Get(1), Account: c.String("account"), Policy: c.String("policy"),
				})
			},
		}, {
			Name: "unmap", Usage: "remove a group mapping", ArgsUsage: "GROUP ROLE",
			Description: "The role and its current sessions remain.\n\nExamples:\n  hive sso unmap cloud-admins Admin",
			Flags:       []cli.Flag{account, dirFlag(&o.dir)}, Before: exactArguments(2),
			Action: func(c *cli.Context) error {
				query := url.Values{"group": {c.Args().Get(0)}, "role": {c.Args().Get(1)}, "account": {c.String("account")}}
				return o.call(c, "DELETE", "/mappings?"+query.Encode(), nil)
			},
		}, {
			Name: "disable", Usage: "remove the identity provider and all mappings",
			Description: "Examples:\n  hive sso disable --yes",
			Flags:       []cli.Flag{yesFlag(&o.yes), dirFlag(&o.dir)}, Before: exactArguments(0),
			Action: func(c *cli.Context) error {
				outputOf(c).say("This removes the provider and all mappings. Roles and current sessions remain.")
				if err := confirm(c, o.yes); err != nil {
					return err
				}
				return o.call(c, "DELETE", "", nil)
			},
		}, ssoLogoutCommand(), ssoCredentialsCommand()},
	}
}

func (o *ssoOptions) configureCommand() *cli.Command {
	return &cli.Command{
		Name: "configure", Usage: "set the identity provider",
		Description: `Register the console's redirect URI, https://NAME:9443/sign-in, at the provider. The CLI needs a
public client with the redirect URI http://127.0.0.1/callback on any port. While the issuer stays
the same, omitted flags keep their settings, and empty ones reset them.

Examples:
  hive sso configure --issuer https://id.example.com --client-id hive \
    --client-secret-file client.secret --cli-client-id hive-cli`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "issuer", Usage: "issuer `URL` of the provider"},
			&cli.StringFlag{Name: "client-id", Usage: "client `ID` of the console"},
			&cli.StringFlag{Name: "client-secret-file", Usage: "`FILE` with the console's client secret"},
			&cli.StringFlag{Name: "cli-client-id", Usage: "client `ID` of the CLI (default: --client-id, if it has no secret)"},
			&cli.StringFlag{Name: "cli-client-secret-file", Usage: "`FILE` with a desktop client's secret, which becomes public"},
			&cli.StringSliceFlag{Name: "scope", Usage: "`SCOPE` to request (default: email, profile, groups, offline_access)"},
			&cli.StringFlag{Name: "groups-claim", Value: "groups", Usage: "`CLAIM` that lists a user's groups"},
			&cli.StringFlag{Name: "ca-file", Usage: "`FILE` with the provider's private CA"},
			dirFlag(&o.dir),
		},
		Before: exactArguments(0),
		Action: o.configure,
	}
}

func (o *ssoOptions) configure(c *cli.Context) error {
	var old admin.SSO
	if err := ask(c, o.dir, "GET", "/v1/sso", nil, &old); err != nil {
		return err
	}
	text := func(flag, current string) string { return orKept(c, flag, c.String(flag), current) }
	if text("issuer", old.Issuer) != old.Issuer {
		old = admin.SSO{}
	}
	if old.CLIClientID == old.ClientID { // the default, which follows the console's client
		old.CLIClientID = ""
	}
	in := admin.SSO{
		Issuer: text("issuer", old.Issuer), ClientID: text("client-id", old.ClientID),
		CLIClientID: text("cli-client-id", old.CLIClientID), GroupsClaim: text("groups-claim", old.GroupsClaim),
		Scopes: orKept(c, "scope", strings.Fields(strings.Join(c.StringSlice("scope"), " ")), old.Scopes),
		CA:     old.CA, KeepSecret: old.Issuer != "" && !c.IsSet("client-secret-file"),
	}
	if in.Issuer == "" || in.ClientID == "" {
		return usagef("--issuer and --client-id are required: see `hive sso configure --help`")
	}
	if in.CLIClientID == old.CLIClientID {
		in.CLISecret = old.CLISecret
	}
	files := map[string]*string{"client-secret-file": &in.ClientSecret, "cli-client-secret-file": &in.CLISecret, "ca-file": &in.CA}
	if err := readFlagFiles(c, files); err != nil {
		return err
	}
	return o.call(c, "PUT", "", in)
}

// call sends a request and prints the resulting configuration.
func (o *ssoOptions) call(c *cli.Context, method, path string, in any) error {
	var s admin.SSO
	if err := ask(c, o.dir, method, "/v1/sso"+path, in, &s); err != nil {
		return err
	}
	return outputOf(c).answer(s, func(w io.Writer) {
		if s.Issuer == "" {
			fmt.Fprintln(w, "Single sign-on is disabled.")
			return
		}
		row(w, "Issuer:", s.Issuer)
		row(w, "Console client:", s.ClientID)
		row(w, "Redirect URI:", s.RedirectURI)
		row(w, "CLI client:", cmp.Or(s.CLIClientID, "none: `hive login --sso` requires --cli-client-id"))
		row(w, "Scopes:", strings.Join(s.Scopes, " "))
		row(w, "Groups claim:", s.GroupsClaim)
		if len(s.Mappings) == 0 {
			fmt.Fprintln(w, "\nNo groups are mapped to roles: see `hive sso map --help`.")
			return
		}
		row(w, "\nGROUP", "ACCOUNT", "ROLE")
		for _, m := range s.Mappings {
			row(w, m.Group, m.Account, m.Role)
		}
	})
}
