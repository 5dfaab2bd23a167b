package node

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/cluster"
	"hive/service/iam"
)

// InitOptions has an operator's choices for a new cluster and its first node.
type InitOptions struct {
	Dir, Name, Region, Zone         string
	Nodes                           int    // target size
	Bind, Advertise                 string // "" means all addresses, and the detected one
	AlsoBind                        string // see Config.AlsoBind
	Caps                            []string
	IndexGroups, Partitions         int    // 0 means 1 and 1,024
	AccountID, AccessKey, SecretKey string // "" means random
	Limits                          Limits
	Disks                           []string // directories of the disks for shards; none means Dir
	Clock                           func() time.Time
	Rand                            io.Reader
}

// Initialised tells an operator how to continue.
type Initialised struct {
	ClusterID   fsm.ClusterID `json:"cluster_id"`
	Node        fsm.NodeID    `json:"node_id"`
	Dir         string        `json:"dir"`
	Token       string        `json:"token"`
	JoinCommand string        `json:"join_command"`
	Credentials string        `json:"credentials_file"`
	AccessKey   string        `json:"access_key_id"`
	Endpoint    string        `json:"endpoint"`
	CAFile      string        `json:"ca_file"`
	HostsFile   string        `json:"hosts_file"`
	ZoneFile    string        `json:"zone_file"`
	Nodes       int           `json:"nodes"`
	Resumed     bool          `json:"resumed"`
}

// genesis has the commands that the first node proposes when it first runs. The file is removed once the cluster has
// formed. Until then init can be repeated.
type genesis struct {
	Nodes    int      `json:"nodes"`
	Token    string   `json:"token"`
	Access   string   `json:"access_key_id"`
	Commands [][]byte `json:"commands"` // log entries of the control group
}

// tokenLife is the lifetime of the first join token.
const tokenLife = 24 * time.Hour

// Init prepares a directory for the first node of a new cluster. It starts nothing. Until the cluster has formed,
// Init can be repeated with the same result. After that it returns ErrUsed.
func Init(o InitOptions) (Initialised, error) {
	if err := o.normalise(); err != nil {
		return Initialised{}, err
	}
	dir := Dir(o.Dir)
	have, err := dir.LoadConfig()
	switch {
	case err == nil:
		return o.resume(dir, have)
	case !errors.Is(err, os.ErrNotExist):
		return Initialised{}, err
	case dir.exists("raft"):
		return Initialised{}, fmt.Errorf("%w: %s holds Raft logs but no %s: it is a damaged node; choose another --hive-dir", ErrUsed, o.Dir, fileNode)
	}
	if err := dir.make(); err != nil {
		return Initialised{}, err
	}
	return o.found(dir)
}

func (o *InitOptions) normalise() error {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Rand == nil {
		o.Rand = rand.Reader
	}
	if o.IndexGroups == 0 {
		o.IndexGroups = 1
	}
	if o.Partitions == 0 {
		o.Partitions = 1024
	}
	if o.Nodes < 1 || o.Nodes > 500 {
		return fmt.Errorf("%w: --nodes %d: give 1 to 500", cluster.ErrBadInput, o.Nodes)
	}
	if o.IndexGroups < 1 || o.IndexGroups > 64 {
		return fmt.Errorf("%w: --index-groups %d: give 1 to 64", cluster.ErrBadInput, o.IndexGroups)
	}
	if o.Partitions < 16 || o.Partitions > 32768 || o.Partitions&(o.Partitions-1) != 0 {
		return fmt.Errorf("%w: --partitions %d: give a power of two from 16 to 32768", cluster.ErrBadInput, o.Partitions)
	}
	if err := errors.Join(cluster.CheckPlace(o.Region, o.Zone), checkBind(o.Bind), o.Limits.check(), checkDisks(o.Dir, o.Disks)); err != nil {
		return err
	}
	var err error
	if o.Caps, err = cluster.CheckCaps(o.Caps); err != nil {
		return err
	}
	o.Advertise, err = advertised(o.Bind, o.Advertise)
	return err
}

// resume returns the result of an earlier Init in the same directory.
func (o InitOptions) resume(dir Dir, have Config) (Initialised, error) {
	var g genesis
	if err := dir.readJSON(fileGenesis, &g); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return Initialised{}, fmt.Errorf("%w: %s is node %s of cluster %s, which has formed: start it with `hive run --hive-dir %s`, or choose another directory",
				ErrUsed, o.Dir, have.Name, have.ClusterID, o.Dir)
		}
		return Initialised{}, err
	}
	if have.Name != o.Name || have.Region != o.Region || have.Zone != o.Zone || g.Nodes != o.Nodes {
		return Initialised{}, fmt.Errorf("%w: an init of node %s in %s for %d nodes was begun here: repeat it with the same flags, or choose another directory",
			ErrUsed, have.Name, have.Zone, g.Nodes)
	}
	out := o.answer(dir, have, g)
	out.Resumed = true
	return out, nil
}

// found creates the keys and the first records of a new cluster, and the directory of its first node.
func (o InitOptions) found(dir Dir) (Initialised, error) {
	self, err := cluster.NodeID(o.Name)
	if err != nil {
		return Initialised{}, err
	}
	id, err := cluster.NewClusterID(o.Rand)
	if err != nil {
		return Initialised{}, err
	}
	cfg := Config{
		Name: o.Name, Node: self, ClusterID: id, Region: o.Region, Zone: o.Zone,
		Bind: o.Bind, AlsoBind: o.AlsoBind, Advertise: o.Advertise, Caps: o.Caps, IndexGroups: o.IndexGroups, Limits: o.Limits.chosen(),
	}
	if cfg.Disks, err = prepareDisks(o.Dir, self, o.Disks, o.Rand); err != nil {
		return Initialised{}, err
	}
	sealKey := make([]byte, seal.KeySize)
	if _, err := io.ReadFull(o.Rand, sealKey); err != nil {
		return Initialised{}, err
	}
	box, err := seal.New(sealKey, o.Rand)
	if err != nil {
		return Initialised{}, err
	}
	nodeKey, err := cluster.NewNodeKey()
	if err != nil {
		return Initialised{}, err
	}
	spki, keyHash, err := cluster.PublicKey(nodeKey)
	if err != nil {
		return Initialised{}, err
	}
	founded, err := cluster.Found(id, cluster.Founding{
		Region: o.Region, Target: o.Nodes, IndexGroups: o.IndexGroups, Partitions: o.Partitions,
		Self: fsm.Member{
			ID: self, Addr: net.JoinHostPort(o.Advertise, ClusterPort), Gossip: net.JoinHostPort(o.Advertise, GossipPort),
			Zone: o.Zone, Caps: o.Caps, Version: Version, Joined: o.Clock().Unix(), KeyHash: keyHash,
		},
		TokenLife: tokenLife, Now: o.Clock(), Random: o.Rand,
	}, box)
	if err != nil {
		return Initialised{}, err
	}
	cfg.SigningKey = founded.Command.Cluster.SigningKey
	cert, err := issueFirst(founded.Authority, cfg, spki, o.Clock())
	if err != nil {
		return Initialised{}, err
	}
	root, err := iam.Bootstrap(iam.BootstrapOptions{
		AccountID: fsm.AccountID(o.AccountID), AccessKeyID: o.AccessKey, SecretAccessKey: o.SecretKey,
		Name: string(id), Sealer: box, Now: o.Clock(), Rand: o.Rand,
	})
	if err != nil {
		return Initialised{}, err
	}
	g := genesis{Nodes: o.Nodes, Token: founded.Token.String(), Access: root.AccessKeyID}
	for _, cmd := range append([]fsm.Command{&founded.Command}, root.Commands...) {
		entry, err := fsm.EncodeCommand(cmd)
		if err != nil {
			return Initialised{}, err
		}
		g.Commands = append(g.Commands, entry)
	}
	err = o.store(dir, cfg, g, root, equipment{
		sealKey: sealKey, gossipKey: founded.GossipKey, nodeKey: nodeKey, cert: cert,
		ca: founded.Authority.PEM(), bundle: founded.Command.Cluster.Settings.Bundle,
	})
	return o.answer(dir, cfg, g), err
}

// store writes the first node's directory. node.json comes last, because it marks the directory as complete.
func (o InitOptions) store(dir Dir, cfg Config, g genesis, root iam.Bootstrapped, e equipment) error {
	if err := dir.equip(e); err != nil {
		return err
	}
	credentials := fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", root.AccessKeyID, root.SecretAccessKey)
	err := errors.Join(
		dir.write(fileCredentials, []byte(credentials), 0o600),
		dir.writeHints(cfg.Region, []hint{{o.Name, o.Advertise}}, []fsm.AccountID{root.AccountID}),
		dir.writeJSON(fileGenesis, g),
	)
	if err != nil {
		return err
	}
	return dir.writeJSON(fileNode, cfg)
}

func (o InitOptions) answer(dir Dir, cfg Config, g genesis) Initialised {
	return Initialised{
		ClusterID: cfg.ClusterID, Node: cfg.Node, Dir: o.Dir, Token: g.Token, AccessKey: g.Access, Nodes: g.Nodes,
		JoinCommand: joinCommand(cfg, g.Token), Credentials: dir.path(fileCredentials),
		Endpoint: cfg.endpoint(), CAFile: dir.path(fileCA), HostsFile: dir.path(fileHosts), ZoneFile: dir.path(fileZone),
	}
}

func joinCommand(cfg Config, token string) string {
	return fmt.Sprintf("hive admin join --region %s --az %s --node NAME --host %s --token %s --data-dir ~/hive/",
		cfg.Region, cfg.Zone, net.JoinHostPort(cfg.Advertise, ClusterPort), token)
}

func (c Config) endpoint() string { return "http://" + net.JoinHostPort(c.Advertise, APIPort) }

// equipment has the secrets and certificates of a node.
type equipment struct {
	sealKey, gossipKey, nodeKey, cert, ca, bundle []byte
}

// equip writes them durably. Only the owner can read the secrets.
func (d Dir) equip(e equipment) error {
	return errors.Join(
		d.writeKeys(fileSeal, slices.Collect(slices.Chunk(e.sealKey, seal.KeySize))),
		d.writeKeys(fileGossip, [][]byte{e.gossipKey}),
		d.write(fileKey, e.nodeKey, 0o600),
		d.write(fileCert, e.cert, 0o644),
		d.write(fileCA, e.ca, 0o644),
		d.write(fileBundle, e.bundle, 0o644),
	)
}

// readKeys returns the keys of a file, which has one a line. The first one is in use. There are others while keys are rotated.
func (d Dir) readKeys(name string) (keys [][]byte, err error) {
	raw, err := os.ReadFile(d.path(name))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(strings.TrimSpace(string(raw)) + "\n") {
		key, err := hex.DecodeString(strings.TrimSpace(line))
		if err != nil || len(key) != seal.KeySize {
			return nil, fmt.Errorf("%s is damaged: it is not %d bytes in hex", d.path(name), seal.KeySize)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// hint is a line of the DNS hint files.
type hint struct{ name, host string }

// writeHints writes lines for /etc/hosts and records for a DNS zone. Clients of S3 Control use a host name that
// begins with the account's id, so /etc/hosts needs a line for each account.
func (d Dir) writeHints(region string, hints []hint, accounts []fsm.AccountID) error {
	var hosts, zone strings.Builder
	fmt.Fprintf(&hosts, "# Hive, region %s: lines for /etc/hosts\n", region)
	fmt.Fprintf(&zone, "; Hive, region %s: records for the zone of your choice\n", region)
	for _, h := range hints {
		target := "CNAME\t" + h.host + "."
		if ip := net.ParseIP(h.host); ip != nil {
			target = "A\t" + h.host
			if ip.To4() == nil {
				target = "AAAA\t" + h.host
			}
			fmt.Fprintf(&hosts, "%s\t%s.local %s s3.%s\n", h.host, h.name, h.name, h.name)
			for _, a := range accounts {
				fmt.Fprintf(&hosts, "%s\t%s.s3.%s\n", h.host, a, h.name)
			}
		}
		for _, name := range []string{h.name, "s3." + h.name, "*.s3." + h.name, "*.s3-website." + h.name} {
			fmt.Fprintf(&zone, "%s\tIN %s\n", name, target)
		}
	}
	return errors.Join(d.write(fileHosts, []byte(hosts.String()), 0o644), d.write(fileZone, []byte(zone.String()), 0o644))
}
