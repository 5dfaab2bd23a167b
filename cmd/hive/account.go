package main

import (
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/textfile"
	"hive/internal/words"
	"hive/node/admin"
)

func accountCommand() *cli.Command {
	return &cli.Command{
		Name: "account", Category: categoryAccess, Usage: "manage the region's AWS accounts (isolated tenants)",
		Subcommands: []*cli.Command{
			accountCreateCommand(), accountListCommand(), accountShowCommand(), accountSuspendCommand(), accountResumeCommand(),
			accountDeleteCommand(), accountQuotaCommand(), accountRootKeyCommand(), accountDataKeyCommand(), accountOIDCKeysCommand(),
			accountAccessKeyCommand(),
		},
	}
}

func accountPath(c *cli.Context) string { return "/v1/accounts/" + url.PathEscape(c.Args().First()) }

func accountCreateCommand() *cli.Command {
	var dir, id string
	return &cli.Command{
		Name: "create", Usage: "create an account with a root user", ArgsUsage: "NAME",
		Description: `The root user's access key is shown only once. The cluster stores it encrypted.

Examples:
  hive account create research
  hive account create research --id 123456789012`,
		Flags: []cli.Flag{dirFlag(&dir),
			&cli.StringFlag{Name: "id", Usage: "12-digit account `ID` (default: random)", Destination: &id}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var key admin.RootKey
			if err := ask(c, dir, "POST", "/v1/accounts", admin.NewAccount{Name: c.Args().First(), ID: fsm.AccountID(id)}, &key); err != nil {
				return err
			}
			return showRootKey(c, key)
		},
	}
}

func showRootKey(c *cli.Context, key admin.RootKey) error {
	return outputOf(c).answer(key, func(w io.Writer) {
		fmt.Fprintf(w, "Account %s (%s). Root access key, shown only once:\n", key.AccountID, orDash(key.Name))
		fmt.Fprintf(w, "  export AWS_ACCESS_KEY_ID=%s\n  export AWS_SECRET_ACCESS_KEY=%s\n", key.AccessKey, key.Secret)
		if key.Region != "" { // a daemon of an older version does not send it
			fmt.Fprintf(w, "  export AWS_REGION=%[1]s\n  export AWS_DEFAULT_REGION=%[1]s\n", key.Region)
		}
		fmt.Fprint(w, endpointNote)
	})
}

func accountListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list accounts",
		Description: `Examples:
  hive account list
  hive account list --output json`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			list := []admin.Account{}
			if err := ask(c, dir, "GET", "/v1/accounts", nil, &list); err != nil {
				return err
			}
			return outputOf(c).answer(list, func(w io.Writer) {
				row(w, "ACCOUNT", "NAME", "STATE", "CREATED", "RESOURCES")
				for _, a := range list {
					row(w, a.ID, orDash(a.Name), a.State, a.Created.Format(time.RFC3339), orDash(strings.Join(a.Resources, ", ")))
				}
			})
		},
	}
}

func accountShowCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "show", Usage: "show the details of an account", ArgsUsage: "ACCOUNT",
		Description: `ACCOUNT is an account ID or name.

Examples:
  hive account show research`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var a admin.Account
			if err := ask(c, dir, "GET", accountPath(c), nil, &a); err != nil {
				return err
			}
			return showAccount(c, a)
		},
	}
}

func showAccount(c *cli.Context, a admin.Account) error {
	return outputOf(c).answer(a, func(w io.Writer) {
		row(w, "account", a.ID)
		row(w, "name", orDash(a.Name))
		row(w, "state", a.State)
		row(w, "created", a.Created.Format(time.RFC3339))
		row(w, "root keys", orDash(strings.Join(a.RootKeys, ", ")))
		row(w, "resources", orDash(strings.Join(a.Resources, ", ")))
	})
}

func accountSuspendCommand() *cli.Command {
	return accountStateCommand("suspend", "block all access to an account; its instances keep running", true)
}

func accountResumeCommand() *cli.Command {
	return accountStateCommand("resume", "restore access to a suspended account", false)
}

func accountStateCommand(name, usage string, suspended bool) *cli.Command {
	var dir string
	return &cli.Command{
		Name: name, Usage: usage, ArgsUsage: "ACCOUNT",
		Description: `All access keys and sessions of an account are rejected while it is suspended.

Examples:
  hive account ` + name + ` research`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var a admin.Account
			if err := ask(c, dir, "PATCH", accountPath(c), admin.AccountChange{Suspended: &suspended}, &a); err != nil {
				return err
			}
			return outputOf(c).answer(a, func(w io.Writer) { fmt.Fprintf(w, "account %s is %s\n", a.ID, a.State) })
		},
	}
}

func accountDeleteCommand() *cli.Command {
	var dir string
	var force, yes bool
	return &cli.Command{
		Name: "delete", Usage: "delete an account", ArgsUsage: "ACCOUNT",
		Description: `The command fails if the account has resources. --force deletes them first: instances and their
volumes, images, snapshots, key pairs, buckets and their objects, users, roles and policies.

Examples:
  hive account delete research
  hive account delete research --force`,
		Flags: []cli.Flag{
			dirFlag(&dir), yesFlag(&yes),
			&cli.BoolFlag{Name: "force", Usage: "also delete all of the account's resources", Destination: &force},
		},
		Action: func(c *cli.Context) error { return runAccountDelete(c, dir, force, yes) },
	}
}

func runAccountDelete(c *cli.Context, dir string, force, yes bool) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	var a admin.Account
	if err := d.Do(c.Context, "GET", accountPath(c), nil, &a); err != nil {
		return d.explain(err)
	}
	path := accountPath(c)
	if force {
		path += "?force=true"
		out.say("account %s (%s) will be deleted with all its resources: %s",
			a.ID, orDash(a.Name), orDash(strings.Join(a.Resources, ", ")))
		if err := confirm(c, yes); err != nil {
			return err
		}
	}
	steps := []string{}
	bar := out.progress(0)
	err = d.Stream(c.Context, "DELETE", path, nil, func(p admin.Progress) {
		if p.Step != "" && !p.Done {
			steps = append(steps, p.Step)
			bar.show(0, "%s", p.Step)
		}
	})
	bar.close()
	if err != nil {
		return d.explain(err)
	}
	answer := struct {
		Deleted fsm.AccountID `json:"deleted"`
		Steps   []string      `json:"steps"`
	}{a.ID, steps}
	return out.answer(answer, func(w io.Writer) { fmt.Fprintf(w, "deleted account %s\n", a.ID) })
}

func accountQuotaCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "quota", Usage: "show or set an account's quotas", ArgsUsage: "ACCOUNT [NAME=LIMIT …]",
		Description: `LIMIT is a number or "default". A limit below the current usage keeps existing resources and
prevents new ones. s3-bytes takes a size, such as 2TiB; its usage is shown once it has a limit.

Examples:
  hive account quota research
  hive account quota research vcpus=64 volume-gib=2048 buckets=default`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if c.NArg() < 1 {
				return usagef("an account is required: see `hive account list`")
			}
			set, err := quotasOf(c.Args().Tail())
			if err != nil {
				return err
			}
			var a admin.Account
			if len(set) == 0 {
				err = ask(c, dir, "GET", accountPath(c), nil, &a)
			} else {
				err = ask(c, dir, "PATCH", accountPath(c), admin.AccountChange{Quotas: set}, &a)
			}
			if err != nil {
				return err
			}
			return outputOf(c).answer(a.Quotas, func(w io.Writer) {
				row(w, "QUOTA", "USED", "LIMIT", "")
				for _, q := range a.Quotas {
					note := "set"
					if q.Default {
						note = "default"
					}
					row(w, q.Name, quotaAmount(q.Name, q.Used), quotaAmount(q.Name, q.Limit), note)
				}
			})
		},
	}
}

// quotasOf parses arguments of the form NAME=LIMIT.
func quotasOf(words []string) (map[string]int64, error) {
	out := map[string]int64{}
	for _, word := range words {
		name, text, ok := strings.Cut(word, "=")
		limit, err := strconv.ParseInt(text, 10, 64)
		if name == fsm.QuotaS3Bytes {
			limit, ok = parseByteLimit(text)
			err = nil
		} else if text == "default" {
			limit, err = -1, nil
		} else if limit < 0 {
			ok = false
		}
		if !ok || err != nil || name == "" {
			return nil, usagef("invalid argument %q: expected NAME=LIMIT, such as vcpus=64 or vcpus=default", word)
		}
		out[name] = limit
	}
	return out, nil
}

func accountRootKeyCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "new-root-key", Usage: "create an access key for an account's root user", ArgsUsage: "ACCOUNT",
		Description: `Use this command if the root access key is lost. The new key is shown only once.

Examples:
  hive account new-root-key research`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var key admin.RootKey
			if err := ask(c, dir, "POST", accountPath(c)+"/root-keys", struct{}{}, &key); err != nil {
				return err
			}
			return showRootKey(c, key)
		},
	}
}

func accountDataKeyCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "rotate-data-key", Usage: "encrypt an account's new volumes with a new key", ArgsUsage: "ACCOUNT",
		Description: `Each encrypted volume has its own key, which is wrapped with the account's key. Existing volumes
keep their keys and remain readable.

Examples:
  hive account rotate-data-key research`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var done struct{}
			if err := ask(c, dir, "POST", accountPath(c)+"/data-keys", struct{}{}, &done); err != nil {
				return err
			}
			return outputOf(c).answer(done, func(w io.Writer) {
				fmt.Fprintf(w, "New volumes of %s are encrypted with a new key.\n", c.Args().First())
			})
		},
	}
}

func accountOIDCKeysCommand() *cli.Command {
	var dir, provider, file string
	return &cli.Command{
		Name: "oidc-keys", Usage: "import the signing keys of an OpenID Connect provider", ArgsUsage: "ACCOUNT",
		Description: `AssumeRoleWithWebIdentity verifies tokens with these keys, unless "hive issuer allow" covers the
provider. The file is the provider's JSON Web Key Set (see its jwks_uri). Import it again when
the provider rotates its keys.

Examples:
  hive account oidc-keys research --provider https://issuer.example --file jwks.json`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "provider", Required: true, Usage: "`URL` or ARN of the OpenID Connect provider", Destination: &provider},
			&cli.StringFlag{Name: "file", Required: true, Usage: "`FILE` with the JSON Web Key Set", Destination: &file},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			raw, err := textfile.Read(file)
			if err != nil {
				return err
			}
			var taken admin.ProviderKeysTaken
			if err := ask(c, dir, "PUT", accountPath(c)+"/oidc-keys", admin.ProviderKeys{Provider: provider, JWKS: string(raw)}, &taken); err != nil {
				return err
			}
			return outputOf(c).answer(taken,
				func(w io.Writer) { fmt.Fprintf(w, "imported %s for %s\n", words.Plural(taken.Keys, "key"), provider) })
		},
	}
}
