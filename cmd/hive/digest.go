package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
)

type digestOptions struct{ dir string }

func clusterCommand() *cli.Command {
	var o digestOptions
	return &cli.Command{
		Name: "cluster", Category: categoryCluster, Usage: "configure, check or shut down the cluster",
		Subcommands: []*cli.Command{{
			Name: "digest", Usage: "compare the state of every Raft group on all nodes",
			Description: `Every node hashes its state of each Raft group at the same index. Exits with status 1 if the
digests differ or a node does not respond.

Examples:
  hive cluster digest
  hive cluster digest --output json`,
			Flags:  []cli.Flag{dirFlag(&o.dir)},
			Action: func(c *cli.Context) error { return runDigest(c, o) },
		}, settingsCommand(), clusterShutdownCommand()},
	}
}

type digestAnswer struct {
	Agree   bool           `json:"agree"`
	Digests []admin.Digest `json:"digests"`
}

func runDigest(c *cli.Context, o digestOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	a := digestAnswer{Digests: []admin.Digest{}}
	if err := ask(c, o.dir, "GET", "/v1/digests", nil, &a.Digests); err != nil {
		return err
	}
	verdict := judge(a.Digests)
	a.Agree = verdict == nil
	err := outputOf(c).answer(a, func(w io.Writer) {
		row(w, "GROUP", "NODE", "INDEX", "SHA-256")
		for _, d := range a.Digests {
			if d.Error != "" {
				row(w, d.Group, d.Node, "-", d.Error)
				continue
			}
			row(w, d.Group, d.Node, d.Index, d.Sum)
		}
	})
	return errors.Join(err, verdict)
}

// judge compares the digests of each group. Digests of different log indexes cannot be compared.
func judge(rows []admin.Digest) error {
	if len(rows) == 0 {
		return errors.New("no node returned a digest: see `hive status`")
	}
	first := map[fsm.GroupID]admin.Digest{}
	var wrong []error
	for _, d := range rows {
		ref, seen := first[d.Group]
		switch {
		case d.Error != "":
			wrong = append(wrong, fmt.Errorf("%s on %s: %s", d.Group, d.Node, d.Error))
		case !seen:
			first[d.Group] = d
		case d.Index != ref.Index:
			wrong = append(wrong, fmt.Errorf("%s: %s is at index %d and %s at %d: try again when the cluster is idle",
				d.Group, ref.Node, ref.Index, d.Node, d.Index))
		case d.Sum != ref.Sum:
			wrong = append(wrong, fmt.Errorf("%s: the states of %s and %s differ at index %d: "+
				"keep both data directories and report a bug", d.Group, ref.Node, d.Node, d.Index))
		}
	}
	return errors.Join(wrong...)
}
