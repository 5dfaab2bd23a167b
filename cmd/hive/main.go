// Command hive is Hive's only binary. It contains the daemon of a node, the commands that form, inspect and change a
// cluster, and a whole cluster on one host for development. The commands make no decisions: they call a node's daemon
// over its socket, or package node.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/smithy-go"
	"github.com/urfave/cli/v2"
	_ "golang.org/x/crypto/x509roots/fallback" // public CAs where the system has none, as in the container image
)

// Exit codes.
const (
	exitOK      = 0
	exitFailure = 1
	exitUsage   = 2
)

// Categories of commands in the help.
const (
	categoryCluster = "Cluster"
	categoryCompute = "Compute"
	categoryStorage = "Storage"
	categoryNetwork = "Network"
	categoryAccess  = "Access"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	os.Exit(run(ctx, os.Args, os.Stdin, os.Stdout, os.Stderr))
}

// run runs the program once and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	app := newApp()
	app.Reader, app.Writer, app.ErrWriter = stdin, stdout, stderr
	err := app.RunContext(ctx, flagsFirst(app.Commands, args))
	if err == nil {
		return exitOK
	}
	if op, ok := err.(*smithy.OperationError); ok {
		err = op.Err // the user ran a command, not an API operation
	}
	out := output{json: wantsJSON(args), out: stdout, err: stderr}
	out.fail(err)
	var usage usageError
	if errors.As(err, &usage) || isBadInput(err) {
		return exitUsage
	}
	return exitFailure
}

func newApp() *cli.App {
	app := &cli.App{
		Name:                 "hive",
		Usage:                "an AWS-compatible private cloud on your own hosts",
		Description:          description,
		Version:              version,
		EnableBashCompletion: true,
		ExitErrHandler:       func(*cli.Context, error) {},
		OnUsageError:         onUsageError,
		Action:               chooseCommand,
		Commands:             commands(),
	}
	complete(app.Commands)
	return app
}

// groupHelp lists subcommands without categories. urfave/cli initializes those only for the command that runs, so its
// default template fails for `hive help node`.
var groupHelp = strings.Replace(cli.SubcommandHelpTemplate, "visibleCommandCategory", "visibleCommand", 1)

// complete sets the properties that all commands share.
func complete(cmds []*cli.Command) {
	for _, c := range cmds {
		c.OnUsageError = onUsageError
		switch {
		case len(c.Subcommands) > 0:
			c.CustomHelpTemplate = groupHelp
			if complete(c.Subcommands); c.Action != nil { // it also does something by itself
				c.Flags = append(c.Flags, outputFlag())
				continue
			}
			c.Action, c.ArgsUsage = chooseCommand, "COMMAND"
		case !c.SkipFlagParsing:
			c.HideHelpCommand = true
			c.Flags = append(c.Flags, outputFlag())
		}
	}
}

// usageError means that the command line is invalid.
type usageError struct{ msg string }

func (e usageError) Error() string { return e.msg }

func usagef(format string, args ...any) error { return usageError{fmt.Sprintf(format, args...)} }

func onUsageError(c *cli.Context, err error, _ bool) error {
	return usagef("%v: see `%s --help`", err, helpName(c))
}

func helpName(c *cli.Context) string {
	if c.Command != nil && c.Command.HelpName != "" {
		return c.Command.HelpName
	}
	return c.App.Name
}

// chooseCommand runs when a command with subcommands is called without one.
func chooseCommand(c *cli.Context) error {
	if !c.Args().Present() {
		if c.Command.HelpName == "" || c.Command.HelpName == c.App.Name {
			return cli.ShowAppHelp(c)
		}
		return cli.ShowSubcommandHelp(c)
	}
	hint := ""
	if near := cli.SuggestCommand(c.Command.Subcommands, c.Args().First()); near != "" && !strings.Contains(near, `""`) { // the library names "" when nothing is near
		hint = " " + near
	}
	return usagef("unknown command %q.%s See `%s --help`", c.Args().First(), hint, helpName(c))
}

// arguments checks the number of arguments.
func arguments(c *cli.Context, least, most int) error {
	switch n := c.NArg(); {
	case n < least:
		return usagef("`%s` requires %s: see `%s --help`", helpName(c), c.Command.ArgsUsage, helpName(c))
	case n > most:
		return usagef("`%s` does not accept the argument %q: see `%s --help`", helpName(c), c.Args().Get(most), helpName(c))
	}
	return nil
}
