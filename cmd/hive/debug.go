package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

func debugCommand() *cli.Command {
	return &cli.Command{
		Name: "debug", Category: categoryCluster, Usage: "collect troubleshooting information",
		Subcommands: []*cli.Command{debugBundleCommand()},
	}
}

func debugBundleCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "bundle", Usage: "write a support bundle with diagnostics from all nodes", ArgsUsage: "[FILE]",
		Description: `For each node, the bundle contains the status, settings, metrics, slow requests, goroutines,
memory and CPU profiles, recent log, and kernel and disk details. Keys, tokens, signatures,
bucket names and object keys are redacted. Account IDs, addresses, node names and role names are
not. Collection takes a few seconds, even if nodes are unreachable.

Examples:
  hive debug bundle
  hive debug bundle /tmp/bundle.tar.gz`,
		Flags:  []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error { return runDebugBundle(c, dir) },
	}
}

// bundleAnswer is the answer of `hive debug bundle`.
type bundleAnswer struct {
	File  string       `json:"file"`
	Bytes int64        `json:"bytes"`
	Nodes []bundleNode `json:"nodes"`
}

type bundleNode struct {
	Node  fsm.NodeID `json:"node_id"`
	Files []string   `json:"files,omitempty"`
	Error string     `json:"error,omitempty"`
}

func runDebugBundle(c *cli.Context, dir string) (err error) {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	name := c.Args().First()
	if name == "" {
		name = "hive-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
	}
	if name, err = filepath.Abs(name); err != nil {
		return err
	}
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists: specify another file name", name)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(name))
		}
	}()
	out.say("hive: collecting from all nodes; this takes a few seconds")
	answer := bundleAnswer{File: name}
	err = writeBundle(file, func(b *bundleWriter) error {
		return d.Values(c.Context, "/v1/bundle", func(dec *json.Decoder) error {
			var n admin.NodeFiles
			if err := dec.Decode(&n); err != nil {
				return err
			}
			answer.Nodes = append(answer.Nodes, bundleNode{n.Node, slices.Sorted(maps.Keys(n.Files)), n.Error})
			return b.add(n)
		})
	})
	info, err2 := file.Stat()
	if err := errors.Join(err, err2, file.Close()); err != nil {
		return d.explain(err)
	}
	answer.Bytes = info.Size()
	return out.answer(answer, func(w io.Writer) { showBundle(w, answer) })
}

func showBundle(w io.Writer, a bundleAnswer) {
	for _, n := range a.Nodes {
		if n.Error != "" {
			row(w, n.Node, "unreachable: "+n.Error)
		} else {
			row(w, n.Node, words.Listed(n.Files))
		}
	}
	fmt.Fprintf(w, "Wrote %s (%s). Keys, tokens, bucket names and object keys are redacted; "+
		"review the bundle before you share it.\n", a.File, words.Size(a.Bytes))
}

// bundleWriter writes files below a directory for each node.
type bundleWriter struct {
	to  *tar.Writer
	now time.Time
}

func writeBundle(w io.Writer, fill func(*bundleWriter) error) error {
	zip := gzip.NewWriter(w)
	b := &bundleWriter{tar.NewWriter(zip), time.Now()}
	if err := fill(b); err != nil {
		return err
	}
	return errors.Join(b.to.Close(), zip.Close())
}

func (b *bundleWriter) add(n admin.NodeFiles) error {
	if n.Error != "" {
		return b.file(string(n.Node)+"/does-not-answer.txt", []byte(n.Error+"\n"))
	}
	for _, name := range slices.Sorted(maps.Keys(n.Files)) {
		if err := b.file(string(n.Node)+"/"+filepath.Base(name), n.Files[name]); err != nil {
			return err
		}
	}
	return nil
}

func (b *bundleWriter) file(name string, data []byte) error {
	if err := b.to.WriteHeader(&tar.Header{Name: "hive-bundle/" + name, Mode: 0o600, Size: int64(len(data)), ModTime: b.now}); err != nil {
		return err
	}
	_, err := b.to.Write(data)
	return err
}
