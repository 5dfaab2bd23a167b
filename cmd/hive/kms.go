package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

func kmsCommand() *cli.Command {
	return &cli.Command{
		Name: "kms", Category: categoryAccess, Usage: "recover access to KMS keys",
		Subcommands: []*cli.Command{kmsResetPolicyCommand()},
	}
}

func kmsResetPolicyCommand() *cli.Command {
	var dir string
	var yes bool
	return &cli.Command{
		Name: "reset-policy", Usage: "reset the policy of an inaccessible key to the default", ArgsUsage: "KEY",
		Description: `KEY is a key ID or key ARN. Afterwards the account's IAM policies decide who can use the key.
The command prints the previous policy. The account's audit trail records ResetKeyPolicy.

Examples:
  hive kms reset-policy 1234abcd-12ab-34cd-56ef-1234567890ab
  hive kms reset-policy --yes --output json 1234abcd-12ab-34cd-56ef-1234567890ab`,
		Flags: []cli.Flag{dirFlag(&dir), yesFlag(&yes)},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			out, reset := outputOf(c), admin.KeyPolicyReset{Key: c.Args().First()}
			out.say("The policy of %s will be replaced, including its Deny statements.", reset.Key)
			if err := confirm(c, yes); err != nil {
				return err
			}
			if err := ask(c, dir, "POST", "/v1/kms/reset-policy", reset, &reset); err != nil {
				return err
			}
			return out.answer(reset, func(w io.Writer) {
				fmt.Fprintf(w, "key %s of account %s now has the default policy\n", reset.Key, reset.Account)
				fmt.Fprintf(w, "previous policy:\n%s\n", reset.Previous)
			})
		},
	}
}
