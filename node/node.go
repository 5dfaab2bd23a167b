// Package node is a complete Hive node: its directory, the founding and joining of a cluster, and the daemon. It
// wires the other packages together, and run.go shows the order. No other package knows them all. Decisions belong
// into the other packages.
package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"hive/fsm"
)

const Version = "0.3.0"

// Ports of a node, on its bind address.
const (
	ClusterPort = "8443"
	GossipPort  = "7946"
	APIPort     = "9999"
	ConsolePort = "9443"
)

// Files of a node's directory.
const (
	fileNode        = "node.json"
	fileBundle      = "cluster.json"
	fileGenesis     = "genesis.json"
	fileCA          = "ca.pem"
	fileCert        = "node.pem"
	fileKey         = "node.key"
	fileNextKey     = "node.key.next" // while the certificate is renewed
	fileSeal        = "seal.key"
	fileGossip      = "gossip.key"
	fileCredentials = "credentials"
	fileHosts       = "hosts.hive"
	fileZone        = "zone.hive"
	fileLock        = "lock"
)

// ErrUsed means that the directory already holds another node.
var ErrUsed = errors.New("the directory is in use")

// Config is the content of node.json, the identity of this node. It is written last: a directory that has it is
// complete. Configure changes an operator's choices in it, and `hive disk` its Disks.
type Config struct {
	Name        string        `json:"name"`
	Node        fsm.NodeID    `json:"node_id"`
	ClusterID   fsm.ClusterID `json:"cluster_id"`
	Region      string        `json:"region"`
	Zone        string        `json:"az"`
	Bind        string        `json:"bind,omitempty"`      // IP of every listener; "" means all
	AlsoBind    string        `json:"also_bind,omitempty"` // another IP for the AWS API, if its port is free
	Advertise   string        `json:"advertise"`           // host or IP under which others reach the node
	Caps        []string      `json:"caps"`
	IndexGroups int           `json:"index_groups"`
	SigningKey  []byte        `json:"signing_key"` // ed25519 key that verifies the settings bundle
	// OtherSigningKey is believed too, while the key for settings is rotated.
	OtherSigningKey []byte   `json:"other_signing_key,omitempty"`
	Seeds           []string `json:"seeds,omitempty"`
	Disks           []Disk   `json:"disks,omitempty"` // for shards; none means the directory itself
	Log             Logging  `json:"log,omitzero"`
	Era             int64    `json:"era,omitempty"`        // see fsm.Recover
	Superseded      string   `json:"superseded,omitempty"` // why the node must not start again: the cluster went on without it

	Peers  []string    `json:"peers,omitempty"`  // hosts at which the node also looks for missing members
	SeenAt HostAddress `json:"seen_at,omitzero"` // where the host last had Advertise
	Limits
}

// Dir is a node's directory.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// LoadConfig reads node.json. It returns os.ErrNotExist while the directory is not complete.
func (d Dir) LoadConfig() (Config, error) {
	var c Config
	raw, err := os.ReadFile(d.path(fileNode))
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(raw, &c); err != nil {
		return c, fmt.Errorf("%s is damaged: %w", d.path(fileNode), err)
	}
	return c, nil
}

func (d Dir) writeJSON(name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return d.write(name, append(raw, '\n'), 0o600)
}

// write replaces a file atomically and durably. After a loss of power the file has the old content or, once write has
// returned, the new one.
func (d Dir) write(name string, data []byte, mode os.FileMode) (err error) {
	if have, err := os.ReadFile(d.path(name)); err == nil && bytes.Equal(have, data) {
		return nil
	}
	tmp, err := os.CreateTemp(string(d), name+".tmp")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(tmp.Name()))
		}
	}()
	_, err = tmp.Write(data)
	if err := errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp.Name(), d.path(name)); err != nil {
		return err
	}
	return d.sync()
}

// remove deletes a file, for good once it returns.
func (d Dir) remove(name string) error {
	if err := os.Remove(d.path(name)); err != nil {
		return err
	}
	return d.sync()
}

func (d Dir) sync() error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d Dir) exists(name string) bool {
	_, err := os.Stat(d.path(name))
	return err == nil
}

// make creates the directory. Only its owner can read it.
func (d Dir) make() error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("node directory: %w", err)
	}
	return nil
}

// advertised returns the host at which others reach this node: the given one, else the bind address, else the host's
// first address that is not loopback.
func advertised(bind, advertise string) (string, error) {
	if advertise != "" {
		return advertise, nil
	}
	if ip := net.ParseIP(bind); bind != "" && (ip == nil || !ip.IsUnspecified()) {
		return bind, nil
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(addrs, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast()
	})
	if i < 0 {
		return "", errors.New("this machine has no address that others could reach: give one with --advertise")
	}
	return addrs[i].(*net.IPNet).IP.String(), nil
}

func checkBind(bind string) error {
	if bind != "" && net.ParseIP(bind) == nil {
		return fmt.Errorf("bind address %q is not an IP address", bind)
	}
	return nil
}
