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
	var yes bool
	return &cli.Command{
		Name: "key", Usage: "create the encryption key for future backups",
		Description: `The private key is shown only once and is not stored. The cluster keeps only the public key.
Earlier backups still require the key that they were encrypted for, so never overwrite its file.
"hive status" warns until "hive backup verify --key" has opened a backup with the new key.

Examples:
  hive backup key > backup.key
  hive backup key --recipient age1...`,
		Flags: []cli.Flag{
			dirFlag(&dir), yesFlag(&yes),
			&cli.StringFlag{Name: "recipient", Usage: "use this existing public `KEY`, as printed by age-keygen -y",
				Destination: &recipient},
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			if err := confirmNewKey(c, dir, recipient, yes); err != nil {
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

// confirmNewKey warns before a key is replaced, also with --output json. Only a terminal is asked.
func confirmNewKey(c *cli.Context, dir, recipient string, yes bool) error {
	var plan admin.BackupPlan
	if err := ask(c, dir, "GET", "/v1/backup", nil, &plan); err != nil || plan.Recipient == "" || plan.Recipient == recipient {
		return err
	}
	fmt.Fprintf(c.App.ErrWriter, "Warning: this replaces the backup key %s.\n"+
		"Existing backups can be restored only with the old key, and future ones only with the new key.\n"+
		"If you no longer have the old key, replace it and run `hive backup create` now.\n", plan.Recipient)
	return confirm(c, yes || !isTerminal(c.App.Reader))
}

type keyAnswer struct {
	Recipient string `json:"recipient"`
	Key       string `json:"key,omitempty"`
}
