package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/index"
	"hive/internal/vfs"
	"hive/node/recovery"
	"hive/shard"
	"hive/vm"
)

// openVolumes creates the manager of this node's volumes.
func (n *Node) openVolumes(store *shard.Store) (*ebs.Manager, error) {
	if err := os.MkdirAll(n.cfg.RunDir(n.dir), 0o700); err != nil {
		return nil, err
	}
	user := vm.UserOf
	if os.Geteuid() != 0 { // the node runs no instances
		user = nil
	}
	m, err := ebs.New(ebs.Config{
		Node: n.cfg.Node, Dir: n.dir.Path("ebs"), RunDir: n.cfg.RunDir(n.dir), FS: vfs.Metered(vfs.OS{}, n.metrics.VolumeDisk), Control: n.control, Router: n.router,
		Blobs: chunks{store}, Client: n.port.Client(), Dial: n.port.Dial, Alive: n.alive, Held: n.lease.Held, Leader: n.control.IsLeader,
		User: user, Keys: n.keys, Clock: n.clock.Now, Log: n.log,
	})
	if err != nil {
		return nil, fmt.Errorf("volumes: %w", err)
	}
	n.guests.volumes.Store(m)
	n.guests.volumeCalls.set(m.Handler())
	return m, nil
}

// chunks stores the blobs of volumes. Their writes skip a node with a full disk, because a volume's log is only cut
// once they are stored.
type chunks struct{ *shard.Store }

func (c chunks) Write(ctx context.Context, key string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error) {
	return c.WriteAround(ctx, key, r, size)
}

// guestVolumes adapts the volumes' manager to the instances' agent.
type guestVolumes struct{ *ebs.Manager }

// Attach opens a volume and returns the socket and the name of its export.
func (v guestVolumes) Attach(ctx context.Context, id fsm.VolumeID, generation uint64) (socket, export string, err error) {
	e, err := v.Manager.Attach(ctx, id, generation)
	return e.Socket, e.Name, err
}

// Forward serves a volume of another node, and returns the same as Attach.
func (v guestVolumes) Forward(ctx context.Context, id fsm.VolumeID, dial func(context.Context) (net.Conn, error)) (socket, export string, err error) {
	e, err := v.Manager.Forward(ctx, id, dial)
	return e.Socket, e.Name, err
}

// scanPatience is how long a scrub, a repair or a backup waits for an index group before it fails.
const scanPatience = 20 * time.Second

// live yields the blobs of some partitions to which objects or volumes refer.
func (n *Node) live(ctx context.Context, in index.PartitionSet, yield func(fsm.BlobRef) bool) error {
	if err := recovery.AwaitChunks(ctx, n.control); err != nil {
		return err
	}
	objects, err := n.blobs.objects.Wait(ctx)
	if err != nil {
		return err
	}
	ctx = index.WithPatience(ctx, scanPatience)
	more := true
	err = objects.Live(ctx, in, func(ref fsm.BlobRef) bool { more = yield(ref); return more })
	if err != nil || !more {
		return err
	}
	err = n.router.KeyedBlobs(ctx, in, func(ref fsm.BlobRef) bool { more = yield(ref); return more })
	if err != nil || !more {
		return err
	}
	volumes, err := n.guests.volumes.Wait(ctx)
	if err != nil {
		return err // the blobs are not known to be garbage, so an error must prevent their deletion
	}
	return volumes.Live(ctx, in, yield)
}
