package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

// saveVolumesWithin is how long a backup waits for the checkpoints of all volumes.
const saveVolumesWithin = 10 * time.Minute

// saveVolumes has all nodes write checkpoints of the volumes that they have open. It returns the volumes of which the backup has only an
// earlier checkpoint.
func (n *Node) saveVolumes(ctx context.Context) (late []admin.LateVolume, err error) {
	volumes, err := n.guests.volumes.Wait(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, saveVolumesWithin)
	defer cancel()
	owned := map[fsm.NodeID][]fsm.VolumeID{} // volumes whose logs may have more than their maps
	err = n.control.View(func(v *fsm.View) error {
		for id, x := range fsm.Volumes.Scan(v, "") {
			if x.Dirty {
				owned[x.Owner] = append(owned[x.Owner], id)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards late
	var work supervise.WaitGroup
	for node, ids := range owned {
		work.Go(func() {
			some, err := n.saveVolumesOf(ctx, volumes, node, ids)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				for _, id := range ids {
					late = append(late, admin.LateVolume{Volume: string(id), Cause: err.Error()})
				}
			}
			for _, u := range some {
				late = append(late, admin.LateVolume{Volume: string(u.Volume), Cause: u.Cause})
			}
		})
	}
	work.Wait()
	return late, nil
}

func (n *Node) saveVolumesOf(ctx context.Context, volumes *ebs.Manager, node fsm.NodeID, ids []fsm.VolumeID) ([]ebs.Unsaved, error) {
	if node == "" {
		return nil, errors.New("no node has it open yet, and its log is still to be written into its map")
	}
	if node != n.cfg.Node && !n.alive(node) {
		return nil, errors.New("node " + string(node) + ", which has it open, does not answer")
	}
	return volumes.Save(ctx, node)
}
