package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node/cluster"
)

// manTemplate replaces the library's default, which lists all subcommands on one page without their descriptions.
const manTemplate = `% {{.App.Name}} {{.SectionNum}} "" "Hive {{.App.Version}}" Hive

# NAME
{{.App.Name}} - {{.App.Usage}}

# SYNOPSIS
{{.App.UsageText}}
{{with .App.Description}}
# DESCRIPTION
{{.}}
{{end}}{{with .App.VisibleCommands}}
# COMMANDS
{{range .}}**{{$.App.Name}}-{{.Name}}**(1)
: {{.Usage}}

{{end}}{{end}}{{with .App.Metadata.options}}
# OPTIONS
{{range .}}{{.}}

{{end}}{{end}}
# EXIT STATUS
0 on success, 1 on failure, 2 if the command line is invalid.
`

func manualCommand() *cli.Command {
	return &cli.Command{
		Name: "manual", Hidden: true, Usage: "write man pages and shell completions for packaging", ArgsUsage: "DIR",
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			cli.MarkdownDocTemplate = manTemplate
			app, dir := newApp(), c.Args().First() // unlike c.App, without the library's help command
			root := &cli.Command{
				Usage: app.Usage, ArgsUsage: "COMMAND", Description: app.Description, Subcommands: app.Commands,
			}
			return errors.Join(
				writeManPages(dir, app.Name, root),
				writeShared(dir, "bash-completion/completions/hive", bashCompletion),
				writeShared(dir, "zsh/site-functions/_hive", zshCompletion),
				writeShared(dir, "fish/vendor_completions.d/hive.fish", fishCompletion))
		},
	}
}

// writeManPages writes the pages of a command and its subcommands. path is the full name, such as "hive node".
func writeManPages(dir, path string, c *cli.Command) error {
	var options []string
	for _, f := range c.VisibleFlags() {
		names, usage, _ := strings.Cut(f.String(), "\t")
		options = append(options, fmt.Sprintf("**%s**\n: %s", names, usage))
	}
	page := cli.App{
		Name: strings.ReplaceAll(path, " ", "-"), Version: cluster.Version, Usage: c.Usage,
		UsageText:   fmt.Sprintf("**%s** [options] %s", path, c.ArgsUsage),
		Description: indentedLines.ReplaceAllString(c.Description, "\n```\n$0\n```"),
		Commands:    c.Subcommands, Metadata: map[string]any{"options": options},
	}
	text, err := page.ToManWithSection(1)
	if err != nil {
		return err
	}
	err = writeShared(dir, "man/man1/"+page.Name+".1", text)
	for _, sub := range c.VisibleCommands() {
		err = errors.Join(err, writeManPages(dir, path+" "+sub.Name, sub))
	}
	return err
}

// indentedLines matches the examples and tables in a description, which must keep their line breaks.
var indentedLines = regexp.MustCompile(`(?m)^ .*(\n .*)*`)

func writeShared(dir, name, text string) error {
	path := filepath.Join(dir, name)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
}
