package bootstrap

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/gossip/discover"
	"hive/internal/vfs"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/shard"
)

// JoinOptions has an operator's choices for a node that joins.
type JoinOptions struct {
	Dir, Name, Region, Zone string
	Host                    string // host or host:port of any member; "" means discovery by multicast
	Token                   string
	Bind, Advertise         string
	Interface               string // for multicast, if the host has several
	Caps                    []string
	Limits                  nodedir.Limits
	Disks                   []string // as in InitOptions
	Clock                   func() time.Time
	Progress                func(step string)
}

// Joined is the result of Join.
type Joined struct {
	ClusterID fsm.ClusterID `json:"cluster_id"`
	Node      fsm.NodeID    `json:"node_id"`
	Dir       string        `json:"dir"`
	Region    string        `json:"region"`
	Endpoint  string        `json:"endpoint"`
	CAFile    string        `json:"ca_file"`
	Resumed   bool          `json:"resumed"`
}

// joinTimeout is how long a join is retried while the member does not answer or has no leader.
const joinTimeout = 60 * time.Second

// Join exchanges the token for a certificate, the settings bundle and the keys, and writes them to the directory. It
// starts nothing. An interrupted join is resumed by running it again.
func Join(ctx context.Context, o JoinOptions) (Joined, error) {
	token, err := o.normalise()
	if err != nil {
		return Joined{}, err
	}
	dir := nodedir.Dir(o.Dir)
	have, err := dir.LoadConfig()
	switch {
	case err == nil:
		member, err := o.reuse(ctx, have, token)
		if err != nil {
			return Joined{}, err
		}
		if member {
			out := o.answer(have)
			out.Resumed = true
			return out, nil
		}
	case !errors.Is(err, os.ErrNotExist):
		return Joined{}, err
	case dir.Exists("raft"):
		return Joined{}, fmt.Errorf("%w: %s contains Raft logs but no %s, so it is damaged: choose another --data-dir",
			nodedir.ErrUsed, o.Dir, nodedir.FileNode)
	}
	if err := dir.Create(); err != nil {
		return Joined{}, err
	}
	return o.exchange(ctx, dir, token)
}

func (o *JoinOptions) normalise() (cluster.JoinToken, error) {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	token, err := cluster.ParseJoinToken(o.Token)
	if err != nil {
		return token, err
	}
	if err := errors.Join(cluster.CheckPlace(o.Region, o.Zone), nodedir.CheckBind(o.Bind), o.Limits.Validate(),
		nodedir.CheckDisks(o.Dir, o.Disks)); err != nil {
		return token, err
	}
	if o.Caps, err = cluster.CheckCaps(o.Caps); err != nil {
		return token, err
	}
	o.Advertise, err = nodedir.AdvertiseAddress(o.Bind, o.Advertise)
	return token, err
}

func (o JoinOptions) answer(c nodedir.Config) Joined {
	return Joined{
		ClusterID: c.ClusterID, Node: c.Node, Dir: o.Dir, Region: c.Region,
		Endpoint: nodedir.Dir(o.Dir).Endpoint(c), CAFile: filepath.Join(o.Dir, nodedir.FileCA),
	}
}

// find returns the given address, or discovers members by multicast.
func (o JoinOptions) find(ctx context.Context, token cluster.JoinToken) (hosts []string, err error) {
	if o.Host != "" {
		if _, _, err := net.SplitHostPort(o.Host); err != nil {
			return nodedir.WithPort([]string{o.Host}, cluster.Port), nil
		}
		return []string{o.Host}, nil
	}
	o.Progress("looking for cluster " + string(token.Cluster) + " by multicast")
	found, tried, err := discover.Find(ctx, discover.Query{Interface: o.Interface})
	if err != nil {
		return nil, fmt.Errorf("multicast discovery failed on %s: specify the address of a member with --host HOST:%s, or another interface with --interface: %w",
			strings.Join(tried, ", "), cluster.Port, err)
	}
	for _, f := range found {
		if f.Cluster == token.Cluster {
			o.Progress("found " + string(f.Node) + " at " + f.Addr)
			hosts = append(hosts, f.Addr)
		}
	}
	if len(hosts) > 0 {
		return hosts, nil
	}
	return nil, fmt.Errorf("no member of cluster %s responded to multicast discovery on %s: "+
		"specify the address of one with --host HOST:%s, or another interface with --interface",
		token.Cluster, strings.Join(tried, ", "), cluster.Port)
}

func (o JoinOptions) exchange(ctx context.Context, dir nodedir.Dir, token cluster.JoinToken) (Joined, error) {
	self, err := cluster.NodeID(o.Name)
	if err != nil {
		return Joined{}, err
	}
	key, err := dir.NodeKey()
	if err != nil {
		return Joined{}, err
	}
	spki, keyHash, err := cluster.PublicKey(key)
	if err != nil {
		return Joined{}, err
	}
	req := cluster.JoinRequest{
		Announcement: cluster.Announcement{
			NodeID: self, Addr: net.JoinHostPort(o.Advertise, cluster.Port), Version: cluster.Version, Caps: o.Caps,
		},
		Region: o.Region, Zone: o.Zone, Gossip: net.JoinHostPort(o.Advertise, cluster.GossipPort),
		Names: nodedir.CertHosts(o.Name, o.Bind, o.Advertise), PublicKey: spki, Level: fsm.Level,
	}
	disks, err := o.disks(self)
	if err != nil {
		return Joined{}, err
	}
	var answer cluster.JoinAnswer
	var bundle cluster.Bundle
	err = o.withMember(ctx, token, func(ctx context.Context, host string) (err error) {
		o.Progress("asking " + host + " to join cluster " + string(token.Cluster))
		req.TS = o.Clock().Unix()
		answer, bundle, err = cluster.Ask(ctx, host, token, req)
		return err
	})
	if err != nil {
		return Joined{}, err
	}
	err = dir.WriteKeyMaterial(nodedir.KeyMaterial{
		SealKey: answer.SealKey, GossipKey: answer.GossipKey, NodeKey: key, Cert: answer.Cert,
		CA: answer.CA, Bundle: []byte(answer.Bundle),
	})
	if err == nil {
		err = dir.WriteRoster(nodedir.SavedRoster{Roster: cluster.Roster{
			Cluster: token.Cluster, Era: answer.Era, Epoch: bundle.Epoch, Members: map[fsm.NodeID][]byte{self: keyHash},
		}})
	}
	if err != nil {
		return Joined{}, err
	}
	cfg := nodedir.Config{
		Name: o.Name, Node: self, ClusterID: token.Cluster, Region: o.Region, Zone: o.Zone, Bind: o.Bind,
		Advertise: o.Advertise, Caps: o.Caps, IndexGroups: answer.IndexGroups, SigningKey: answer.SigningKey,
		Seeds: answer.Seeds, Era: answer.Era, Limits: o.Limits.ForNewNode(), Disks: disks,
	}
	o.Progress("joined: received the certificate, settings and keys")
	return o.answer(cfg), dir.WriteJSON(nodedir.FileNode, cfg)
}

// disks prepares the disks of a new node. A node that joins again keeps those that it had, unless others are named.
func (o JoinOptions) disks(self fsm.NodeID) (out []nodedir.Disk, err error) {
	former, err := nodedir.Dir(o.Dir).FormerDisks(o.Name)
	if err != nil || len(o.Disks) == 0 {
		return former, err
	}
	for _, dir := range o.Disks {
		id, err := shard.DiskID(vfs.OS{}, filepath.Join(dir, nodedir.ShardDir), self)
		if err == nil && id != "" && slices.ContainsFunc(former, func(d nodedir.Disk) bool { return d.ID == id }) {
			out = append(out, nodedir.Disk{Dir: dir, ID: id})
			continue
		}
		fresh, err := nodedir.PrepareDisks(o.Dir, self, []string{dir}, rand.Reader) // reports a disk that cannot be read
		if err != nil {
			return nil, err
		}
		out = append(out, fresh...)
	}
	return out, nil
}

// issueFirst issues the first node's certificate with the new CA.
func issueFirst(authority *cluster.Authority, cfg nodedir.Config, spki []byte, now time.Time) ([]byte, error) {
	pub, err := x509.ParsePKIXPublicKey(spki)
	if err != nil {
		return nil, err
	}
	hosts := nodedir.CertHosts(cfg.Name, cfg.Bind, cfg.Advertise)
	return authority.Issue(cfg.Node, pub, cluster.CertNames(cfg.Node, hosts...), now)
}
