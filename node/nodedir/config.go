package nodedir

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"syscall"

	"hive/fsm"
	"hive/node/cluster"
)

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
	// OtherSigningKey is also trusted while the settings key is rotated.
	OtherSigningKey []byte   `json:"other_signing_key,omitempty"`
	Seeds           []string `json:"seeds,omitempty"`
	Disks           []Disk   `json:"disks,omitempty"` // for shards; none means the directory itself
	Log             Logging  `json:"log,omitzero"`
	Era             int64    `json:"era,omitempty"`        // see fsm.Recover
	Superseded      string   `json:"superseded,omitempty"` // why the node was evicted

	Peers  []string    `json:"peers,omitempty"`  // hosts at which the node also looks for missing members
	SeenAt HostAddress `json:"seen_at,omitzero"` // where the host last had Advertise
	Limits
}

// LoadConfig reads node.json. It returns os.ErrNotExist while the directory is not complete.
func (d Dir) LoadConfig() (Config, error) {
	var c Config
	raw, err := os.ReadFile(d.Path(FileNode))
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(raw, &c); err != nil {
		return c, fmt.Errorf("%s is damaged: %w", d.Path(FileNode), err)
	}
	return c, nil
}

// RewriteConfig changes node.json, which this run's options may have overridden in memory.
func (d Dir) RewriteConfig(edit func(*Config)) error {
	cfg, err := d.LoadConfig()
	if err != nil {
		return err
	}
	edit(&cfg)
	return d.WriteJSON(FileNode, cfg)
}

// Logging is the daemon's default log configuration. Empty fields mean info and text.
type Logging struct {
	Level  string `json:"level,omitempty"`
	Format string `json:"format,omitempty"`
}

func (l Logging) Validate() error {
	var level slog.Level
	if l.Level != "" && level.UnmarshalText([]byte(l.Level)) != nil {
		return fmt.Errorf("%w: invalid log level %q: expected debug, info, warn or error", cluster.ErrBadInput, l.Level)
	}
	if !slices.Contains([]string{"", "text", "json"}, l.Format) {
		return fmt.Errorf("%w: invalid log format %q: expected text or json", cluster.ErrBadInput, l.Format)
	}
	return nil
}

// Configure changes an operator's choices in node.json. A running daemon keeps its own until it starts again. Nothing
// is written if the node could not start with the new ones.
func (d Dir) Configure(edit func(*Config) error) (cfg Config, err error) {
	err = d.WithConfigLock(func() error { cfg, err = d.configure(edit); return err })
	return cfg, err
}

// WithConfigLock runs fn while no other process changes node.json. The daemon changes the disks in it, and commands the
// choices.
func (d Dir) WithConfigLock(fn func() error) error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer f.Close() // unlocks it
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", d, err)
	}
	return fn()
}

func (d Dir) configure(edit func(*Config) error) (Config, error) {
	cfg, err := d.LoadConfig()
	if err != nil {
		return cfg, err
	}
	had := cfg.Caps
	if err := edit(&cfg); err != nil {
		return cfg, err
	}
	if !slices.Equal(had, cfg.Caps) {
		if cfg.Caps, err = cluster.CheckCaps(cfg.Caps); err != nil {
			return cfg, err
		}
	}
	if err := errors.Join(CheckBind(cfg.Bind), CheckPeers(cfg.Peers), cfg.Limits.Validate(),
		cfg.Log.Validate()); err != nil {
		return cfg, err
	}
	if err := CheckLocalAddress(cfg.Bind); err != nil {
		return cfg, err
	}
	if cfg.Advertise, err = AdvertiseAddress(cfg.Bind, cfg.Advertise); err != nil {
		return cfg, err
	}
	return cfg, d.WriteJSON(FileNode, cfg)
}

func (d Dir) Endpoint(c Config) string {
	scheme := "http://"
	if b, err := d.Bundle(c); err == nil && b.Tuning.HTTPSOnly { // the daemon reports unreadable settings
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(c.Advertise, cluster.APIPort)
}

// ServiceDir is the directory of the node that the systemd service runs.
const ServiceDir = "/var/lib/hive"

// JoinCommand returns the command with which another node joins through the one in dir. If that is a service, the new
// node becomes one too.
func (c Config) JoinCommand(dir Dir, token string) string {
	if dir != ServiceDir {
		dir = "~/hive/"
	}
	return fmt.Sprintf("hive admin join --region %s --az %s --node NAME --host %s --token %s --data-dir %s",
		c.Region, c.Zone, net.JoinHostPort(c.Advertise, cluster.Port), token, dir)
}

// HostTag returns a tag for the names of the namespaces and devices that this node creates. It keeps the nodes on one
// host apart.
func (c Config) HostTag() string {
	sum := sha256.Sum256([]byte(string(c.ClusterID) + "/" + string(c.Node)))
	return hex.EncodeToString(sum[:4])
}

// longestRunDir leaves room for the names of sockets: a socket's path has at most 107 bytes (unix(7)).
const longestRunDir = 70

// RunDir returns the directory of the node's unix sockets. It is below /run if the path in the node's directory is
// too long. A node without root keeps its own: it runs no instances, so QEMU connects to no sockets.
func (c Config) RunDir(dir Dir) string {
	if own := dir.Path("run"); len(own) <= longestRunDir || os.Geteuid() != 0 {
		return own
	}
	return "/run/hive-" + c.HostTag()
}

// ProxyDir returns the directory with the control sockets of load balancers' proxies.
func (d Dir) ProxyDir() string { return d.Path("run/proxy") }

// LeaseDir returns the directory through which the daemon and the lease keeper share the leases.
func (c Config) LeaseDir() string { return "/run/hive-lease-" + c.HostTag() }

// UpdateConfig is RewriteConfig under the lock of node.json.
func (d Dir) UpdateConfig(edit func(*Config)) error {
	return d.WithConfigLock(func() error { return d.RewriteConfig(edit) })
}
