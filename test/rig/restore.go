package rig

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

// Command runs a command of the binary on the node's host, for its directory, and returns the standard output.
func (n *Node) Command(ctx context.Context, args ...string) ([]byte, error) {
	argv := slices.Concat(n.Wrap, []string{n.Bin}, args)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = slices.Concat(os.Environ(), n.Env, []string{"HIVE_DIR=" + n.Dir})
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("hive %s on %s: %w\n%s%s", strings.Join(args, " "), n.Name, err, out, &stderr)
	}
	return out, err
}

// Restore creates the nodes of a cluster that Made has returned from the newest backup in a directory, with its data.
func (c *Cluster) Restore(ctx context.Context, from, keyFile string) error {
	first, source := c.Nodes[0], []string{"--from", from, "--key", keyFile, "--output", "json"}
	out, err := first.launch(slices.Concat([]string{"backup"}, first.place("restore"), source, []string{"--foreground"}))
	if err != nil {
		return err
	}
	var restored struct {
		Join string `json:"join_command"`
	}
	if err := json.Unmarshal(out, &restored); err != nil {
		return fmt.Errorf("restore answered %q: %w", out, err)
	}
	_, c.Token, _ = strings.Cut(restored.Join, "--token ")
	c.Token, _, _ = strings.Cut(c.Token, " ")
	if _, err := c.Leader(ctx, "control"); err != nil {
		return err
	}
	var joins errgroup.Group
	for _, n := range c.Nodes[1:] {
		joins.Go(func() error { return n.Join(first.IP, c.Token) })
	}
	if err := joins.Wait(); err != nil {
		return err
	}
	if err := c.Ready(ctx); err != nil {
		return err
	}
	return Await(ctx, "the data of the backup", func(ctx context.Context) error {
		_, err := first.Command(ctx, append([]string{"backup", "fill"}, source...)...)
		return err
	})
}
