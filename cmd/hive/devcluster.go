package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

const (
	devFile = "dev.json"
	// maxDevNodes is the number of addresses from 127.0.1.1 to 127.0.1.254.
	maxDevNodes = 254
)

// devCluster is a cluster of real processes on this host. It is stored as dev.json in the cluster's directory.
type devCluster struct {
	Nodes  int    `json:"nodes"`
	Region string `json:"region"`
	Zones  int    `json:"zones"`
	Pool   string `json:"pool,omitempty"` // the public addresses that it got

	dir   string
	fresh bool // created by this run
}

// devNode is one node of the cluster. Each has its own loopback address and uses the standard ports.
type devNode struct{ name, dir, ip string }

func devDirFlag(dest *string) cli.Flag {
	return &cli.StringFlag{
		Name: "dir", EnvVars: []string{"HIVE_DEV_DIR"}, Value: "~/.hive-dev",
		Usage: "development cluster `DIR`", Destination: dest,
	}
}

// errNoDev means that a directory has no development cluster.
var errNoDev = errors.New("no development cluster found")

func loadDev(dir string) (*devCluster, error) {
	dir, err := resolveDir(dir)
	if err != nil {
		return nil, err
	}
	cl := &devCluster{dir: dir}
	raw, err := os.ReadFile(filepath.Join(dir, devFile))
	if errors.Is(err, os.ErrNotExist) {
		return cl, fmt.Errorf("%w in %s: start one with `hive dev start`, or specify its directory with --dir", errNoDev, dir)
	}
	if err != nil {
		return nil, err
	}
	cl.Zones = maxDevZones
	if err := json.Unmarshal(raw, cl); err != nil || cl.Zones < 1 || cl.Zones > maxDevZones || cl.Nodes < 1 || cl.Nodes > maxDevNodes {
		return nil, fmt.Errorf("%s is corrupt: remove %s and start again with `hive dev start`",
			filepath.Join(dir, devFile), dir)
	}
	return cl, nil
}

// save creates the directory and dev.json, before anything else in it. So stop --delete can recognise the directory.
func (cl *devCluster) save() error {
	if err := os.MkdirAll(cl.dir, 0o700); err != nil {
		return err
	}
	if entries, err := os.ReadDir(cl.dir); err != nil || len(entries) > 0 {
		return errors.Join(err, fmt.Errorf("%s is not empty: choose an empty directory with --dir", cl.dir))
	}
	cl.fresh = true
	return cl.write()
}

func (cl *devCluster) write() error {
	raw, err := json.Marshal(cl)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(cl.dir, devFile), append(raw, '\n'), 0o600)
}

// forget removes the directory if this run created it. Nothing was started in it.
func (cl *devCluster) forget() error {
	if !cl.fresh {
		return nil
	}
	return os.RemoveAll(cl.dir)
}

func (cl *devCluster) node(i int) devNode {
	name := "node" + strconv.Itoa(i)
	return devNode{name: name, dir: filepath.Join(cl.dir, name), ip: "127.0.1." + strconv.Itoa(i)}
}

func (cl *devCluster) all() []devNode {
	nodes := make([]devNode, cl.Nodes)
	for i := range nodes {
		nodes[i] = cl.node(i + 1)
	}
	return nodes
}

// members returns the nodes that were not removed from the cluster.
func (cl *devCluster) members() []devNode {
	return slices.DeleteFunc(cl.all(), func(n devNode) bool {
		cfg, err := nodedir.Dir(n.dir).LoadConfig()
		return err == nil && cfg.Superseded != ""
	})
}

// named returns the node for node2, n-node2 or 2.
func (cl *devCluster) named(arg string) (devNode, error) {
	digits := strings.TrimPrefix(strings.TrimPrefix(arg, "n-"), "node")
	i, err := strconv.Atoi(digits)
	if err != nil || i < 1 || i > cl.Nodes {
		return devNode{}, usagef("node %q not found in %s: expected node1 to node%d", arg, cl.dir, cl.Nodes)
	}
	return cl.node(i), nil
}

// maxDevZones is the usual number of zones in an AWS region.
const maxDevZones = 3

// zone distributes the nodes over the zones.
func (cl *devCluster) zone(n devNode) string {
	return cl.Region + string(rune('a'+(n.number()-1)%cl.Zones))
}

// limits divides the host's memory among the nodes. Each node may use all processors, which guests share: on a small
// host an equal part would be two, and a single instance would fill a zone. The nodes share one network namespace, so
// each has its own port for tunnels.
func (cl *devCluster) limits(host nodedir.Limits, n devNode) nodedir.Limits {
	return nodedir.Limits{VCPUs: host.VCPUs, MemoryMiB: host.MemoryMiB / int64(cl.Nodes), VXLANPort: host.VXLANPort + n.number()}
}

func (n devNode) number() int {
	i, _ := strconv.Atoi(strings.TrimPrefix(n.name, "node"))
	return i
}

// made tells whether the node's directory is complete.
func (n devNode) made() bool {
	_, err := nodedir.Dir(n.dir).LoadConfig()
	return err == nil
}

// env returns the environment for an AWS client of the node, with the root key that node1 keeps.
func (cl *devCluster) env(n devNode) (awsEnv, error) {
	e, err := nodeEndpoint(n.dir)
	if err != nil {
		return e, err
	}
	e.accessKey, e.secretKey, err = readCredentials(filepath.Join(cl.node(1).dir, "credentials"))
	return e, err
}

const (
	// devAlso is a second address of node1 for AWS clients. Names below localhost resolve to it (RFC 6761, section
	// 6.3).
	devAlso = "127.0.0.1"
	// devHost is a host name for S3. Clients put the names of buckets and accounts in front of it.
	devHost = "s3.localhost"
)

// namedEndpoint returns an endpoint whose host name has subdomains that also lead to the node. If there is none, it
// returns otherwise.
func (n devNode) namedEndpoint(ctx context.Context, otherwise string) (string, error) {
	d, err := daemonOf(n.dir)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var s admin.Status
	if err := d.Do(ctx, "GET", "/v1/status", nil, &s); err != nil || s.AlsoAt == "" {
		return otherwise, nil // the address works once the node answers again
	}
	if !resolvesTo(ctx, "000000000000."+devHost, devAlso) {
		return otherwise, nil
	}
	scheme, _, _ := strings.Cut(otherwise, "://")
	return scheme + "://" + net.JoinHostPort(devHost, cluster.APIPort), nil
}

// pick returns the named node, or else the first running one.
func (cl *devCluster) pick(name string) (devNode, error) {
	if name != "" {
		return cl.named(name)
	}
	for _, n := range cl.all() {
		if pid, err := daemonPID(n.dir); err == nil && pid != 0 {
			return n, nil
		}
	}
	return devNode{}, fmt.Errorf("the development cluster in %s is not running: start it with `hive dev start`", cl.dir)
}
