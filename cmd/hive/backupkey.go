package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
	"hive/node/backup/archive"
)

func backupKeyCommand() *cli.Command {
	var dir, recipient string
	return &cli.Command{
		Name: "key", Usage: "create the encryption key for future backups",
		Description: `The private key is shown only once and is not stored. The cluster keeps only the public key.
Earlier backups still require the key that they were encrypted for.

Examples:
  hive backup key > backup.key
  hive backup key --recipient age1...`,
		Flags: []cli.Flag{
			dirFlag(&dir),
			&cli.StringFlag{Name: "recipient", Usage: "use this existing public `KEY`, as printed by age-keygen -y",
				Destination: &recipient},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			secret := ""
			if recipient == "" {
				key, err := archive.NewKey()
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
				out.say("Store two copies of this key outside the cluster. Backups cannot be restored without it.")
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
