package rig

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// ClearHost removes the nftables tables and network namespaces that the stopped nodes have on this host. They outlive a
// daemon on purpose, for they connect and fence its guests.
func (c *Cluster) ClearHost(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return nil // the nodes could not make any
	}
	tables, err := exec.CommandContext(ctx, "nft", "list", "tables").Output()
	if errors.Is(err, exec.ErrNotFound) {
		return nil // a host without the program has run no instances for the tests
	}
	if err != nil {
		return fmt.Errorf("nft list tables: %w", err)
	}
	tags := slices.Clone(c.destroyed)
	for _, n := range slices.Concat(c.Nodes, c.created) {
		tag, err := n.hostTag()
		if errors.Is(err, fs.ErrNotExist) {
			continue // the test has destroyed the node
		}
		if err != nil {
			return err
		}
		tags = append(tags, tag)
	}
	for _, tag := range tags {
		if err := errors.Join(os.RemoveAll("/run/hive-lease-"+tag), removeNamespaces(ctx, tag)); err != nil {
			return err
		}
	}
	var script strings.Builder
	for line := range strings.Lines(string(tables)) {
		if slices.ContainsFunc(tags, func(tag string) bool { return strings.Contains(line, "-"+tag) }) {
			script.WriteString("delete " + line)
		}
	}
	if script.Len() == 0 {
		return nil
	}
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, out)
	}
	return nil
}

func removeNamespaces(ctx context.Context, tag string) error {
	paths, err := filepath.Glob("/run/netns/hive-" + tag + "-*")
	for _, path := range paths {
		if out, failed := exec.CommandContext(ctx, "ip", "netns", "del", filepath.Base(path)).CombinedOutput(); failed != nil {
			err = errors.Join(err, fmt.Errorf("ip netns del: %w: %s", failed, out))
		}
	}
	return err
}

// Destroy kills a node and removes its directory. ClearHost still finds its tables.
func (c *Cluster) Destroy(n *Node) error {
	tag, err := n.hostTag()
	if err != nil {
		return err
	}
	c.destroyed = append(c.destroyed, tag)
	return errors.Join(n.Kill(), os.RemoveAll(n.Dir))
}

// hostTag returns the end of the names of all that the node makes on its host, as node computes it.
func (n *Node) hostTag() (string, error) {
	raw, err := os.ReadFile(filepath.Join(n.Dir, "node.json"))
	if err != nil {
		return "", err
	}
	var id struct {
		Cluster string `json:"cluster_id"`
		Node    string `json:"node_id"`
	}
	if err := json.Unmarshal(raw, &id); err != nil {
		return "", fmt.Errorf("node.json of %s: %w", n.Name, err)
	}
	sum := sha256.Sum256([]byte(id.Cluster + "/" + id.Node))
	return fmt.Sprintf("%x", sum[:4]), nil
}
