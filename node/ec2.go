package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/ebs"
	"hive/ec2"
	"hive/ec2/scheduler"
	"hive/ec2/vmimport"
	"hive/fsm"
	"hive/internal/uefivars"
	"hive/internal/vfs"
	"hive/node/cluster"
	"hive/s3"
	"hive/vm"
	"hive/vm/image"
)

// openEC2 creates the EC2 service.
func (n *Node) openEC2(volumes *ebs.Manager) *ec2.Service {
	return ec2.New(ec2.Config{
		Witnesses: n.lease.Witness, Monotonic: time.Now,

		Region: n.cfg.Region, Node: n.cfg.Node, Control: appliedOnAll{failFast{n.control}},
		Nodes: n.hosts, NodesChanged: n.gossip.Changed,
		OtherZones: func() bool { return n.tuning.Load().OtherZones },
		Storage:    volumes, Keys: n.keys, Console: n.console, Screen: n.screen,
		Interrupt: n.interrupt, Variables: n.variables, FreezeGuest: n.freezeGuest,
		Leader:   n.control.IsLeader,
		Replicas: ebs.LogCopies, NodeLostAfter: nodeLostAfter, Stalled: stalledVolumes{n, volumes}.ask,
		Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log,
		Dictionary: uefivars.HostDictionary, Upgraded: n.gate.Upgraded, Trace: n.trace, MayUseKey: n.who.mayUseKey("ec2"),
		ClosedDefaultVPC: func(v *fsm.View) bool { return n.tuning.At(v).Compat.ClosedDefaultVPC },
		PublicDomain:     n.clusterName,
		InstanceIDNames:  func(v *fsm.View) bool { return n.tuning.At(v).Compat.InstanceIDNames },
	})
}

// newImports creates VM Import/Export.
func (n *Node) newImports(compute *ec2.Service, objects *s3.Service, volumes *ebs.Manager) *vmimport.Manager {
	tool := &image.Tool{Wrap: n.jailCommand(), Root: n.dir.Path("jail"), Log: n.log}
	toRaw := func(ctx context.Context, src, format, dst string, progress func(done, total int64)) error {
		_, err := tool.ToRawAs(ctx, src, format, dst, progress)
		return err
	}
	return vmimport.New(compute.Core, vmimport.Config{
		Node: n.cfg.Node, Cluster: scheduler.Cluster{Nodes: n.hosts}, Leader: n.control.IsLeader,
		Changed: n.control.Changed, NodeLostAfter: nodeLostAfter, Monotonic: time.Now,
		PrepareSnapshot: compute.PrepareSnapshot, Blocks: snapshotBlocks{volumes},
		Objects: objectReader{objects}.open, Store: exportStore{objects, n.cfg.Region},
		Decompress: image.Decompress, Detect: image.Detect, Unpack: image.Unpack, ToRaw: toRaw, FromRaw: tool.FromRaw,
		Scratch: n.dir.Path("scratch"), CheckSpace: n.scratchRoom,
	})
}

// nodeLostAfter is how long gossip must report a node as dead before the cluster completes what was requested on it:
// a stop, a termination or a detachment. That is safe, because the next owners of its volumes have higher
// generations, which fence the node.
const nodeLostAfter = 15 * time.Second

// hosts returns the members as gossip knows them. One that is being drained gets no new instances and no new volumes' logs.
func (n *Node) hosts() []scheduler.Node {
	var out []scheduler.Node
	for _, m := range n.gossip.Members() {
		caps := m.Meta.Caps
		instances, logs := n.logs.Accepts(m.Node, n.alive(m.Node))
		caps = slices.DeleteFunc(slices.Clone(caps), func(c string) bool {
			return c == cluster.CapEC2 && !instances || c == cluster.CapEBS && !logs
		})
		out = append(out, scheduler.Node{
			ID: m.Node, Zone: m.Meta.Zone, Caps: caps, Alive: n.alive(m.Node), VCPUs: m.Meta.VCPUs, MemoryMiB: m.Meta.Guests, Archs: m.Meta.Archs,
			TPM: m.Meta.TPM, SecureBoot: m.Meta.SecureBoot, GPUs: m.Meta.GPUs,
			Unleased: m.Meta.Unleased, NoGuests: m.Meta.NoGuests, Unready: m.Meta.Unready,
			KVM: m.Meta.KVM, NoNesting: m.Meta.NoNesting,
		})
	}
	return out
}

// console fetches the output of an instance's serial console from the node that runs it.
func (n *Node) console(ctx context.Context, i fsm.Instance) ([]byte, time.Time, error) {
	if i.Node == n.cfg.Node {
		agent := n.guests.agent.Load()
		if agent == nil {
			return nil, time.Time{}, errNoGuests
		}
		return agent.Console(ctx, i.ID)
	}
	return vm.FetchConsole(ctx, n.port.Client(), "https://"+string(i.Node), i.ID)
}

// screen fetches a picture of an instance's screen from the node that runs it.
func (n *Node) screen(ctx context.Context, i fsm.Instance, wake bool) (picture []byte, err error) {
	if i.Node == n.cfg.Node {
		agent := n.guests.agent.Load()
		if agent == nil {
			return nil, errNoGuests
		}
		picture, err = agent.Screenshot(ctx, i.ID, wake)
	} else {
		picture, err = vm.FetchScreenshot(ctx, n.port.Client(), "https://"+string(i.Node), i.ID, wake)
	}
	if errors.Is(err, vm.ErrNoScreen) || errors.Is(err, vm.ErrNotRunning) {
		err = errors.Join(ec2.ErrNoScreen, err)
	}
	return picture, err
}

// interrupt sends an instance a non-maskable interrupt on the node that runs it.
func (n *Node) interrupt(ctx context.Context, i fsm.Instance) error {
	if i.Node != n.cfg.Node {
		return vm.AskToInterrupt(ctx, n.port.Client(), "https://"+string(i.Node), i.ID)
	}
	agent := n.guests.agent.Load()
	if agent == nil {
		return errNoGuests
	}
	return agent.Interrupt(ctx, i.ID)
}

// freezeGuest has an instance's node, which can be this one, freeze the guest's file systems.
func (n *Node) freezeGuest(ctx context.Context, i fsm.Instance) (thaw func(), err error) {
	if !n.alive(i.Node) {
		return nil, fmt.Errorf("node %s is not responding", i.Node)
	}
	return vm.AskToFreeze(ctx, n.port.Client(), "https://"+string(i.Node), i.ID)
}

// variables fetches the UEFI variables of an instance from its node.
func (n *Node) variables(ctx context.Context, i fsm.Instance) ([]byte, error) {
	if i.Node != n.cfg.Node {
		return vm.FetchVariables(ctx, n.port.Client(), "https://"+string(i.Node), i.ID)
	}
	agent := n.guests.agent.Load()
	if agent == nil {
		return nil, errNoGuests
	}
	return agent.Variables(i.ID)
}

// scratchRoom refuses more files of imports and exports once they use the space that Raft and the volumes' logs need.
func (n *Node) scratchRoom() error {
	err := vfs.CheckReserve(string(n.dir), 0)
	if errors.Is(err, vfs.ErrNoSpace) {
		err = fmt.Errorf("the disk of node %s is full: free up space or use another node", n.cfg.Node)
	}
	return err
}

// objectReader opens objects for imports.
type objectReader struct{ *s3.Service }

func (r objectReader) open(ctx context.Context, c *principal.Caller, bucket, key string) (io.ReadCloser, int64, error) {
	out, err := r.GetObject(ctx, c, &awss3.GetObjectInput{Bucket: &bucket, Key: &key, ExpectedBucketOwner: &c.Account})
	if err != nil {
		return nil, 0, err
	}
	return out.Body, aws.ToInt64(out.ContentLength), nil
}

// snapshotBlocks adapts the volumes' engine to the EBS direct APIs.
type snapshotBlocks struct{ *ebs.Manager }

// SnapshotExtents yields the ranges that were ever written.
func (b snapshotBlocks) SnapshotExtents(ctx context.Context, id fsm.SnapshotID, off, n int64, yield func(off, n int64) bool) error {
	at := off
	return b.Manager.SnapshotExtents(ctx, id, off, n, func(length int64, data bool) bool {
		from := at
		at += length
		return !data || yield(from, length)
	})
}
