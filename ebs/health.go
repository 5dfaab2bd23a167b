package ebs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"hive/ebs/qlog"
	"hive/fsm"
)

// TroubleKind is a kind of problem with a volume or with the disks under it.
type TroubleKind string

// WritesWait, FlushesWait and DiskHangs stop a guest. The others only reduce redundancy: after one more loss the guest
// would stop.
const (
	// WritesWait: the guest's writes wait for free space above the reserve of its node's disk, or for a checkpoint that
	// shortens the log. They continue by themselves, and reads are not affected.
	WritesWait TroubleKind = "writes-wait"
	// FlushesWait: no majority of the log's copies answers. Other entries describe the state of each copy.
	FlushesWait TroubleKind = "flushes-wait"
	// DiskHangs: the disk of Node has not answered a write for a while. It is reported once and without a volume,
	// because it affects all volumes of the node.
	DiskHangs TroubleKind = "disk-hangs"
	// CopyAway: Node, which keeps a copy of the log, cannot be reached or refuses requests. Cause says why: it is down,
	// full or failed.
	CopyAway TroubleKind = "copy-away"
	// CopySilent: Node is connected but has not synced the records that it received. Its disk hangs or is very slow.
	CopySilent TroubleKind = "copy-silent"
	// CopyLost: Node has left the cluster. Another node is to get its copy: see PlanMoves.
	CopyLost TroubleKind = "copy-lost"
)

// healthMax limits the response of one node, in bytes.
const healthMax = 4 << 20

// VolumeTrouble is one present problem, as seen by the node that has the volume.
type VolumeTrouble struct {
	Volume fsm.VolumeID `json:"volume,omitempty"`
	Kind   TroubleKind  `json:"kind"`
	Node   fsm.NodeID   `json:"node"`             // the node with the affected disk or copy
	Since  time.Time    `json:"since,omitzero"`   // time of the last progress; zero for CopyLost
	Behind int64        `json:"behind,omitempty"` // bytes of log that the copy lacks, approximately
	Cause  string       `json:"cause,omitempty"`  // an explanation for the operator
}

// troubleAfter is how long there must be no progress before it is reported. Shorter waits are normal for a busy volume.
const troubleAfter = 5 * time.Second

// Health returns the problems of the volumes that this node has open, of its disk, and of the log copies of volumes
// that it looks after. Nil means that there are none. It neither asks other nodes nor waits for a disk, so it can be
// called at any time. Use HealthOf for other nodes.
func (m *Manager) Health() []VolumeTrouble {
	var out []VolumeTrouble
	if since := m.logs.Hangs(); !since.IsZero() {
		out = append(out, VolumeTrouble{Kind: DiskHangs, Node: m.cfg.Node, Since: since})
	}
	lost := m.lostCopies()
	for _, o := range m.opened() {
		for _, t := range o.v.troubles(m.cfg.Node) {
			gone := func(l VolumeTrouble) bool { return l.Volume == t.Volume && l.Node == t.Node }
			if t.Kind != CopyAway || !slices.ContainsFunc(lost, gone) {
				out = append(out, t)
			}
		}
	}
	return append(out, lost...)
}

// lostCopies returns the log copies on nodes that have left the cluster, for the volumes that this node looks after.
func (m *Manager) lostCopies() (out []VolumeTrouble) {
	err := m.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range fsm.Volumes.By(v, fsm.ByNode, string(m.cfg.Node)) {
			for _, node := range x.Replicas {
				if !fsm.Members.Has(v, node) && m.settler(x) == m.cfg.Node {
					out = append(out, VolumeTrouble{Volume: x.ID, Kind: CopyLost, Node: node})
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil // the state is being closed, and so is the manager
	}
	return out
}

// troubles returns the problems of one volume.
func (v *volume) troubles(self fsm.NodeID) (out []VolumeTrouble) {
	add := func(kind TroubleKind, node fsm.NodeID, since time.Time, more qlog.Copy) {
		if since.IsZero() || time.Since(since) < troubleAfter {
			return
		}
		t := VolumeTrouble{Volume: v.id, Kind: kind, Node: node, Since: since, Behind: more.Behind}
		if more.Cause != nil {
			t.Cause = more.Cause.Error()
		}
		out = append(out, t)
	}
	since, cause := v.waits.told()
	add(WritesWait, self, since, qlog.Copy{Cause: cause})
	copies, stalled := v.log.Health()
	add(FlushesWait, self, stalled, qlog.Copy{})
	for _, c := range copies {
		if c.Cause != nil {
			add(CopyAway, c.Node, c.Since, c)
		} else {
			add(CopySilent, c.Node, c.Since, c)
		}
	}
	return out
}

// HealthOf asks another node for its Health.
func (m *Manager) HealthOf(ctx context.Context, node fsm.NodeID) (out []VolumeTrouble, err error) {
	if node == m.cfg.Node {
		return m.Health(), nil
	}
	resp, err := m.send(ctx, node, "health", nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, resp.Body.Close()) }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("volume health on node %s: status %d", node, resp.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, healthMax)).Decode(&out); err != nil {
		return nil, fmt.Errorf("volume health on node %s: %w", node, err)
	}
	return out, nil
}
