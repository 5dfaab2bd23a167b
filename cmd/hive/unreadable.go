package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"

	"hive/internal/words"
	"hive/node/admin"
)

func unreadableCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "unreadable", Category: categoryStorage,
		Usage: "list objects, volumes, queues and other resources with lost or unavailable data",
		Description: `Checks which shards each node has, without reading them. Exits with status 1 if any data is
unreadable.

Data marked "away" becomes readable when the unreachable nodes return. Data marked "lost" must
be restored from a backup: see hive backup fill.

Examples:
  hive unreadable
  hive unreadable --output json | jq -r 'select(.kind == "object") | .bucket + "/" + .key'`,
		Flags:  []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error { return runUnreadable(c, dir) },
	}
}

func runUnreadable(c *cli.Context, dir string) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	bar := out.progress(0)
	defer bar.close()
	found, last := 0, admin.UnreadableLine{}
	err = d.Lines(c.Context, "/v1/unreadable", func(raw []byte) error {
		last = admin.UnreadableLine{}
		if err := json.Unmarshal(raw, &last); err != nil {
			return err
		}
		if last.Unreadable == nil {
			bar.show(0, "%s checked", words.Plural(last.Checked, "blob"))
			return nil
		}
		found++
		bar.close()
		return out.unreadable(last.Unreadable)
	})
	switch {
	case err != nil:
		return d.explain(err)
	case last.Error != "":
		return errors.New(last.Error)
	case !last.Done:
		return errors.New("the daemon stopped before the check was complete: run the command again")
	case found > 0:
		return fmt.Errorf("unreadable resources: %d", found)
	}
	bar.close()
	out.say("All data is readable (%s).", words.Plural(last.Checked, "blob"))
	return nil
}

// unreadable prints a line.
func (o output) unreadable(x *admin.Unreadable) error {
	if o.json {
		raw, err := json.Marshal(x)
		if err == nil {
			_, err = fmt.Fprintf(o.out, "%s\n", raw)
		}
		return err
	}
	state := "away"
	if x.Lost {
		state = "lost"
	}
	what := fmt.Sprintf("%s of account %s, %d of %s", x.ID, x.Account, x.Missing, words.Plural(x.Blobs, "blob"))
	if x.Kind == "object" {
		what = "s3://" + string(x.Bucket) + "/" + printable(x.Key)
		if x.Version != "" {
			what += " version " + string(x.Version)
		}
		what += ", " + words.Size(x.Size)
		if x.Of != nil {
			what += ": " + x.Of.String()
		}
	} else if x.Of != nil {
		what = fmt.Sprintf("%s, %d of %s", x.Of, x.Missing, words.Plural(x.Blobs, "blob"))
	}
	_, err := fmt.Fprintf(o.out, "%s  %s\n", state, what)
	return err
}

// printable returns a user's text as it is, or quoted if a terminal would obey something in it.
func printable(text string) string {
	if quoted := strconv.Quote(text); quoted != `"`+text+`"` {
		return quoted
	}
	return text
}
