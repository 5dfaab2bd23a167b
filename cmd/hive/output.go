package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
)

func outputFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "output `FORMAT`: text or json",
		Action: func(_ *cli.Context, v string) error {
			if v != "text" && v != "json" {
				return usagef("invalid --output %q: expected text or json", v)
			}
			return nil
		},
	}
}

// output prints a command's answer as text or as JSON.
type output struct {
	json     bool
	out, err io.Writer
}

func outputOf(c *cli.Context) output {
	return output{json: c.String("output") == "json", out: c.App.Writer, err: c.App.ErrWriter}
}

// answer prints v as JSON, or calls text to print it. text separates the cells of a table with tabs.
func (o output) answer(v any, text func(w io.Writer)) error {
	var buf bytes.Buffer
	if o.json {
		enc := json.NewEncoder(&buf)
		enc.SetEscapeHTML(false)
		enc.SetIndent("", "  ")
		if err := enc.Encode(v); err != nil {
			return err
		}
	} else {
		tw := tabwriter.NewWriter(&buf, 0, 8, 2, ' ', 0)
		text(tw)
		if err := tw.Flush(); err != nil {
			return err
		}
	}
	_, err := o.out.Write(buf.Bytes())
	return err
}

// say prints a message on stderr that is not part of the answer.
func (o output) say(format string, args ...any) {
	if !o.json {
		fmt.Fprintf(o.err, format+"\n", args...)
	}
}

// fail prints the error of a failed command.
func (o output) fail(err error) {
	if !o.json {
		fmt.Fprintf(o.err, "hive: %v\n", err)
		return
	}
	raw, merr := json.Marshal(struct {
		Error string `json:"error"`
	}{err.Error()})
	if merr != nil {
		raw = []byte(`{"error":"cannot encode the error as JSON"}`)
	}
	fmt.Fprintf(o.err, "%s\n", raw)
}

// row prints one line of a table.
func row(w io.Writer, cells ...any) {
	for i, c := range cells {
		if i > 0 {
			fmt.Fprint(w, "\t")
		}
		fmt.Fprint(w, c)
	}
	fmt.Fprintln(w)
}

// orDash returns "-" for an empty cell.
func orDash[T ~string](s T) T {
	if s == "" {
		return "-"
	}
	return s
}

// isTerminal tells whether a stream is a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// shellQuote quotes a word if a shell would otherwise change it.
func shellQuote(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@%+=") == "" {
		return s
	}
	if runtime.GOOS == "windows" { // whose paths cannot contain this quote
		return `"` + s + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
