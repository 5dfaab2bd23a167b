package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"hive/internal/textfile"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/s3import"
)

func accountAccessKeyCommand() *cli.Command {
	return &cli.Command{
		Name: "access-key", Usage: "import and manage an account's access keys",
		Subcommands: []*cli.Command{
			accessKeyImportCommand(), accessKeyMinIOCommand(), accessKeyListCommand(),
			accessKeyChangeCommand("activate", "PATCH"), accessKeyChangeCommand("deactivate", "PATCH"),
			accessKeyChangeCommand("delete", "DELETE"),
		},
	}
}

func accessKeysPath(c *cli.Context) string { return accountPath(c) + "/access-keys" }

func accessKeyImportCommand() *cli.Command {
	var dir string
	var root bool
	var key admin.KeyImport
	return &cli.Command{
		Name: "import", Usage: "add an access key of another S3 service", ArgsUsage: "ACCOUNT ACCESS-KEY-ID",
		Description: `The secret key is read from a prompt or from stdin.

Examples:
  hive account access-key import research backup-job --user backup < secret.txt
  hive account access-key import research minioadmin --root`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "user", Usage: "existing IAM `USER` that gets the key", Destination: &key.User},
			&cli.BoolFlag{Name: "root", Usage: "give the key to the root user, who has full access", Destination: &root},
		},
		Action: func(c *cli.Context) (err error) {
			if c.NArg() != 2 { // a third argument may be the secret, so it is not repeated
				return usagef("expected ACCOUNT and ACCESS-KEY-ID; the secret key is read from stdin")
			}
			if root == (key.User != "") {
				return usagef("specify either --user or --root")
			}
			key.ID = c.Args().Get(1)
			if key.Secret, err = readImportedSecret(c); err != nil {
				return err
			}
			if err := ask(c, dir, "POST", accessKeysPath(c), key, nil); err != nil {
				return err
			}
			return outputOf(c).answer(key.AccessKey, func(w io.Writer) { fmt.Fprintf(w, "imported access key %s\n", key.ID) })
		},
	}
}

func readImportedSecret(c *cli.Context) (string, error) {
	if file, ok := c.App.Reader.(*os.File); ok && isTerminal(file) {
		fmt.Fprint(c.App.ErrWriter, "Secret key: ")
		defer fmt.Fprintln(c.App.ErrWriter)
		secret, err := term.ReadPassword(int(file.Fd()))
		return string(secret), err
	}
	secret, err := io.ReadAll(io.LimitReader(c.App.Reader, 1<<10))
	if err == nil {
		secret, err = textfile.Decode(secret)
	}
	return strings.TrimRight(string(secret), "\r\n"), err
}

func accessKeyMinIOCommand() *cli.Command {
	var dir, root string
	return &cli.Command{
		Name: "import-minio", Usage: "add MinIO's users with their keys and policies", ArgsUsage: "ACCOUNT FILE",
		Description: `FILE is written by "mc admin cluster iam export". Each user and service account becomes an IAM user
with the same key and S3 permissions. A key whose policies cannot be imported is left out.

Examples:
  hive account access-key import-minio research myminio-iam-info.zip --minio-root minioadmin`,
		Flags: []cli.Flag{dirFlag(&dir), &cli.StringFlag{
			Name: "minio-root", Usage: "`NAME` of MinIO's root user, to import its service accounts", Destination: &root,
		}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 2, 2); err != nil {
				return err
			}
			keys, err := s3import.ReadMinIO(c.Args().Get(1), root)
			if err != nil {
				return err
			}
			return importMinIOKeys(c, dir, keys)
		},
	}
}

func importMinIOKeys(c *cli.Context, dir string, keys []s3import.MinIOKey) error {
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	if err := d.Do(c.Context, "GET", accessKeysPath(c), nil, nil); err != nil {
		return d.explain(err)
	}
	type result struct {
		admin.AccessKey
		Error string `json:"error,omitempty"`
	}
	results, failed, bar := make([]result, len(keys)), 0, outputOf(c).progress(len(keys))
	for i, k := range keys {
		if bar.show(i, "importing access keys"); k.Err == nil {
			k.Err = d.Do(c.Context, "POST", accessKeysPath(c), k.KeyImport, &k.AccessKey)
		}
		if results[i].AccessKey = k.AccessKey; k.Err != nil {
			results[i].Error = k.Err.Error()
			failed++
		}
	}
	bar.close()
	err = outputOf(c).answer(results, func(w io.Writer) {
		row(w, "ACCESS KEY", "RESULT")
		for _, r := range results {
			row(w, r.ID, cmp.Or(r.Error, "imported, "+accessKeyStatus(r.AccessKey)))
		}
	})
	if err == nil && failed > 0 {
		err = fmt.Errorf("%s could not be imported", words.Plural(failed, "access key"))
	}
	return err
}

func accessKeyStatus(k admin.AccessKey) string {
	if k.Inactive {
		return "inactive"
	}
	return "active"
}

func accessKeyListCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "list", Usage: "list the access keys of all users of an account", ArgsUsage: "ACCOUNT",
		Description: "Examples:\n  hive account access-key list research",
		Flags:       []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			var keys []admin.AccessKey
			if err := ask(c, dir, "GET", accessKeysPath(c), nil, &keys); err != nil {
				return err
			}
			return outputOf(c).answer(keys, func(w io.Writer) {
				row(w, "ACCESS KEY", "USER", "STATUS")
				for _, k := range keys {
					row(w, k.ID, cmp.Or(k.User, "(root)"), accessKeyStatus(k))
				}
			})
		},
	}
}

// accessKeyChangeCommand exists beside IAM's operations because the aws CLI refuses IDs of fewer than 16 characters.
func accessKeyChangeCommand(verb, method string) *cli.Command {
	var dir string
	return &cli.Command{
		Name: verb, Usage: verb + " an access key", ArgsUsage: "ACCOUNT ACCESS-KEY-ID",
		Description: "Examples:\n  hive account access-key " + verb + " research minioadmin",
		Flags:       []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 2, 2); err != nil {
				return err
			}
			key := admin.AccessKey{ID: c.Args().Get(1), Inactive: verb == "deactivate"}
			if err := ask(c, dir, method, accessKeysPath(c)+"/"+url.PathEscape(key.ID), key, nil); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{verb + "d": key.ID},
				func(w io.Writer) { fmt.Fprintf(w, "%sd access key %s\n", verb, key.ID) })
		},
	}
}
