//go:build system

package test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/node/admin"
	"hive/test/rig"
)

// smallDisk is the size of each node's disk, in bytes.
const smallDisk = 400 << 20

// TestOneGuestCannotFillTheDisks writes a volume that is larger than the nodes' disks over NBD, as a guest would. Its
// writes must wait while the disks are full, and continue after something is deleted. Meanwhile all other requests
// must succeed.
func TestOneGuestCannotFillTheDisks(t *testing.T) {
	t.Parallel()
	l := newSmallLab(t, 3)
	file := filepath.Join(l.dir, "empty.raw")
	must(t, os.WriteFile(file, emptyDisk(), 0o600))
	image := l.importImage(t, l.Nodes[0], file, "empty", "legacy-bios")
	instance := l.launchEmpty(t, image)
	big := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(4)})
	other := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1)})
	awsCLI(t, l.Nodes[0], l.k, "s3api", "create-bucket", "--bucket", "room", "--create-bucket-configuration", "LocationConstraint="+rig.Region)

	_, socket := l.plug(t, other, instance, "/dev/sdg")
	little := fill(t, other, socket, 40<<20)
	waitFor(t, "the other volume's writes", func() error { return little.reaches(10) })
	little.stop()
	_, err := l.via(1).DetachVolume(soon(t), &ec2.DetachVolumeInput{VolumeId: &other, Force: aws.Bool(true)}) // the guest has no system that would release the volume
	must(t, err)
	l.available(t, other)

	owner, socket := l.plug(t, big, instance, "/dev/sdf")
	much := fill(t, big, socket, 4<<30)
	waitFor(t, "the writes to wait for room", func() error { return l.stalledFor(t, big, 10*time.Second) })
	before := much.written.Load()
	if before == 0 || before >= 1024 {
		t.Errorf("%d of 1024 writes of 4 MiB went to disks of %d MiB", before, smallDisk>>20)
	}
	for _, n := range l.Nodes {
		var space syscall.Statfs_t
		must(t, syscall.Statfs(n.Dir, &space))
		if free := int64(space.Bavail) * space.Bsize; free < smallDisk/10 {
			t.Errorf("%s has %d bytes left: the last tenth is Raft's", n.Name, free)
		}
		awsCLI(t, n, l.k, "s3api", "put-object", "--bucket", "room", "--key", n.Name, "--body", file)
	}
	must(t, owner.Stop(soon(t))) // a node with a full disk must start again and serve the volume
	must(t, owner.Start())
	must(t, owner.Serves(soon(t)))

	awsCLI(t, l.Nodes[1], l.k, "ec2", "delete-volume", "--volume-id", other)
	waitFor(t, "the writes to go on", func() error { return much.reaches(before + 1) })
	much.stop()
	for _, n := range l.Nodes {
		if !n.Runs() {
			t.Errorf("%s has ended", n.Name)
		}
	}
	_, err = l.via(1).TerminateInstances(soon(t), &ec2.TerminateInstancesInput{InstanceIds: []string{instance}})
	must(t, err)
	must(t, ec2.NewInstanceTerminatedWaiter(l.via(1), quickly[ec2.InstanceTerminatedWaiterOptions]).Wait(t.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{instance}}, bootPatience))
	l.available(t, big)
	awsCLI(t, l.Nodes[2], l.k, "ec2", "delete-volume", "--volume-id", big)
}

func TestANodeGetsLogReplicasOnceItHasSpaceAgain(t *testing.T) {
	t.Parallel()
	l := newSmallLab(t, 1)
	_, err := l.via(1).CreateVolume(soon(t), &ec2.CreateVolumeInput{
		AvailabilityZone: aws.String(rig.Region + "a"), Size: aws.Int32(1),
	})
	must(t, err)
	filler := filepath.Join(l.dir, "2", "filler")
	_, err = command(t, nil, "fallocate", "--length", fmt.Sprint(smallDisk*9/10), filler)
	must(t, err)
	add(t, l.Cluster, 1)
	await := func(what string, want *admin.VolumeLogs) {
		waitFor(t, what, func() error {
			s, err := l.Nodes[0].Status(t.Context())
			if err == nil && (len(s.Members) == 0 || !reflect.DeepEqual(s.VolumeLogs, want)) {
				err = fmt.Errorf("%+v", s.VolumeLogs)
			}
			return err
		})
	}
	must(t, l.Voters(soon(t)))
	await("the new node to count as full", &admin.VolumeLogs{Lacking: 1, Homeless: 1})
	must(t, os.Remove(filler))
	await("the second replica", nil)
}

// newSmallLab forms a lab whose nodes, up to three, have separate small disks.
func newSmallLab(t *testing.T, nodes int) *lab {
	t.Helper()
	l := &lab{}
	l.Cluster = form(t, nodes, func(o *rig.Options) {
		o.Zones = 1
		l.dir = o.Dir
		for i := range 3 {
			dir := filepath.Join(o.Dir, fmt.Sprint(i+1))
			must(t, os.Mkdir(dir, 0o700))
			must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", smallDisk)))
			t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) }) // a killed guest may still be ending
		}
		o.Place = func(i int) string { return filepath.Join(l.dir, fmt.Sprint(i+1), "n") }
		t.Cleanup(func() { clearAfter(t, l) })
	})
	l.k = root(l.Cluster)
	return l
}

// emptyDisk returns the disk of a guest that does nothing.
func emptyDisk() []byte {
	disk := make([]byte, 1<<20)
	copy(disk, "\xf4\xeb\xfd") // hlt in a loop
	copy(disk[510:], "\x55\xaa")
	return disk
}

// launchEmpty launches an instance that does nothing, which is sufficient for attaching volumes.
func (l *lab) launchEmpty(t *testing.T, image string) string {
	t.Helper()
	out, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &image, InstanceType: types.InstanceTypeT2Nano, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	must(t, err)
	l.vpc = *out.Instances[0].VpcId
	l.running(t, *out.Instances[0].InstanceId)
	return *out.Instances[0].InstanceId
}

// plug attaches a volume and returns the node that serves it and the socket.
func (l *lab) plug(t *testing.T, volume, instance, device string) (owner *rig.Node, socket string) {
	t.Helper()
	_, err := l.via(1).AttachVolume(soon(t), &ec2.AttachVolumeInput{VolumeId: &volume, InstanceId: &instance, Device: &device})
	must(t, err)
	must(t, ec2.NewVolumeInUseWaiter(l.via(1), quickly[ec2.VolumeInUseWaiterOptions]).Wait(t.Context(), &ec2.DescribeVolumesInput{VolumeIds: []string{volume}}, bootPatience))
	waitFor(t, volume+" to be served", func() error {
		for _, n := range l.Nodes {
			path := filepath.Join(n.Dir, "run", volume+".nbd")
			if _, err := os.Stat(path); err == nil {
				owner, socket = n, path
				return nil
			}
		}
		return os.ErrNotExist
	})
	return owner, socket
}

// filling is a client that writes a volume sequentially.
type filling struct {
	written atomic.Int64 // chunks of 4 MiB
	stop    func()       // ends the client
}

func (f *filling) reaches(n int64) error {
	if got := f.written.Load(); got < n {
		return fmt.Errorf("%d of %d pieces are written", got, n)
	}
	return nil
}

// fill writes size bytes with QEMU's own NBD client, which reconnects after the server was away.
func fill(t *testing.T, volume, socket string, size int64) *filling {
	t.Helper()
	const piece = 4 << 20
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, "qemu-io", "--image-opts",
		"driver=nbd,reconnect-delay=90,server.type=unix,server.path="+socket+",export="+volume)
	var script strings.Builder
	for off := int64(0); off < size; off += piece {
		fmt.Fprintf(&script, "write -P %d %d %d\n", 1+off/piece%250, off, piece)
	}
	cmd.Stdin = strings.NewReader(script.String())
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	f := &filling{}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.Contains(lines.Text(), "wrote ") {
				f.written.Add(1)
			} else if strings.Contains(lines.Text(), "failed") {
				t.Errorf("%s: %s", volume, lines.Text())
			}
		}
	}()
	f.stop = sync.OnceFunc(func() {
		cancel()
		<-read
		_ = cmd.Wait() // it was killed or has written everything
	})
	t.Cleanup(f.stop)
	return f
}

// stalledFor returns an error unless EC2 has reported stalled I/O of a volume for at least that long.
func (l *lab) stalledFor(t *testing.T, volume string, long time.Duration) error {
	out, err := l.via(2).DescribeVolumeStatus(soon(t), &ec2.DescribeVolumeStatusInput{VolumeIds: []string{volume}})
	if err != nil {
		return err
	}
	s := out.VolumeStatuses[0]
	if s.VolumeStatus.Status != types.VolumeStatusInfoStatusImpaired || len(s.Events) != 1 {
		return fmt.Errorf("the volume is %s", s.VolumeStatus.Status)
	}
	if since := time.Since(*s.Events[0].NotBefore); since < long {
		return fmt.Errorf("impaired for %s", since)
	}
	if !slices.ContainsFunc(s.VolumeStatus.Details, func(d types.VolumeStatusDetails) bool { return aws.ToString(d.Status) == "stalled" }) {
		t.Errorf("%+v", s.VolumeStatus.Details)
	}
	return nil
}
