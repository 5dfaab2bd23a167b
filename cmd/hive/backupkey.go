package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
	"hive/node/backup"
)

func backupKeyCommand() *cli.Command {
	var dir, recipient string
	return &cli.Command{
		Name: "key", Usage: "make the key that opens the backups from now on",
		Description: `The key is shown once and kept nowhere. The cluster only gets the public part, with which it encrypts. Earlier backups
still need the key that they were written for.

Examples:
  hive backup key > backup.key
  hive backup key --recipient age1...`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "recipient", Usage: "public part `AGE1...` of a key that you have, as `age-keygen -y` prints it", Destination: &recipient},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			secret := ""
			if recipient == "" {
				key, err := backup.NewKey()
				if err != nil {
					return err
				}
				recipient, secret = key.Recipient(), key.Secret()
			}
			if err := ask(c, dir, "PUT", "/v1/backup/recipient", admin.BackupRecipient{Recipient: recipient}, nil); err != nil {
				return err
			}
			out := outputOf(c)
			if secret != "" {
				out.say("Keep this key outside of the cluster, in two places. Without it, nobody can read the backups.")
			}
			return out.answer(keyAnswer{recipient, secret}, func(w io.Writer) {
				fmt.Fprintf(w, "# backups are encrypted for %s\n", recipient)
				if secret != "" {
					fmt.Fprintln(w, secret)
				}
			})
		},
	}
}

type keyAnswer struct {
	Recipient string `json:"recipient"`
	Key       string `json:"key,omitempty"`
}
