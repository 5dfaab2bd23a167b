package smoke

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
	"hive/node/admin"
	"hive/vm/qemu"
)

// userData writes the number of each round to the data volume, pings the other guest and reports on the serial console.
// The large ping is fragmented into packets of the full MTU.
const userData = `#!/bin/sh
peer=%s round=0
while sleep 1; do
  round=$((round + 1)) disk=failed ping=none
  [ -b /dev/vdb ] && echo $round | dd of=/dev/vdb conv=fsync && disk=ok
  ping -c 1 -W 2 $peer && ping=small && ping -c 1 -W 2 -s 9000 $peer && ping=large
  echo "<1>hive-smoke round=$round disk=$disk ping=$ping." >/dev/kmsg
done >/dev/null 2>&1 &
`

var reportLine = regexp.MustCompile(`hive-smoke round=(\d+) disk=(\w+) ping=(\w+)\.`)

const (
	cidr                = "10.0.0.0/16"
	localNet, remoteNet = "10.0.1.", "10.0.2."
	dataDevice          = "/dev/sdf"
	// pingRounds is how many rounds may fail before the network counts as broken.
	pingRounds = 5
)

// guest is an instance with its latest report.
type guest struct {
	id         string
	round      int
	disk, ping string
}

// boot starts two guests in a new VPC, and leaves one of them on this node.
func (t *test) boot(ctx context.Context) (string, error) {
	image, err := t.Image(ctx)
	if err != nil {
		return "", err
	}
	vpc, err := t.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{
		CidrBlock: new(cidr), TagSpecifications: t.tags(types.ResourceTypeVpc),
	})
	if err != nil {
		return "", err
	}
	if t.local.id, err = t.launch(ctx, image, *vpc.Vpc.VpcId, t.self.Zone, localNet, remoteNet); err != nil {
		return "", err
	}
	if t.remote.id, err = t.launch(ctx, image, *vpc.Vpc.VpcId, t.peer().Zone, remoteNet, localNet); err != nil {
		return "", err
	}
	for _, g := range []*guest{&t.local, &t.remote} {
		if err := t.nextRound(ctx, g); err != nil {
			return "", err
		}
	}
	if _, err := t.move(ctx, &t.local, t.self.Node); err != nil {
		return "", err
	}
	i, err := t.instance(ctx, t.local.id)
	return fmt.Sprintf("%s booted with %s, and got its address and user data", image, i.Accel), err
}

// peer returns the node of the second guest.
func (t *test) peer() *admin.Member { return cmp.Or(t.other, &t.self) }

// launch starts a guest in a subnet of its own. own and peer are the first three bytes of the guests' addresses.
func (t *test) launch(ctx context.Context, image, vpc, zone, own, peer string) (string, error) {
	subnet, err := t.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{
		VpcId: &vpc, CidrBlock: new(own + "0/24"), AvailabilityZone: &zone,
		TagSpecifications: t.tags(types.ResourceTypeSubnet),
	})
	if err != nil {
		return "", err
	}
	size := types.InstanceTypeT3Nano
	if qemu.HostArch() == qemu.ARM {
		size = types.InstanceTypeT4gNano
	}
	out, err := t.ec2.RunInstances(ctx, &ec2.RunInstancesInput{
		ImageId: &image, InstanceType: size, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		SubnetId: subnet.Subnet.SubnetId, PrivateIpAddress: new(own + "4"),
		UserData: new(base64.StdEncoding.EncodeToString(fmt.Appendf(nil, userData, peer+"4"))),
		BlockDeviceMappings: []types.BlockDeviceMapping{{
			DeviceName: new(dataDevice), Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(1), DeleteOnTermination: new(true)},
		}},
		TagSpecifications: t.tags(types.ResourceTypeInstance, types.ResourceTypeVolume),
	})
	if err != nil {
		return "", err
	}
	return *out.Instances[0].InstanceId, nil
}

// readReport updates a guest from its serial console.
func (t *test) readReport(ctx context.Context, g *guest) error {
	described, err := t.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{g.id}})
	if err != nil {
		return err
	}
	switch i := described.Reservations[0].Instances[0]; {
	case i.State.Name == types.InstanceStateNamePending:
		return nil
	case i.State.Name != types.InstanceStateNameRunning && i.StateReason != nil:
		return fmt.Errorf("%s is %s: %s", g.id, i.State.Name, aws.ToString(i.StateReason.Message))
	}
	out, err := t.ec2.GetConsoleOutput(ctx, &ec2.GetConsoleOutputInput{InstanceId: &g.id, Latest: new(true)})
	if err != nil {
		return err
	}
	text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
	if err != nil {
		return err
	}
	if lines := reportLine.FindAllStringSubmatch(string(text), -1); len(lines) > 0 {
		last := lines[len(lines)-1]
		g.disk, g.ping = last[2], last[3]
		g.round, err = strconv.Atoi(last[1])
	}
	return err
}

// nextRound waits for the report of a round that begins after the call. User data runs only at the first boot, so a
// guest that has restarted reports none.
func (t *test) nextRound(ctx context.Context, g *guest) error {
	if err := t.readReport(ctx, g); err != nil {
		return err
	}
	current := g.round + 1
	return await(ctx, func() (string, error) {
		if err := t.readReport(ctx, g); err != nil || g.round > current {
			return "", err
		}
		return "the user data of " + g.id + " to write to the serial console", nil
	})
}

// volume checks that a snapshot contains what the guest has flushed.
func (t *test) volume(ctx context.Context) (string, error) {
	if err := t.nextRound(ctx, &t.local); err != nil {
		return "", err
	}
	if t.local.disk != "ok" {
		return "", errors.New("the guest cannot write to its data volume, /dev/vdb")
	}
	out, err := t.ec2.CreateSnapshots(ctx, &ec2.CreateSnapshotsInput{
		InstanceSpecification: &types.InstanceSpecification{InstanceId: &t.local.id, ExcludeBootVolume: new(true)},
		TagSpecifications:     t.tags(types.ResourceTypeSnapshot),
	})
	if err != nil {
		return "", err
	}
	if len(out.Snapshots) != 1 {
		return "", errors.New("the image has more than one volume: specify another one with --image")
	}
	round, err := t.roundIn(ctx, *out.Snapshots[0].SnapshotId)
	if err == nil && round < t.local.round {
		err = fmt.Errorf("the guest flushed write %d, but a later snapshot has write %d", t.local.round, round)
	}
	return "a snapshot contains the guest's latest write", err
}

// roundIn returns the number at the start of a snapshot.
func (t *test) roundIn(ctx context.Context, snapshot string) (round int, err error) {
	err = await(ctx, func() (string, error) {
		out, err := t.ec2.DescribeSnapshots(ctx, &ec2.DescribeSnapshotsInput{SnapshotIds: []string{snapshot}})
		if err != nil || out.Snapshots[0].State != types.SnapshotStatePending {
			return "", err
		}
		return snapshot + " to complete", nil
	})
	if err != nil {
		return 0, err
	}
	list, err := t.ebs.ListSnapshotBlocks(ctx, &ebs.ListSnapshotBlocksInput{SnapshotId: &snapshot})
	if err != nil || len(list.Blocks) == 0 {
		return 0, err
	}
	block, err := t.ebs.GetSnapshotBlock(ctx, &ebs.GetSnapshotBlockInput{
		SnapshotId: &snapshot, BlockIndex: list.Blocks[0].BlockIndex, BlockToken: list.Blocks[0].BlockToken,
	})
	if err != nil {
		return 0, err
	}
	defer block.BlockData.Close()
	if _, err := fmt.Fscan(block.BlockData, &round); err != nil {
		return 0, fmt.Errorf("%s does not contain the guest's write: %w", snapshot, err)
	}
	return round, nil
}

// network checks the path from the guest on this node to one on another node, if there is one.
func (t *test) network(ctx context.Context) (string, error) {
	node := t.peer().Node
	if _, err := t.move(ctx, &t.remote, node); err != nil {
		return "", err
	}
	for range pingRounds {
		if err := t.nextRound(ctx, &t.local); err != nil {
			return "", err
		}
		if t.local.ping == "large" {
			return fmt.Sprintf("full-size packets reach a guest on %s and return", node), nil
		}
	}
	if t.local.ping == "small" {
		return "", fmt.Errorf("only small packets reach a guest on %s and return", node)
	}
	return "", fmt.Errorf("no packets reach a guest on %s and return", node)
}

func (t *test) migration(ctx context.Context) (string, error) {
	var pause int64
	for _, to := range []fsm.NodeID{t.other.Node, t.self.Node} {
		moved, err := t.move(ctx, &t.local, to)
		if err != nil {
			return "", err
		}
		pause = max(pause, moved.Pause)
	}
	_, err := t.volume(ctx)
	return fmt.Sprintf("the guest moved to %s and back, paused for at most %d ms and still writes", t.other.Node, pause), err
}

// move live-migrates a guest unless it is on the node already.
func (t *test) move(ctx context.Context, g *guest, to fsm.NodeID) (moved admin.MovedInstance, err error) {
	if i, err := t.instance(ctx, g.id); err != nil || i.Node == to {
		return moved, err
	}
	path := "/v1/instances/" + g.id + "/move?" + url.Values{"to": {string(to)}}.Encode()
	err = t.admin.Stream(ctx, "POST", path, nil, func(p admin.Progress) {
		if p.Moved != nil {
			moved = *p.Moved
		}
	})
	if err != nil {
		return moved, fmt.Errorf("migrate %s to %s: %w", g.id, to, err)
	}
	return moved, t.nextRound(ctx, g)
}

func (t *test) instance(ctx context.Context, id string) (admin.Instance, error) {
	var all []admin.Instance
	if err := t.admin.Do(ctx, "GET", "/v1/instances", nil, &all); err != nil {
		return admin.Instance{}, err
	}
	at := slices.IndexFunc(all, func(i admin.Instance) bool { return string(i.ID) == id })
	if at < 0 {
		return admin.Instance{}, fmt.Errorf("%s no longer exists", id)
	}
	return all[at], nil
}
