package main

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

func yesFlag(dest *bool) cli.Flag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "skip the confirmation prompt", Destination: dest}
}

// confirm asks the operator whether to continue, after the effect was printed. Without a terminal it returns an
// error, because nobody can answer.
func confirm(c *cli.Context, yes bool) error {
	if yes {
		return nil
	}
	if !isTerminal(c.App.Reader) {
		return usagef("cannot prompt for confirmation because stdin is not a terminal: use --yes")
	}
	fmt.Fprint(c.App.ErrWriter, "Continue? [y/N] ")
	answer, err := bufio.NewReader(c.App.Reader).ReadString('\n')
	if err != nil {
		return fmt.Errorf("no confirmation, nothing was changed: %w", err)
	}
	if a := strings.ToLower(strings.TrimSpace(answer)); a != "y" && a != "yes" {
		return fmt.Errorf("canceled, nothing was changed")
	}
	return nil
}

// orKept returns a flag's value, or the current setting if the flag was omitted.
func orKept[T any](c *cli.Context, flag string, given, current T) T {
	if c.IsSet(flag) {
		return given
	}
	return current
}
