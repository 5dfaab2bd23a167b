package node

import (
	"context"
	"sync"
	"time"

	"hive/ebs"
	"hive/ec2"
	"hive/fsm"
	"hive/internal/supervise"
)

// stalledVolumes tells the EC2 service which volumes have stalled I/O.
type stalledVolumes struct {
	n       *Node
	volumes *ebs.Manager
}

// healthTimeout is the time limit for a node's answer about its volumes.
const healthTimeout = 2 * time.Second

// ask collects the troubles of volumes from every member.
func (s stalledVolumes) ask(ctx context.Context) ec2.Stalled {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	out := ec2.Stalled{Volumes: map[fsm.VolumeID]ec2.Stall{}}
	var mu sync.Mutex // guards out
	var all supervise.WaitGroup
	for _, node := range s.members() {
		all.Go(func() {
			troubles, err := s.volumes.HealthOf(ctx, node)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				s.n.log.Debug("cannot query a node's volume health", "node", node, "cause", err)
				out.Unknown = append(out.Unknown, node)
				return
			}
			s.add(out.Volumes, troubles)
		})
	}
	all.Wait()
	return out
}

func (s stalledVolumes) members() (out []fsm.NodeID) {
	err := s.n.control.View(func(v *fsm.View) error {
		for _, m := range fsm.Members.Scan(v, "") {
			out = append(out, m.ID)
		}
		return nil
	})
	if err != nil {
		s.n.log.Debug("cannot list members", "cause", err) // the request itself fails for the same reason
	}
	return out
}

// add keeps the troubles of one node that stall volumes. A hanging disk stalls all volumes that the node serves.
func (s stalledVolumes) add(out map[fsm.VolumeID]ec2.Stall, troubles []ebs.VolumeTrouble) {
	for _, t := range troubles {
		switch t.Kind {
		case ebs.WritesWait:
			out[t.Volume] = ec2.Stall{
				Since:  t.Since,
				Reason: "Writes are blocked because there is no free space. They resume automatically after data is deleted or capacity is added.",
			}
		case ebs.FlushesWait:
			out[t.Volume] = ec2.Stall{
				Since: t.Since, Reason: "Writes are blocked until a quorum of the volume's log replicas is reachable.",
			}
		case ebs.DiskHangs:
			for _, id := range s.servedBy(t.Node) {
				out[id] = ec2.Stall{Since: t.Since, Reason: "Writes are blocked by a disk that is not responding."}
			}
		}
	}
}

// servedBy returns the attached volumes of a node.
func (s stalledVolumes) servedBy(node fsm.NodeID) (out []fsm.VolumeID) {
	err := s.n.control.View(func(v *fsm.View) error {
		for _, x := range fsm.Volumes.By(v, fsm.ByNode, string(node)) {
			if x.Owner == node && x.Attachment != nil {
				out = append(out, x.ID)
			}
		}
		return nil
	})
	if err != nil {
		s.n.log.Debug("cannot list volumes", "cause", err)
	}
	return out
}
