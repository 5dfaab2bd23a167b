package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/internal/replicas"
	"hive/node/nodedir"
	"hive/raftnode"
)

// RestoreOptions configures the first node of a cluster that is restored from a backup.
type RestoreOptions struct {
	Dir, Name, Zone string // the zone is "" for the region's zone a
	Bind, Advertise string // "" means all addresses, and the detected one
	Caps            []string
	Limits          nodedir.Limits
	Backup          *archive.Opened
	To              time.Time // the moment that is wanted, up to which the log is applied; zero: that of the backup
	Clock           func() time.Time
	Progress        func(step string)
}

// Restored is the result of Restore.
type Restored struct {
	ClusterID   fsm.ClusterID   `json:"cluster_id"`
	Node        fsm.NodeID      `json:"node_id"`
	Dir         string          `json:"dir"`
	Backup      string          `json:"backup"`
	Former      fsm.ClusterID   `json:"former_cluster_id"`
	Of          time.Time       `json:"state_of"`
	Nodes       int             `json:"nodes"` // that the cluster should have
	JoinCommand string          `json:"join_command"`
	Endpoint    string          `json:"endpoint"`
	CAFile      string          `json:"ca_file"`
	Accounts    []fsm.AccountID `json:"accounts"`
	HasData     bool            `json:"has_data"` // the backup has the content of objects and volumes
}

// dirRestoring has what a restoration needs meanwhile. A directory that has it and no node.json is that of an
// interrupted one.
const dirRestoring = "restoring"

// Restore prepares an empty directory for the first node of a cluster with the state of a backup. An interrupted
// restore starts over.
//
// The cluster gets a new id, CA, settings key and gossip key, so a surviving node of the old cluster can neither join
// it nor pass for a member. The seal key is kept, because it opens the secrets in the state.
func Restore(ctx context.Context, o RestoreOptions) (Restored, error) {
	if err := o.normalise(); err != nil {
		return Restored{}, err
	}
	dir := nodedir.Dir(o.Dir)
	if err := prepareRestore(dir); err != nil {
		return Restored{}, err
	}
	r := restoration{RestoreOptions: o, dir: dir, states: map[fsm.GroupID]*fsm.Machine{}}
	out, err := r.run(ctx)
	for _, m := range r.states {
		err = errors.Join(err, m.Close())
	}
	if err != nil {
		return out, err
	}
	return out, os.RemoveAll(dir.Path(dirRestoring))
}

func (o *RestoreOptions) normalise() error {
	if o.Zone == "" {
		o.Zone = o.Backup.Region + "a"
	}
	if err := errors.Join(cluster.CheckPlace(o.Backup.Region, o.Zone), nodedir.CheckBind(o.Bind),
		o.Limits.Validate()); err != nil {
		return err
	}
	var err error
	if o.Caps, err = cluster.CheckCaps(o.Caps); err != nil {
		return err
	}
	o.Advertise, err = nodedir.AdvertiseAddress(o.Bind, o.Advertise)
	return err
}

// prepareRestore clears the directory after an interrupted restore. It refuses any other directory that has files.
func prepareRestore(d nodedir.Dir) error {
	if err := d.Create(); err != nil {
		return err
	}
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	if len(entries) > 0 && (!d.Exists(dirRestoring) || d.Exists(nodedir.FileNode)) {
		return fmt.Errorf("%w: %s is not empty, and a restore requires an empty directory: choose another --hive-dir",
			nodedir.ErrUsed, d)
	}
	for _, e := range entries {
		if err := os.RemoveAll(d.Path(e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(os.Mkdir(d.Path(dirRestoring), 0o700), d.Sync())
}

type restoration struct {
	RestoreOptions
	dir     nodedir.Dir
	box     *seal.Box
	cfg     nodedir.Config
	nodeKey []byte
	spki    []byte
	keyHash []byte
	founded cluster.Founded
	states  map[fsm.GroupID]*fsm.Machine // that are open
	out     Restored
}

func (r *restoration) run(ctx context.Context) (Restored, error) {
	self, err := cluster.NodeID(r.Name)
	if err != nil {
		return r.out, err
	}
	id, err := cluster.NewClusterID(rand.Reader)
	if err != nil {
		return r.out, err
	}
	if r.box, err = seal.New(r.Backup.SealKey, rand.Reader); err != nil {
		return r.out, err
	}
	if r.nodeKey, err = cluster.NewNodeKey(); err != nil {
		return r.out, err
	}
	if r.spki, r.keyHash, err = cluster.PublicKey(r.nodeKey); err != nil {
		return r.out, err
	}
	r.cfg = nodedir.Config{
		Name: r.Name, Node: self, ClusterID: id, Region: r.Backup.Region, Zone: r.Zone, Bind: r.Bind,
		Advertise: r.Advertise, Caps: r.Caps, Limits: r.Limits.ForNewNode(),
	}
	if err := r.groups(ctx); err != nil {
		return r.out, err
	}
	return r.out, r.store()
}

// groups creates the control group, and every index group that its directory lists at the restored moment.
func (r *restoration) groups(ctx context.Context) error {
	control, err := r.state(ctx, fsm.ControlGroup)
	if err != nil {
		return err
	}
	if err := control.View(r.Backup.CheckGroups); err != nil {
		return err
	}
	ends, err := r.replay(ctx)
	if err != nil {
		return err
	}
	directory, err := replicas.Directory(control)
	if err != nil {
		return err
	}
	for _, g := range directory {
		if _, known := ends[g.ID()]; !known && g.Founder == "" {
			return fmt.Errorf("%w: the log lacks group %s: restore to an earlier time", archive.ErrDamaged, g.ID())
		}
		if err := r.index(ctx, g.ID(), ends[g.ID()]); err != nil {
			return err
		}
	}
	return r.control(control, ends[fsm.ControlGroup])
}

// replay applies the log up to the requested point in time, if any. It returns the last known index of each group.
func (r *restoration) replay(ctx context.Context) (map[fsm.GroupID]uint64, error) {
	if r.To.IsZero() {
		return r.Backup.Indexes(), nil
	}
	states := func(id fsm.GroupID) (*fsm.Machine, error) { return r.state(ctx, id) }
	ends, err := r.Backup.Replay(ctx, r.To, states, r.Progress)
	if err == nil {
		r.box, err = seal.New(r.Backup.SealKey, rand.Reader)
	}
	return ends, err
}

// index creates an index group. A state that no log entry has changed comes straight from the backup.
func (r *restoration) index(ctx context.Context, id fsm.GroupID, end uint64) error {
	if p, saved := r.Backup.Part(id); saved && r.states[id] == nil {
		r.Progress(fmt.Sprintf("restoring the state of group %s", id))
		return r.Backup.State(ctx, p, func(state io.Reader) error { return r.found(id, fsm.Index, state, end) })
	}
	m, err := r.state(ctx, id)
	if err != nil {
		return err
	}
	return r.copied(id, fsm.Index, m, end)
}

// state implements archive.States. It loads each state at its first use.
func (r *restoration) state(ctx context.Context, id fsm.GroupID) (*fsm.Machine, error) {
	if m := r.states[id]; m != nil {
		return m, nil
	}
	r.Progress(fmt.Sprintf("restoring the state of group %s", id))
	// The ID is no safe file name, because it can come from the unencrypted head of a segment.
	m, err := archive.OpenState(r.dir.Path(filepath.Join(dirRestoring, strconv.Itoa(len(r.states)))), id)
	if err != nil {
		return nil, err
	}
	r.states[id] = m
	if p, saved := r.Backup.Part(id); saved {
		err = r.Backup.Load(ctx, p, m)
	}
	return m, err
}

// control creates the new cluster's control group. Its log continues after end, because the index groups may refer to
// entries later than the state.
func (r *restoration) control(m *fsm.Machine, end uint64) error {
	cmd, err := r.refound(m)
	if err != nil {
		return err
	}
	// The new records need this version, so no older node may join.
	if err := applyOffline(m, &fsm.RaiseLevel{Level: fsm.Level}); err != nil && !errors.Is(err, fsm.ErrExists) {
		return fmt.Errorf("raise the level of the new cluster: %w", err)
	}
	if err := applyOffline(m, &cmd); err != nil {
		return fmt.Errorf("transfer the state to a new cluster: %w", err)
	}
	return r.copied(fsm.ControlGroup, fsm.Control, m, end)
}

// applyOffline applies a command to a state that has no Raft group yet.
func applyOffline(m *fsm.Machine, cmd fsm.Command) error {
	entry, err := fsm.EncodeCommand(cmd)
	if err != nil {
		return err
	}
	refusal, _ := m.Apply(&raft.Log{Index: m.Applied() + 1, Type: raft.LogCommand, Data: entry}).(error)
	return refusal
}

// copied creates a group from an open state.
func (r *restoration) copied(id fsm.GroupID, class fsm.Class, m *fsm.Machine, end uint64) error {
	state, err := m.Copy()
	if err != nil {
		return err
	}
	defer state.Close()
	from, to := io.Pipe()
	// Unsupervised: a command runs this, not the daemon.
	go func() { to.CloseWithError(state.Write(to)) }() //nolint:errcheck // it always returns nil
	return errors.Join(r.found(id, class, from, end), from.Close())
}

// refound creates the keys of the new cluster.
func (r *restoration) refound(m *fsm.Machine) (cmd fsm.Refound, err error) {
	var saved fsm.Cluster
	err = m.View(func(v *fsm.View) error {
		saved, _ = fsm.TheCluster(v)
		for _, a := range fsm.Accounts(v, "") {
			r.out.Accounts = append(r.out.Accounts, a.ID)
		}
		return nil
	})
	if err != nil {
		return cmd, err
	}
	r.cfg.IndexGroups = saved.IndexGroups
	now := r.Clock()
	r.founded, cmd, err = cluster.Refound(r.cfg.ClusterID, saved, cluster.Founding{
		Self: fsm.Member{
			ID: r.cfg.Node, Addr: net.JoinHostPort(r.Advertise, cluster.Port),
			Gossip: net.JoinHostPort(r.Advertise, cluster.GossipPort), Zone: r.Zone, Caps: r.Caps,
			Version: cluster.Version, Joined: now.Unix(), KeyHash: r.keyHash,
		},
		TokenLife: tokenLifetime, Now: now, Random: rand.Reader,
	}, r.box)
	r.out.HasData = r.Backup.Data != nil
	cmd.Cluster.Restored = fsm.Restoration{From: saved.ID, Standby: true, Unfilled: true, HasData: r.out.HasData}
	r.cfg.SigningKey = cmd.Cluster.SigningKey
	r.out.Former, r.out.Nodes = saved.ID, saved.TargetSize
	return cmd, err
}

// found creates a group's directory from a state. Its log continues after the state, or after end if that is later.
func (r *restoration) found(id fsm.GroupID, class fsm.Class, state io.Reader, end uint64) error {
	if err := os.MkdirAll(r.dir.Path("raft"), 0o700); err != nil {
		return err
	}
	boot, err := nodedir.BootID()
	if err != nil {
		return err
	}
	noDial := func(context.Context, fsm.NodeID, fsm.GroupID) (net.Conn, error) { return nil, net.ErrClosed }
	return raftnode.Found(raftnode.Config{
		Group: id, Class: class, Node: r.cfg.Node, Dir: r.dir.Path(filepath.Join("raft", string(id))), BootID: boot,
		Dial: noDial, Listener: closedListener{}, HTTP: http.DefaultClient, Log: slog.New(slog.DiscardHandler), // the group is not run
	}, state, raftnode.Position{Index: end})
}

// closedListener is the listener of a group that is not run.
type closedListener struct{}

func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }

func (closedListener) Close() error { return nil }

func (closedListener) Addr() net.Addr { return &net.TCPAddr{} }

// store writes the rest of the directory. node.json comes last, because it marks the directory as complete.
func (r *restoration) store() error {
	cert, err := issueFirst(r.founded.Authority, r.cfg, r.spki, r.Clock())
	if err != nil {
		return err
	}
	err = errors.Join(
		r.dir.WriteKeyMaterial(nodedir.KeyMaterial{
			SealKey: r.Backup.SealKey, GossipKey: r.founded.GossipKey, NodeKey: r.nodeKey, Cert: cert,
			CA: r.founded.Authority.PEM(), Bundle: r.founded.Command.Cluster.Settings.Bundle,
		}),
		r.dir.WriteHints(r.cfg.Region, []nodedir.Hint{{Name: r.Name, Host: r.Advertise}}, r.out.Accounts),
	)
	if err != nil {
		return err
	}
	r.out.ClusterID = r.cfg.ClusterID
	r.out.Node = r.cfg.Node
	r.out.Dir = r.Dir
	r.out.Backup = r.Backup.Name
	r.out.Of = r.Backup.Created
	if !r.To.IsZero() {
		r.out.Of = r.To.UTC()
	}
	r.out.JoinCommand = r.cfg.JoinCommand(r.dir, r.founded.Token.String())
	r.out.Endpoint = r.dir.Endpoint(r.cfg)
	r.out.CAFile = r.dir.Path(nodedir.FileCA)
	return r.dir.WriteJSON(nodedir.FileNode, r.cfg)
}
