package ec2test

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/scheduler"
	"hive/fsm"
)

func (r *Rig) Gossip() []scheduler.Node {
	r.NodesMu.Lock()
	defer r.NodesMu.Unlock()
	return append([]scheduler.Node(nil), r.Nodes...)
}

func (r *Rig) Kill(node int) {
	r.NodesMu.Lock()
	defer r.NodesMu.Unlock()
	r.Nodes[node].Alive = false
}

// Revive has a node come back, which ends its absence itself.
func (r *Rig) Revive(node int) {
	r.T.Helper()
	r.NodesMu.Lock()
	r.Nodes[node].Alive = true
	id := r.Nodes[node].ID
	r.NodesMu.Unlock()
	r.SetLease(fsm.HostLease{Node: id})
}

// SetLease records what a node says of itself.
func (r *Rig) SetLease(x fsm.HostLease) {
	r.T.Helper()
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.HostLeases.Save(d, x.Node, x)
		cmd = d.Command()
	})
	r.Must(cmd)
}

// Image registers an image of 2 GiB of alice's and answers its id.
func (r *Rig) Image() string {
	r.T.Helper()
	const ami, snap, vol = "ami-0123456789abcdef0", "snap-0123456789abcdef0", "vol-0123456789abcdef0"
	r.Must(
		&fsm.CreateVolume{Volume: fsm.Volume{ID: vol, Account: AliceID, Zone: "us-test-1a", Size: 2, Type: "gp3", Lineage: vol, Replicas: []fsm.NodeID{"n-node1"}}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: snap, Account: AliceID, Volume: vol, Started: 1}},
		&fsm.DeleteVolume{ID: vol, Account: AliceID},
		&fsm.RegisterImage{Image: fsm.Image{
			ID: ami, Account: AliceID, Name: "tiny", Arch: base.ArchX86, BootMode: "uefi", RootDevice: "/dev/sda1",
			Mappings: []fsm.BlockMapping{{Device: "/dev/sda1", Snapshot: snap, Size: 2, Type: "gp3", DeleteOnTermination: true}},
		}},
	)
	return ami
}

// Observe says what the node of an instance would.
func (r *Rig) Observe(id, state string) {
	r.T.Helper()
	var i fsm.Instance
	r.View(func(v *fsm.View) { i, _ = fsm.Instances.Get(v, fsm.InstanceID(id)) })
	r.Must(&fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, State: state, Accel: "tcg", Now: r.Now().UnixMilli()})
}

// RunOn launches an instance of a type and has it run on a node.
func (r *Rig) RunOn(node int, typ string) string {
	r.T.Helper()
	in := LaunchInput(r.AMI, typ, 1, 1)
	in.Placement = &types.Placement{AvailabilityZone: &r.Nodes[node].Zone}
	r.NodesMu.Lock()
	all := slices.Clone(r.Nodes)
	for i := range r.Nodes {
		if i != node {
			r.Nodes[i].VCPUs = 0
		}
	}
	r.NodesMu.Unlock()
	out, err := r.Client.RunInstances(r.T.Context(), in)
	if err != nil {
		r.T.Fatal(err)
	}
	r.NodesMu.Lock()
	r.Nodes = all
	r.NodesMu.Unlock()
	r.Observe(*out.Instances[0].InstanceId, fsm.InstanceRunning)
	return *out.Instances[0].InstanceId
}

// NodeOf returns the node of an instance.
func (r *Rig) NodeOf(id string) (node fsm.NodeID) {
	r.View(func(v *fsm.View) {
		i, _ := fsm.Instances.Get(v, fsm.InstanceID(id))
		node = i.Node
	})
	return node
}

// CheckAllocations fails unless each node has promised what its instances have, and no more.
func (r *Rig) CheckAllocations(when string) {
	r.T.Helper()
	r.View(func(v *fsm.View) {
		want, reserved := map[fsm.NodeID]fsm.NodeUse{}, map[fsm.CapacityReservationID]int32{}
		for _, i := range fsm.Instances.Scan(v, "") {
			if i.Runs() {
				u := want[i.Node]
				want[i.Node] = fsm.NodeUse{VCPUs: u.VCPUs + i.VCPUs, Memory: u.Memory + i.Memory}
				reserved[i.CapacityReservation]++
			}
		}
		for _, x := range fsm.CapacityReservations.Scan(v, "") {
			for _, f := range x.Free {
				u := want[f.Node]
				want[f.Node] = fsm.NodeUse{VCPUs: u.VCPUs + x.VCPUs*int(f.Count), Memory: u.Memory + x.Memory*int64(f.Count)}
				reserved[x.ID] += f.Count
			}
			if x.State == fsm.ReservationActive && reserved[x.ID] != x.Count {
				r.T.Fatalf("%s: %s has room for %d instances, want %d", when, x.ID, reserved[x.ID], x.Count)
			}
		}
		for _, n := range r.Nodes {
			if got := fsm.UseOf(v, n.ID); got != want[n.ID] {
				r.T.Fatalf("%s: %s promises %+v, and its instances have %+v", when, n.ID, got, want[n.ID])
			}
		}
	})
}

func LaunchInput(ami, typ string, least, most int32) *sdk.RunInstancesInput {
	return &sdk.RunInstancesInput{ImageId: &ami, InstanceType: types.InstanceType(typ), MinCount: &least, MaxCount: &most}
}

// RegisterInput is of an image whose root is a snapshot.
func RegisterInput(snap, name string) *sdk.RegisterImageInput {
	return &sdk.RegisterImageInput{
		Name: &name, Architecture: types.ArchitectureValuesX8664, BootMode: types.BootModeValuesUefi, RootDeviceName: aws.String("/dev/sda1"),
		VirtualizationType: aws.String("hvm"), EnaSupport: aws.Bool(true),
		BlockDeviceMappings: []types.BlockDeviceMapping{{DeviceName: aws.String("/dev/sda1"), Ebs: &types.EbsBlockDevice{SnapshotId: &snap, VolumeType: types.VolumeTypeGp3}}},
	}
}

// ExportInput is a request to export an image as a raw disk.
func ExportInput(image string) *sdk.ExportImageInput {
	return &sdk.ExportImageInput{ImageId: &image, DiskImageFormat: types.DiskImageFormatRaw, S3ExportLocation: &types.ExportTaskS3LocationRequest{S3Bucket: aws.String("disks"), S3Prefix: aws.String("out/")}}
}
