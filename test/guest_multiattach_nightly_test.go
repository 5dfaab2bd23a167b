//go:build system && nightly

package test

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// sharer is a guest that writes numbered blocks into a part of its own of a shared volume, and never flushes.
type sharer struct {
	*lab
	id, dev string
	first   int // its blocks follow this one
}

func (s *sharer) begin(t *testing.T) {
	t.Helper()
	script := fmt.Sprintf(`i=0; while usleep 100000; do i=$((i+1))
		printf '%%-4095d\n' $i | dd of=%s bs=4096 seek=$((%d+i)) iflag=fullblock oflag=direct conv=notrunc 2>/dev/null || { echo failed; exit 1; }
		echo $i; done`, s.dev, s.first)
	s.on(t, s.id, "echo "+base64.StdEncoding.EncodeToString([]byte(script))+" | base64 -d >/tmp/writer; echo 0 >/tmp/answered; setsid sh /tmp/writer >>/tmp/answered 2>&1 </dev/null &")
}

// goesOn waits for further writes, and returns how many were answered. None may have failed.
func (s *sharer) goesOn(t *testing.T) int {
	t.Helper()
	count := func() int {
		n, err := strconv.Atoi(strings.TrimSpace(s.on(t, s.id, "tail -n 1 /tmp/answered")))
		must(t, err)
		return n
	}
	s.booted(t, s.id)
	s.waitSh(t, s.id, "more blocks written", fmt.Sprintf("[ $(wc -l </tmp/answered) -gt %d ] || grep failed /tmp/answered", count()+3))
	return count()
}

// finds fails the test unless the guest reads the first n blocks of a writer.
func (s *sharer) finds(t *testing.T, of *sharer, n int) {
	t.Helper()
	s.on(t, s.id, fmt.Sprintf(`dd if=%s bs=4096 skip=%d count=%d iflag=direct 2>/dev/null | awk '$1 != NR { print "block", NR, "has", $1; bad = 1 } END { exit bad || NR != %d }'`,
		s.dev, of.first+1, n, n))
}

func (s *sharer) moveTo(t *testing.T, to *rig.Node) {
	t.Helper()
	waitFor(t, to.Name+" to take guests", func() error { // a node that has just started still counts as absent
		out, err := hive(t, "instance", "migrate", s.id, "--to", to.Name, "--hive-dir", to.Dir)
		if err != nil && !strings.Contains(out, "is not responding") {
			t.Fatalf("%v: %s", err, out)
		}
		return err
	})
}

// TestGuestsShareAVolumeThroughFaults has two guests on two nodes write to one volume while daemons restart, guests move and nodes are lost.
//
//hive:test guests 5m
func TestGuestsShareAVolumeThroughFaults(t *testing.T) {
	l := newLab(t, 3)
	defer func() {
		if t.Failed() {
			t.Log(l.Logs(120))
		}
	}()
	l.old = l.importImage(t, l.Nodes[1], guest.Tiny(t), "tiny", "legacy-bios")
	l.keyFile = l.dir + "/rsa"
	_, err := command(t, nil, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", l.keyFile)
	must(t, err)
	awsCLI(t, l.Nodes[1], l.k, "ec2", "import-key-pair", "--key-name", "own", "--public-key-material", "fileb://"+l.keyFile+".pub")
	out, err := l.via(2).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.old, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("own"), MinCount: aws.Int32(2), MaxCount: aws.Int32(2),
		Placement: &types.Placement{AvailabilityZone: aws.String(twoNodeZone)},
	})
	must(t, err)
	l.a, l.b, l.vpc = &labInstance{*out.Instances[0].InstanceId}, &labInstance{*out.Instances[1].InstanceId}, *out.Instances[0].VpcId
	l.running(t, l.a.id, l.b.id)
	l.booted(t, l.a.id)
	l.booted(t, l.b.id)
	nodes := l.nodes(t)
	if nodes[l.a.id] == l.Nodes[0] { // the tests' clients ask the first node that runs, which has to answer
		l.a, l.b = l.b, l.a
	}
	ofA, ofB := nodes[l.a.id], nodes[l.b.id]
	if ofA == ofB {
		t.Fatalf("both run on %s", ofA.Name)
	}
	volumeIsShared(t, l)

	volume, devs := l.share(t, l.a.id, l.b.id)
	a, b := &sharer{l, l.a.id, devs[l.a.id], 0}, &sharer{l, l.b.id, devs[l.b.id], 1 << 18}
	a.begin(t)
	b.begin(t)
	both := func(after string) {
		t.Helper()
		b.finds(t, a, a.goesOn(t))
		a.finds(t, b, b.goesOn(t))
		t.Log("each guest has the other's writes after", after)
	}
	both("the attachments")

	must(t, ofA.Stop(soon(t)))
	b.goesOn(t)
	must(t, l.StartAll(soon(t)))
	both("a restart of the owner")

	b.moveTo(t, ofA)
	both("a move of the owner's guest")
	b.moveTo(t, ofB)
	both("a move away from the owner")

	written, began := a.goesOn(t), time.Now()
	losePower(t, ofA)
	n := b.goesOn(t)
	t.Logf("the owner was lost, and the other guest went on within %s", time.Since(began).Round(time.Second))
	b.finds(t, a, written)
	b.finds(t, b, n)
	waitFor(t, "the lost guest's start on the other node", func() error {
		if now := l.nodes(t)[a.id]; now != ofB {
			return fmt.Errorf("it is on %s", now.Name)
		}
		return nil
	})
	l.running(t, a.id)
	l.booted(t, a.id)
	a.dev = l.deviceOf(t, volume, a.id)
	a.begin(t)
	must(t, l.StartAll(soon(t)))
	l.attachedTo(t, volume, a.id, b.id)
	a.moveTo(t, ofA)
	both("the loss of the owner")

	_, err = hive(t, "cluster", "settings", "instances.restart-after=10s", "--hive-dir", ofA.Dir)
	must(t, err)
	must(t, ofA.Signal(syscall.SIGSTOP)) // its guest runs on, and a write waits in its socket
	_, err = l.via(2).DetachVolume(soon(t), &ec2.DetachVolumeInput{VolumeId: &volume, InstanceId: &a.id, Force: aws.Bool(true)})
	must(t, err)
	l.attachedTo(t, volume, b.id)
	part := "dd if=" + b.dev + " bs=1M count=16 iflag=direct 2>/dev/null | sha256sum"
	before := l.on(t, b.id, "dd if=/dev/urandom of="+b.dev+" bs=1M count=16 oflag=direct conv=notrunc 2>/dev/null; "+part)
	must(t, ofA.Signal(syscall.SIGCONT))
	waitFor(t, "the end of the guest that was given up", func() error {
		if left := guestProcesses(t, ofA.Dir, a.id); len(left) > 0 {
			return fmt.Errorf("its processes are %v", left)
		}
		return nil
	})
	b.finds(t, b, b.goesOn(t))
	if after := l.on(t, b.id, part); after != before {
		t.Error("a write has arrived after its guest was detached")
	}
	l.endLast(t, a.id, b.id)
}
