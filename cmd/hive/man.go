//go:build manual

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node"
)

// buildCommands adds `hive manual DIR`, which writes the man pages and the shells' completions below DIR, as they are
// installed below share. Only a program that is built with the tag manual has it, and the Makefile uses that once.
func buildCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "manual", Hidden: true, ArgsUsage: "DIR",
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			return writeShare(c.App, c.Args().First())
		},
	}}
}

func writeShare(app *cli.App, dir string) error {
	files := map[string]string{
		"bash-completion/completions/hive":    bashCompletion,
		"zsh/site-functions/_hive":            zshCompletion,
		"fish/vendor_completions.d/hive.fish": fishCompletion,
	}
	root := &cli.Command{Name: app.Name, Usage: app.Usage, Description: app.Description, Subcommands: app.Commands}
	manualPages(root, nil, files)
	var errs []error
	for name, text := range files {
		path := filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	}
	return errors.Join(errs...)
}

// manualPages adds the page of a command and those of its subcommands. parents are the words before its name.
func manualPages(c *cli.Command, parents []string, files map[string]string) {
	words := append(parents[:len(parents):len(parents)], c.Name)
	files["man/man1/"+strings.Join(words, "-")+".1"] = manualPage(c, words)
	for _, sub := range shown(c) {
		manualPages(sub, words, files)
	}
}

// manualPage returns a page in the language of man(7).
func manualPage(c *cli.Command, words []string) string {
	var p page
	title := strings.Join(words, "-")
	p.line(".TH %q 1 \"\" %q %q", strings.ToUpper(title), "Hive "+node.Version, "Hive")
	p.line(".SH NAME\n%s \\- %s", escape(title), escape(c.Usage))
	p.line(".SH SYNOPSIS\n.B %s", escape(strings.Join(words, " ")))
	p.line("%s", escape(synopsis(c)))
	if c.Description != "" {
		p.line(".SH DESCRIPTION")
		p.text(c.Description)
	}
	if subs := shown(c); len(subs) > 0 {
		p.line(".SH COMMANDS")
		for _, sub := range subs {
			p.line(".TP\n.BR %s (1)\n%s", escape(title+"-"+sub.Name), escape(sub.Usage))
		}
	}
	if flags := c.VisibleFlags(); len(flags) > 0 {
		p.line(".SH OPTIONS")
		for _, f := range flags {
			p.flag(f)
		}
	}
	if len(words) > 1 {
		p.line(".SH SEE ALSO\n.BR %s (1)", escape(strings.Join(words[:len(words)-1], "-")))
	} else {
		p.line(".SH EXIT STATUS\n0: done. 1: failed. 2: the command line is invalid, and nothing was done.")
	}
	return p.String()
}

// shown returns the subcommands that are in the help.
func shown(c *cli.Command) []*cli.Command {
	return slices.DeleteFunc(slices.Clone(c.Subcommands), func(sub *cli.Command) bool { return sub.Hidden || sub.Name == "help" })
}

func synopsis(c *cli.Command) string {
	switch {
	case len(c.Subcommands) > 0:
		return "COMMAND"
	case c.SkipFlagParsing:
		return c.ArgsUsage
	}
	return strings.TrimSpace("[OPTION …] " + c.ArgsUsage)
}

type page struct{ strings.Builder }

func (p *page) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// text writes a description. Indented lines are examples and keep their breaks.
func (p *page) text(s string) {
	example := false
	for line := range strings.Lines(s) {
		line = strings.TrimRight(line, "\n")
		if indented := strings.HasPrefix(line, " "); line != "" && indented != example {
			example = indented
			p.line("%s", map[bool]string{true: ".PP\n.nf", false: ".fi\n.PP"}[example])
		}
		switch {
		case line != "":
			p.line("%s", escape(line))
		case !example:
			p.line(".PP")
		}
	}
	if example {
		p.line(".fi")
	}
}

// flag writes one option. Its usage has the name of its value in backquotes.
func (p *page) flag(f cli.Flag) {
	var names []string
	for _, n := range f.Names() {
		names = append(names, strings.Repeat("-", min(2, len(n)))+n)
	}
	doc, ok := f.(cli.DocGenerationFlag)
	if !ok {
		p.line(".TP\n.B %s", escape(strings.Join(names, ", ")))
		return
	}
	usage, value := doc.GetUsage(), ""
	if before, rest, ok := strings.Cut(usage, "`"); ok {
		name, after, _ := strings.Cut(rest, "`")
		usage, value = before+name+after, " "+name
	}
	if def := doc.GetDefaultText(); doc.TakesValue() && def != "" && !strings.Contains(usage, "(default") {
		usage += " (default: " + strings.Trim(def, `"`) + ")"
	}
	if env := doc.GetEnvVars(); len(env) > 0 {
		usage += " [$" + strings.Join(env, ", $") + "]"
	}
	p.line(".TP\n.B %s\n%s", escape(strings.Join(names, ", ")+value), escape(usage))
}

// escape keeps roff from reading a text as its own language.
func escape(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "…", "...").Replace(s)
	if strings.HasPrefix(s, ".") || strings.HasPrefix(s, "'") {
		s = `\&` + s
	}
	return s
}
