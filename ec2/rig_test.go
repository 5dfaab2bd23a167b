package ec2

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/kms/keystore"
)

// rig is the whole service behind the front door. Each node has 8 vCPUs and 8 GiB.
type rig struct {
	*ec2test.Rig
	service *Service
	keys    *keystore.Store
	console string // what every instance has written to its serial console
	ami     string // of runOn

	interrupted []fsm.InstanceID
	variables   string // of every instance

	mu    sync.Mutex // guards nodes
	nodes []NodeInfo
}

func newRig(t testing.TB) *rig {
	r := &rig{Rig: ec2test.New(t), console: "login:", variables: flashOf(t)}
	for _, m := range ec2test.Members() {
		r.nodes = append(r.nodes, NodeInfo{ID: m.ID, Zone: m.Zone, Caps: []string{CapEC2, CapEBS}, Alive: true, VCPUs: 8, MemoryMiB: 8192})
	}
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), ec2test.Random())
	if err != nil {
		t.Fatal(err)
	}
	r.keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: r.Now, Rand: ec2test.Random()})
	r.service = New(Config{
		Region: ec2test.Region, Node: "n-node1", Control: r.Group, Keys: r.keys, Nodes: r.gossip, Leader: func() bool { return true }, Replicas: 3,
		Console: func(context.Context, fsm.Instance) ([]byte, time.Time, error) { return []byte(r.console), r.Now(), nil },
		Screen: func(_ context.Context, _ fsm.Instance, wake bool) ([]byte, error) {
			if wake {
				return []byte("a picture"), nil
			}
			return nil, ErrNoScreen
		},
		Interrupt: func(_ context.Context, i fsm.Instance) error { r.interrupted = append(r.interrupted, i.ID); return nil },
		Variables: func(context.Context, fsm.Instance) ([]byte, error) { return []byte(r.variables), nil },
		Clock:     r.Now, Rand: ec2test.Random(), Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Scratch: t.TempDir(),
	})
	r.Serve(r.service)
	return r
}

func (r *rig) gossip() []NodeInfo {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]NodeInfo(nil), r.nodes...)
}

func (r *rig) kill(node int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[node].Alive = false
}

// image registers an image of 2 GiB of alice's and answers its id.
func (r *rig) image() string {
	r.T.Helper()
	const ami, snap, vol = "ami-0123456789abcdef0", "snap-0123456789abcdef0", "vol-0123456789abcdef0"
	r.Must(
		&fsm.CreateVolume{Volume: fsm.Volume{ID: vol, Account: ec2test.AliceID, Zone: "us-test-1a", Size: 2, Type: "gp3", Lineage: vol, Replicas: []fsm.NodeID{"n-node1"}}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: snap, Account: ec2test.AliceID, Volume: vol, Started: 1}},
		&fsm.DeleteVolume{ID: vol, Account: ec2test.AliceID},
		&fsm.RegisterImage{Image: fsm.Image{
			ID: ami, Account: ec2test.AliceID, Name: "tiny", Arch: archX86, BootMode: "uefi", RootDevice: "/dev/sda1",
			Mappings: []fsm.BlockMapping{{Device: "/dev/sda1", Snapshot: snap, Size: 2, Type: "gp3", DeleteOnTermination: true}},
		}},
	)
	return ami
}

// observe says what the node of an instance would.
func (r *rig) observe(id, state string) {
	r.T.Helper()
	var i fsm.Instance
	r.View(func(v *fsm.View) { i, _ = fsm.Instances.Get(v, fsm.InstanceID(id)) })
	r.Must(&fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, State: state, Accel: "tcg", Now: r.Now().UnixMilli()})
}

// run launches n instances of a type and answers their ids.
func (r *rig) run(ami, typ string, n int32) []string {
	r.T.Helper()
	out, err := r.Client.RunInstances(r.T.Context(), launchOf(ami, typ, n, n))
	if err != nil {
		r.T.Fatal(err)
	}
	var ids []string
	for _, i := range out.Instances {
		ids = append(ids, *i.InstanceId)
	}
	return ids
}

func str(s string) *string { return aws.String(s) }
