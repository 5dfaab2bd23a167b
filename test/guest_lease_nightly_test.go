//go:build system && nightly

package test

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
	"hive/test/rig"
)

// leaseLab has nodes in network namespaces, and one guest that keeps sending over two TCP connections.
type leaseLab struct {
	*lab
	net           *network
	id            string
	host          *rig.Node
	pids          []int
	packets, disk *atomic.Pointer[time.Time] // when the guest last sent a line, and one after I/O
}

// TestGuestsOutliveTheControlPlane lets time pass on purpose: leases end by time.
//
//hive:test guests 8m
func TestGuestsOutliveTheControlPlane(t *testing.T) {
	l := newLeaseLab(t, 5, 1)
	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"DaemonPaused", l.daemonPaused}, {"DaemonKilled", l.daemonKilled}, {"QuorumLost", l.quorumLost},
		{"NoAutoRecovery", l.noAutoRecovery}, {"PortBlocked", l.portBlocked}, {"HostIsolated", l.hostIsolated},
		{"GuestHalted", l.guestHalted},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
		must(t, l.Ready(soon(t)))
		l.system(t, types.SummaryStatusOk)
	}
	l.endLast(t, l.id)
}

// TestAGuestOfTwoVotersIsNeverFenced cuts off a node without which the other has no majority to restart its guest.
//
//hive:test guests 2m
func TestAGuestOfTwoVotersIsNeverFenced(t *testing.T) {
	l := newLeaseLab(t, 2, 1)
	l.net.isolate(index(l.Cluster, l.host))
	l.flows(t, 4*fsm.LeaseTime, l.packets)
	l.net.heal(index(l.Cluster, l.host))
	must(t, l.Ready(soon(t)))
	l.system(t, types.SummaryStatusOk)
	l.waitSh(t, l.id, "its disk", "sync")
	l.flows(t, 2*fsm.LeaseTime, l.packets, l.disk)
	l.endLast(t, l.id)
}

func newLeaseLab(t *testing.T, nodes, zones int) *leaseLab {
	l := &leaseLab{net: newNetwork(t, nodes)}
	l.lab = newLab(t, nodes, l.net.options, func(o *rig.Options) {
		// With `ip netns exec`, the namespaces of VPCs would be hidden from the next daemon.
		o.Zones, o.Wrap = zones, func(i int) []string { return []string{"nsenter", "--net=/run/netns/" + l.net.ns(i)} }
	})
	waitFor(t, "the CPU baseline", func() error { // nodes answer once they have probed KVM
		_, err := hive(t, "cluster", "settings", "instances.cpu-baseline=x86-64-v2", "--hive-dir", l.Nodes[0].Dir)
		return err
	})
	l.id = l.bootOne(t, nil)
	l.host, l.pids = l.nodes(t)[l.id], guestProcesses(t, l.dir, l.id)
	l.packets = l.stream(t, "true")
	l.disk = l.stream(t, "dd if=/dev/vda of=/root/copy bs=4096 count=1 iflag=direct conv=fsync")
	return l
}

// stream has the guest send a line whenever a command has succeeded, over a single connection.
func (l *leaseLab) stream(t *testing.T, command string) *atomic.Pointer[time.Time] {
	listener, err := net.Listen("tcp", l.net.net+".254:0")
	must(t, err)
	defer listener.Close()
	to := strings.Replace(listener.Addr().String(), ":", " ", 1)
	l.on(t, l.id, fmt.Sprintf("(while sleep 1; do %s && echo; done | nc %s) >/dev/null 2>&1 </dev/null &", command, to))
	must(t, listener.(*net.TCPListener).SetDeadline(time.Now().Add(patience)))
	conn, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	var last atomic.Pointer[time.Time]
	last.Store(aws.Time(time.Now()))
	go func() {
		for buf := make([]byte, 512); ; last.Store(aws.Time(time.Now())) {
			if _, err := conn.Read(buf); err != nil {
				return
			}
		}
	}()
	return &last
}

// flows checks that the streams have no gap for a while, and that the guest is the same process afterwards.
func (l *leaseLab) flows(t *testing.T, d time.Duration, streams ...*atomic.Pointer[time.Time]) {
	t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Second) {
		for i, last := range streams {
			if gap := min(time.Since(*last.Load()), time.Since(began)); gap > fsm.LeaseTime {
				t.Fatalf("after %s, stream %d has been silent for %s", time.Since(began), i, gap)
			}
		}
	}
	if now := guestProcesses(t, l.dir, l.id); !slices.Equal(now, l.pids) {
		t.Fatalf("the guest's processes were %v and are %v", l.pids, now)
	}
}

func (l *leaseLab) other() *rig.Node { return l.Nodes[(index(l.Cluster, l.host)+1)%len(l.Nodes)] }

func (l *leaseLab) system(t *testing.T, want types.SummaryStatus) {
	t.Helper()
	waitFor(t, "the system status "+string(want), func() error {
		out, err := ec2Client(l.other(), l.k).DescribeInstanceStatus(soon(t), &ec2.DescribeInstanceStatusInput{})
		if err == nil && (len(out.InstanceStatuses) != 1 || out.InstanceStatuses[0].SystemStatus.Status != want) {
			err = errors.New("it has another")
		}
		return err
	})
}

func statusSays(t *testing.T, n *rig.Node, text string) {
	t.Helper()
	waitFor(t, "the status to say "+text, func() error {
		if out, err := hive(t, "status", "--hive-dir", n.Dir); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.Join(errors.New(out), err)
		}
		return nil
	})
}

func (l *leaseLab) autoRecovery(t *testing.T, state types.InstanceAutoRecoveryState) {
	in := &ec2.ModifyInstanceMaintenanceOptionsInput{InstanceId: &l.id, AutoRecovery: state}
	waitFor(t, "the change of auto-recovery", func() error {
		_, err := ec2Client(l.other(), l.k).ModifyInstanceMaintenanceOptions(soon(t), in)
		return err
	})
}

func (l *leaseLab) daemonPaused(t *testing.T) {
	must(t, l.host.Signal(syscall.SIGSTOP))
	defer func() { must(t, l.host.Signal(syscall.SIGCONT)) }()
	l.flows(t, time.Minute, l.packets)
	statusSays(t, l.other(), "waiting for the daemon of n-"+l.host.Name+": "+l.id)
}

func (l *leaseLab) daemonKilled(t *testing.T) {
	must(t, l.host.Kill())
	l.flows(t, time.Minute, l.packets)
	must(t, l.host.Start())
	l.waitSh(t, l.id, "its disk", "sync")
}

// quorumLost leaves only the guest's node and one other replica of its volume.
func (l *leaseLab) quorumLost(t *testing.T) {
	volume, spared := *l.describe(t, l.id).BlockDeviceMappings[0].Ebs.VolumeId, false
	for _, n := range l.Nodes {
		logs, err := filepath.Glob(filepath.Join(n.Dir, "ebs", volume+"*"))
		must(t, err)
		if n != l.host && len(logs) > 0 && !spared {
			spared = true
		} else if n != l.host {
			l.net.isolate(index(l.Cluster, n))
			defer l.net.heal(index(l.Cluster, n))
		}
	}
	l.flows(t, 40*time.Second, l.packets, l.disk)
	statusSays(t, l.host, "Its instances keep running")
}

func (l *leaseLab) noAutoRecovery(t *testing.T) {
	l.autoRecovery(t, "disabled")
	l.flows(t, fsm.LeaseTime/2, l.packets)
	l.net.isolate(index(l.Cluster, l.host))
	defer l.net.heal(index(l.Cluster, l.host))
	l.autoRecovery(t, "default") // its node cannot know that
	l.flows(t, 40*time.Second, l.packets)
	statusSays(t, l.other(), "may still run on n-"+l.host.Name+": "+l.id)
}

func (l *leaseLab) portBlocked(t *testing.T) {
	l.net.nft(index(l.Cluster, l.host),
		"table inet hive {\n chain i { type filter hook input priority 0; tcp dport 8443 drop; }\n}\n")
	defer l.net.heal(index(l.Cluster, l.host))
	l.system(t, types.SummaryStatusImpaired)
	l.flows(t, 20*time.Second, l.packets)
}

func (l *leaseLab) hostIsolated(t *testing.T) {
	l.net.isolate(index(l.Cluster, l.host))
	began := time.Now()
	waitFor(t, "a start elsewhere", func() error { return l.processes(t, 2) })
	started := time.Now()
	within(t, "the failover", 30*time.Second, started.Sub(began))
	statusSays(t, l.host, "Fenced instances: "+l.id)
	if silent := started.Sub(*l.packets.Load()); silent < 3*time.Second {
		t.Errorf("the first copy had been silent for only %s", silent)
	}
	l.net.heal(index(l.Cluster, l.host))
	waitFor(t, "the end of the first copy", func() error { return l.processes(t, 1) })
}

func (l *leaseLab) processes(t *testing.T, want int) error {
	if pids := guestProcesses(t, l.dir, l.id); len(pids) != want {
		return fmt.Errorf("its processes are %v", pids)
	}
	return nil
}

func (l *leaseLab) guestHalted(t *testing.T) {
	l.booted(t, l.id)
	if status := l.status(t, l.id); status != types.SummaryStatusOk {
		t.Errorf("before the halt: %s", status)
	}
	l.on(t, l.id, "(sleep 1; halt -f) >/dev/null 2>&1 </dev/null &")
	for began := time.Now(); l.status(t, l.id) != types.SummaryStatusImpaired; time.Sleep(time.Second) {
		if time.Since(began) > 2*time.Minute {
			t.Fatal("the halted guest passes its status check")
		}
	}
}
