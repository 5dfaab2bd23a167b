// Package bootstrap prepares a node's directory: for a new cluster, by joining one, or from a backup. It starts no
// daemon.
package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/service/iam"
)

// InitOptions has an operator's choices for a new cluster and its first node.
type InitOptions struct {
	EndpointOptions
	Dir, Name, Region, Zone         string
	Nodes                           int    // target size
	Bind, Advertise                 string // "" means all addresses, and the detected one
	AlsoBind                        string // see Config.AlsoBind
	Caps                            []string
	IndexGroups, Partitions         int    // 0 means 1 and 1,024
	AccountID, AccessKey, SecretKey string // "" means random
	ZoneCount                       int    // the setting zones.count
	Limits                          nodedir.Limits
	Disks                           []string // directories of the disks for shards; none means Dir
	Clock                           func() time.Time
	Rand                            io.Reader
}

// Initialised is the result of Init.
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

	ClusterName   string `json:"cluster_name,omitempty"`
	NameServer    string `json:"name_server,omitempty"` // the host to which ClusterName is delegated
	CAFingerprint string `json:"ca_fingerprint"`
	LoginCommand  string `json:"login_command"`
}

// genesis has the commands that the first node proposes when it first runs. The file is removed once the cluster has
// formed. Until then init can be repeated.
type genesis struct {
	EndpointOptions
	Nodes    int      `json:"nodes"`
	Token    string   `json:"token"`
	Access   string   `json:"access_key_id"`
	Commands [][]byte `json:"commands"` // log entries of the control group
}

// MaxNodes limits the initial size of a cluster.
const MaxNodes = 500

// tokenLifetime is the lifetime of the first join token.
const tokenLifetime = 24 * time.Hour

// ErrFormed is the nodedir.ErrUsed of a directory whose node belongs to a formed cluster.
var ErrFormed = fmt.Errorf("%w", nodedir.ErrUsed)

// InitialToken returns the join token of Init, or "" on other nodes and once the cluster has formed.
func InitialToken(dir string) (string, error) {
	var g genesis
	err := nodedir.Dir(dir).ReadJSON(nodedir.FileGenesis, &g)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return g.Token, err
}

// Init prepares a directory for the first node of a new cluster. It starts nothing. Until the cluster has formed,
// Init can be repeated with the same result. After that it returns ErrFormed.
func Init(o InitOptions) (Initialised, error) {
	if err := o.normalise(); err != nil {
		return Initialised{}, err
	}
	dir := nodedir.Dir(o.Dir)
	have, err := dir.LoadConfig()
	switch {
	case err == nil:
		return o.resume(dir, have)
	case !errors.Is(err, os.ErrNotExist):
		return Initialised{}, err
	case dir.Exists("raft"):
		return Initialised{}, fmt.Errorf("%w: %s contains Raft logs but no %s, so it is damaged: choose another --hive-dir",
			nodedir.ErrUsed, o.Dir, nodedir.FileNode)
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
	if o.Nodes < 1 || o.Nodes > MaxNodes {
		return fmt.Errorf("%w: --nodes %d: specify a value from 1 to %d", cluster.ErrBadInput, o.Nodes, MaxNodes)
	}
	if o.IndexGroups < 1 || o.IndexGroups > 64 {
		return fmt.Errorf("%w: --index-groups %d: specify a value from 1 to 64", cluster.ErrBadInput, o.IndexGroups)
	}
	if o.Partitions < 16 || o.Partitions > 32768 || o.Partitions&(o.Partitions-1) != 0 {
		return fmt.Errorf("%w: --partitions %d: specify a power of two from 16 to 32768", cluster.ErrBadInput, o.Partitions)
	}
	if err := errors.Join(cluster.CheckPlace(o.Region, o.Zone), nodedir.CheckBind(o.Bind), o.Limits.Validate(),
		nodedir.CheckDisks(o.Dir, o.Disks)); err != nil {
		return err
	}
	var err error
	if o.Caps, err = cluster.CheckCaps(o.Caps); err != nil {
		return err
	}
	o.Advertise, err = nodedir.AdvertiseAddress(o.Bind, o.Advertise)
	return err
}

// resume returns the result of an earlier Init in the same directory.
func (o InitOptions) resume(dir nodedir.Dir, have nodedir.Config) (Initialised, error) {
	var g genesis
	if err := dir.ReadJSON(nodedir.FileGenesis, &g); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return Initialised{}, fmt.Errorf("%w: %s is node %s of cluster %s, which has formed: "+
				"start it with `hive start --hive-dir %s`, or choose another directory",
				ErrFormed, o.Dir, have.Name, have.ClusterID, o.Dir)
		}
		return Initialised{}, err
	}
	if have.Name != o.Name || have.Region != o.Region || have.Zone != o.Zone || g.Nodes != o.Nodes ||
		g.EndpointOptions != o.EndpointOptions {
		return Initialised{}, fmt.Errorf("%w: initialization of node %s in %s for %d nodes is incomplete: "+
			"repeat it with the same flags, or choose another directory",
			nodedir.ErrUsed, have.Name, have.Zone, g.Nodes)
	}
	out, err := o.answer(dir, have, g)
	out.Resumed = true
	return out, err
}

// found creates the keys and the first records of a new cluster, and the directory of its first node.
func (o InitOptions) found(dir nodedir.Dir) (Initialised, error) {
	self, err := cluster.NodeID(o.Name)
	if err != nil {
		return Initialised{}, err
	}
	tuning, pools, err := o.plan()
	if err != nil {
		return Initialised{}, err
	}
	if err := dir.Create(); err != nil {
		return Initialised{}, err
	}
	id, err := cluster.NewClusterID(o.Rand)
	if err != nil {
		return Initialised{}, err
	}
	cfg := nodedir.Config{
		Name: o.Name, Node: self, ClusterID: id, Region: o.Region, Zone: o.Zone, Bind: o.Bind, AlsoBind: o.AlsoBind,
		Advertise: o.Advertise, Caps: o.Caps, IndexGroups: o.IndexGroups, Limits: o.Limits.ForNewNode(),
	}
	if cfg.Disks, err = nodedir.PrepareDisks(o.Dir, self, o.Disks, o.Rand); err != nil {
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
	tuning.ZoneCount = o.ZoneCount
	founded, err := cluster.Found(id, cluster.Founding{
		Region: o.Region, Target: o.Nodes, IndexGroups: o.IndexGroups, Partitions: o.Partitions, Tuning: tuning,
		Self: fsm.Member{
			ID: self, Addr: net.JoinHostPort(o.Advertise, cluster.Port),
			Gossip: net.JoinHostPort(o.Advertise, cluster.GossipPort), Zone: o.Zone, Caps: o.Caps,
			Version: cluster.Version, Joined: o.Clock().Unix(), KeyHash: keyHash,
		},
		TokenLife: tokenLifetime, Now: o.Clock(), Random: o.Rand,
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
	g.EndpointOptions = o.EndpointOptions
	for _, cmd := range slices.Concat([]fsm.Command{&founded.Command}, root.Commands, pools) {
		entry, err := fsm.EncodeCommand(cmd)
		if err != nil {
			return Initialised{}, err
		}
		g.Commands = append(g.Commands, entry)
	}
	err = o.store(dir, cfg, g, root, nodedir.KeyMaterial{
		SealKey: sealKey, GossipKey: founded.GossipKey, NodeKey: nodeKey, Cert: cert,
		CA: founded.Authority.PEM(), Bundle: founded.Command.Cluster.Settings.Bundle,
	})
	if err != nil {
		return Initialised{}, err
	}
	return o.answer(dir, cfg, g)
}

// store writes the first node's directory. node.json comes last, because it marks the directory as complete.
func (o InitOptions) store(
	dir nodedir.Dir, cfg nodedir.Config, g genesis, root iam.Bootstrapped, e nodedir.KeyMaterial,
) error {
	if err := dir.WriteKeyMaterial(e); err != nil {
		return err
	}
	credentials := fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		root.AccessKeyID, root.SecretAccessKey)
	err := errors.Join(
		dir.Write(nodedir.FileCredentials, []byte(credentials), 0o600),
		dir.WriteHints(cfg.Region, []nodedir.Hint{{Name: o.Name, Host: o.Advertise}}, []fsm.AccountID{root.AccountID}),
		dir.WriteJSON(nodedir.FileGenesis, g),
	)
	if err != nil {
		return err
	}
	return dir.WriteJSON(nodedir.FileNode, cfg)
}

func (o InitOptions) answer(dir nodedir.Dir, cfg nodedir.Config, g genesis) (Initialised, error) {
	out := Initialised{
		ClusterID: cfg.ClusterID, Node: cfg.Node, Dir: o.Dir, Token: g.Token, AccessKey: g.Access, Nodes: g.Nodes,
		JoinCommand: cfg.JoinCommand(dir, g.Token), Credentials: dir.Path(nodedir.FileCredentials),
		Endpoint: dir.Endpoint(cfg), CAFile: dir.Path(nodedir.FileCA), HostsFile: dir.Path(nodedir.FileHosts),
		ZoneFile: dir.Path(nodedir.FileZone),
	}
	return out.withEndpoint(o.EndpointOptions, cfg.Advertise)
}

// ProposeGenesis proposes the commands that init has prepared. It skips those that an interrupted founding has already
// proposed.
func ProposeGenesis(ctx context.Context, dir nodedir.Dir, propose func(context.Context, fsm.Command) error) error {
	var g genesis
	err := dir.ReadJSON(nodedir.FileGenesis, &g)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, entry := range g.Commands {
		cmd, err := fsm.DecodeCommand(fsm.Control, entry)
		if err != nil {
			return fmt.Errorf("%s is damaged: %w", dir.Path(nodedir.FileGenesis), err)
		}
		err = propose(ctx, cmd)
		_, insertion := cmd.(*fsm.Decision)
		repeated := errors.Is(err, fsm.ErrExists) || insertion && errors.Is(err, fsm.ErrConflict)
		if err != nil && !repeated {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("bootstrap the cluster: %w", err)
		}
	}
	return nil
}
