package blockdevice_test

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/blockdevice"
	"hive/fsm"
	"hive/fsm/fsmtest"
)

const (
	mine    = fsm.AccountID("123456789012")
	another = fsm.AccountID("999999999999")
)

func newGroup(t *testing.T) *fsmtest.Group {
	g := fsmtest.New(t, fsm.Control)
	for _, cmd := range []fsm.Command{
		&fsm.InitCluster{Cluster: fsm.Cluster{ID: "c-00000001", Region: "r", TargetSize: 1}, Member: fsm.Member{ID: "n-node1", Zone: "a"}, Token: fsm.Token{ID: "t", UsesLeft: 9, Expires: 1 << 40}},
		&fsm.CreateAccount{Account: fsm.Account{ID: mine}}, &fsm.CreateAccount{Account: fsm.Account{ID: another}},
		&fsm.CreateVolume{Volume: fsm.Volume{ID: "vol-a", Account: mine, Zone: "a", Size: 8, Type: "gp2", Lineage: "vol-a", Replicas: []fsm.NodeID{"n-node1"}}},
		&fsm.CreateVolume{Volume: fsm.Volume{ID: "vol-b", Account: another, Zone: "a", Size: 20, Type: "gp2", Lineage: "vol-b", Replicas: []fsm.NodeID{"n-node1"}}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: "snap-a", Account: mine, Volume: "vol-a"}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: "snap-b", Account: another, Volume: "vol-b"}},
	} {
		if err := g.Propose(t.Context(), cmd); err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
	}
	return g
}

func TestVolumesOfALaunch(t *testing.T) {
	image := fsm.Image{Mappings: []fsm.BlockMapping{
		{Device: "/dev/sda1", Snapshot: "snap-b", Size: 30, Type: "gp3", IOPS: 4000, Throughput: 200, DeleteOnTermination: true},
		{Device: "/dev/sdb", Snapshot: "snap-a"},
	}}
	root, data := "/dev/sda1 gp3 30 4000 200 snap-b vol-b true false", "/dev/sdb gp2 8 100 0 snap-a vol-a false false"
	ebs := func(device string, d types.EbsBlockDevice) types.BlockDeviceMapping {
		return types.BlockDeviceMapping{DeviceName: &device, Ebs: &d}
	}
	g := newGroup(t)
	for _, c := range []struct {
		name  string
		asked types.BlockDeviceMapping
		want  []string
	}{
		{"nothing is changed", types.BlockDeviceMapping{VirtualName: aws.String("ephemeral0"), DeviceName: aws.String("/dev/sdb")}, []string{root, data}},
		{"a device is left out", types.BlockDeviceMapping{NoDevice: aws.String(""), DeviceName: aws.String("/dev/sdb")}, []string{root}},
		{"an unknown device is left out", types.BlockDeviceMapping{NoDevice: aws.String(""), DeviceName: aws.String("/dev/sdc")}, []string{root, data}},
		{"a larger volume keeps its performance", ebs("/dev/sda1", types.EbsBlockDevice{VolumeSize: aws.Int32(40)}), []string{"/dev/sda1 gp3 40 4000 200 snap-b vol-b true false", data}},
		{"another type has its own", ebs("/dev/sda1", types.EbsBlockDevice{VolumeType: "gp2"}), []string{"/dev/sda1 gp2 30 100 0 snap-b vol-b true false", data}},
		{"another snapshot has its own size", ebs("/dev/sda1", types.EbsBlockDevice{SnapshotId: aws.String("snap-a")}), []string{"/dev/sda1 gp3 8 4000 200 snap-a vol-a true false", data}},
		{"the image's snapshot may be named", ebs("/dev/sda1", types.EbsBlockDevice{SnapshotId: aws.String("snap-b")}), []string{root, data}},
		{"another account's snapshot is unknown", ebs("/dev/sdb", types.EbsBlockDevice{SnapshotId: aws.String("snap-b")}), []string{root, "/dev/sdb gp2 0 100 0 snap-b  false false"}},
		{"a volume is added", ebs("/dev/sdf", types.EbsBlockDevice{VolumeSize: aws.Int32(500), Encrypted: aws.Bool(true)}), []string{root, data, "/dev/sdf gp2 500 1500 0   true true"}},
		{"it outlives its instance", ebs("/dev/sdf", types.EbsBlockDevice{VolumeSize: aws.Int32(4), VolumeType: "io1", Iops: aws.Int32(150), DeleteOnTermination: aws.Bool(false)}), []string{root, data, "/dev/sdf io1 4 150 0   false false"}},
	} {
		var got []string
		if err := g.View(func(v *fsm.View) error {
			for _, x := range blockdevice.OfLaunch(v, image, []types.BlockDeviceMapping{c.asked}, mine) {
				var r fsm.Volume
				x.Fill(&r)
				got = append(got, fmt.Sprintln(x.Device, r.Type, r.Size, r.IOPS, r.Throughput, r.Snapshot, r.Lineage, x.DeleteOnTermination, x.Encrypted))
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		var want []string
		for _, w := range c.want {
			want = append(want, w+"\n")
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s:\n%vwant\n%v", c.name, got, want)
		}
	}
}
