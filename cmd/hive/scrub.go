package main

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
)

type scrubOptions struct{ dir string }

func scrubCommand() *cli.Command {
	var o scrubOptions
	return &cli.Command{
		Name: "scrub", Category: categoryStorage, Usage: "verify the checksums of all shards on this node",
		Description: `Exits with status 1 if a shard is corrupt or missing. Such shards are repaired automatically
from other nodes.

Examples:
  hive scrub
  hive scrub --hive-dir /var/lib/hive --output json`,
		Flags:  []cli.Flag{dirFlag(&o.dir)},
		Action: func(c *cli.Context) error { return runScrub(c, o) },
	}
}

func runScrub(c *cli.Context, o scrubOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	out := outputOf(c)
	bar := out.progress(0)
	bar.show(0, "scrubbing this node's shards")
	var s admin.Scrub
	err := ask(c, o.dir, "POST", "/v1/scrub", nil, &s)
	bar.close()
	if err != nil {
		return err
	}
	err = out.answer(s, func(w io.Writer) {
		fmt.Fprintf(w, "checked %d records, %d bytes: %d corrupt, %d missing, %d repaired, %d could not be repaired\n",
			s.Records, s.Bytes, s.Rotten, s.Missing, s.Mended, s.Failed)
		if s.Orphans > 0 {
			fmt.Fprintf(w, "%d records belong to in-progress or failed writes; those of failed writes are deleted after a day\n",
				s.Orphans)
		}
	})
	if err == nil && s.Rotten+s.Missing > 0 {
		err = fmt.Errorf("%d corrupt and %d missing, %d repaired: any others will be repaired from other nodes; "+
			"scrub again to verify",
			s.Rotten, s.Missing, s.Mended)
	}
	return err
}
