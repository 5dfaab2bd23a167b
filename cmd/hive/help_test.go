package main

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

// urfave/cli truncates a help page without reporting an error if its template fails.
func TestEveryHelpPageIsComplete(t *testing.T) {
	var check func(parent string, commands []*cli.Command)
	check = func(parent string, commands []*cli.Command) {
		for _, c := range commands {
			if c.SkipFlagParsing {
				continue
			}
			for _, line := range []string{parent + " help " + c.Name, parent + " " + c.Name + " --help"} {
				var out strings.Builder
				code := run(t.Context(), strings.Fields(line), nil, &out, &out)
				if code != exitOK || !strings.Contains(out.String(), c.Usage) || !strings.Contains(out.String(), "--help, -h") {
					t.Errorf("%s exited with %d:\n%s", line, code, &out)
				}
			}
			check(parent+" "+c.Name, c.Subcommands)
		}
	}
	check("hive", newApp().Commands)
}
