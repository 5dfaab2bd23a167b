package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// instance is a guest that writes numbered sectors to an encrypted volume.
type instance struct {
	root    string // directory of the run
	id, vpc string

	mu        sync.Mutex // guards the fields below
	next      int
	synced    []int
	boots     []string // boot ids, in the order in which they first answered
	violation error
}

// userData serves a shell on port 23 in every boot. SSH's handshake would be most of the work of an emulated guest.
const userData = `#!/bin/sh
serve='nc -ll -p 23 -e /bin/sh &'
sed -i "/^say .SSHD-READY/a $serve" /sbin/init
sync
eval "$serve"
`

func (g *instance) launch(ctx context.Context, c *rig.Cluster) error {
	cache, err := guest.CacheDir()
	if err != nil {
		return err
	}
	file, err := guest.Image(ctx, guest.TinyImage, cache, os.Stderr)
	if err != nil {
		return err
	}
	n := c.Nodes[0]
	imported, err := n.Command(ctx, "image", "import", file, "--name", "tiny", "--boot-mode", "legacy-bios", "--hive-dir", n.Dir)
	if err != nil {
		return err
	}
	in := &ec2.RunInstancesInput{
		ImageId: aws.String(regexp.MustCompile(`ami-\w+`).FindString(string(imported))), InstanceType: types.InstanceTypeT2Nano,
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), ClientToken: aws.String("ordeal"),
		UserData: aws.String(base64.StdEncoding.EncodeToString([]byte(userData))),
		BlockDeviceMappings: []types.BlockDeviceMapping{{
			DeviceName: aws.String("/dev/sdf"), Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(1), Encrypted: aws.Bool(true)},
		}},
	}
	err = poll(ctx, "the launch", func() error {
		out, err := ec2.NewFromConfig(clientConfig(c, n)).RunInstances(ctx, in)
		if err == nil {
			g.id, g.vpc = *out.Instances[0].InstanceId, *out.Instances[0].VpcId
		}
		return err
	})
	if err != nil {
		return err
	}
	return poll(ctx, "the guest to boot", func() error { return g.write(ctx, n) })
}

// shell runs a script in the guest through a node.
func (g *instance) shell(ctx context.Context, n *rig.Node, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, n.Bin, "instance", "connect", g.id, "--port", "23", "--hive-dir", n.Dir)
	cmd.Stdin = strings.NewReader(script + " && echo done; exit\n")
	out, err := cmd.CombinedOutput()
	answer, done := strings.CutSuffix(string(out), "done\n")
	if !done {
		return "", errors.Join(fmt.Errorf("the guest answered %q", out), err)
	}
	return answer, nil
}

// write has the guest sync one more sector. Once a later boot has answered, an earlier one must never answer again.
func (g *instance) write(ctx context.Context, n *rig.Node) error {
	g.mu.Lock()
	sector, known := g.next, len(g.boots)
	g.next++
	g.mu.Unlock()
	boot, err := g.shell(ctx, n, fmt.Sprintf(
		"echo %[1]d | dd of=/dev/vdb seek=%[1]d conv=sync,fsync 2>/dev/null && cat /proc/sys/kernel/random/boot_id", sector))
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.synced = append(g.synced, sector)
	if at := slices.Index(g.boots, boot); at < 0 {
		g.boots = append(g.boots, boot)
	} else if at < known-1 {
		g.violation = fmt.Errorf("the instance runs twice: boot %d wrote through %s after boot %d", at+1, n.Name, known)
	}
	return nil
}

func (g *instance) restart(ctx context.Context, cfg aws.Config) error {
	client, ids := ec2.NewFromConfig(cfg), []string{g.id}
	err := poll(ctx, "the instance to stop", func() error {
		out, err := client.StopInstances(ctx, &ec2.StopInstancesInput{InstanceIds: ids, Force: aws.Bool(true)})
		if err == nil && out.StoppingInstances[0].CurrentState.Name != types.InstanceStateNameStopped {
			err = errors.New("it is stopping")
		}
		return err
	})
	if err != nil {
		return err
	}
	return poll(ctx, "the instance to start", func() error {
		_, err := client.StartInstances(ctx, &ec2.StartInstancesInput{InstanceIds: ids})
		return err
	})
}

// verify checks that the instance runs once and that its volume has every synced sector. The workload must have ended.
func (g *instance) verify(ctx context.Context, n *rig.Node, mayRestart bool) error {
	var content string
	err := poll(ctx, "one guest that writes and reads", func() (err error) {
		if pids := qemuProcesses(g.root); len(pids) != 1 {
			return fmt.Errorf("its processes are %v", pids)
		}
		if err := g.write(ctx, n); err != nil {
			return err
		}
		content, err = g.shell(ctx, n, fmt.Sprintf("echo 1 >/proc/sys/vm/drop_caches && dd if=/dev/vdb count=%d 2>/dev/null", g.next))
		return err
	})
	if err != nil {
		return err
	}
	for _, sector := range g.synced {
		if got := strings.TrimRight(content[sector*512:][:512], "\x00"); got != fmt.Sprintln(sector) {
			return fmt.Errorf("sector %d was synced and has %q", sector, got)
		}
	}
	if len(g.boots) > 1 && !mayRestart {
		return fmt.Errorf("the guest has booted %d times", len(g.boots))
	}
	return g.violation
}

// qemuProcesses returns the guests whose files are below a directory.
func qemuProcesses(dir string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, file := range files {
		raw, _ := os.ReadFile(file) // the process may have ended
		program, args, _ := bytes.Cut(raw, []byte{0})
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err == nil && bytes.Contains(program, []byte("qemu-system")) && bytes.Contains(args, []byte(dir+"/")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// remove kills the guest and deletes the namespaces of its VPC. The daemons must have ended.
func (g *instance) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := poll(ctx, "the guests to end", func() (err error) {
		for _, pid := range qemuProcesses(g.root) {
			err = errors.Join(fmt.Errorf("process %d runs", pid), syscall.Kill(pid, syscall.SIGKILL))
		}
		return err
	})
	if g.vpc == "" {
		return err
	}
	spaces, _ := filepath.Glob("/run/netns/*" + strings.TrimPrefix(g.vpc, "vpc-") + "*") // the pattern is valid
	for _, ns := range spaces {
		err = errors.Join(err, command(ctx, "ip netns del %s", filepath.Base(ns)))
	}
	return err
}
