package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/shard"
)

// savedBlobs implements archive.Blobs.
type savedBlobs struct{ *shard.Store }

func (s savedBlobs) KeyHash(ctx context.Context, ref fsm.BlobRef) ([32]byte, error) {
	return s.KeyOf(ctx, ref)
}

func (savedBlobs) Gone(err error) bool {
	return errors.Is(err, shard.ErrLost) || errors.Is(err, shard.ErrNotFound)
}

// saveData sends the content for the backup with a name. See archive.Options.
type saveData func(ctx context.Context, name string) (*archive.Data, error)

// sendData starts to back up the data of objects and volumes. Blobs are sent before the snapshot, so those deleted soon
// after it are included. finish sends the blobs added since. late lists the volumes with an outdated checkpoint.
func (m *Manager) sendData(
	ctx context.Context, to archive.Store, plan fsm.BackupPlan, progress func(string),
) (finish saveData, late []admin.LateVolume, err error) {
	store, err := m.cfg.Store.Wait(ctx)
	if err != nil {
		return nil, nil, err
	}
	sender, err := archive.NewSender(ctx, to, plan.Recipient, m.cfg.Spool)
	if err != nil {
		return nil, nil, err
	}
	progress("sending object and volume data")
	from := savedBlobs{store}
	if err := sender.Send(ctx, from, progress); err != nil {
		return nil, nil, err
	}
	progress("checkpointing volumes")
	if late, err = m.checkpointVolumes(ctx); err != nil {
		return nil, nil, err
	}
	if err := sender.Send(ctx, from, progress); err != nil { // the checkpoints' chunks, before they are replaced
		return nil, nil, err
	}
	return func(ctx context.Context, name string) (*archive.Data, error) {
		if err := sender.Send(ctx, from, progress); err != nil {
			return nil, err
		}
		return sender.List(ctx, name)
	}, late, nil
}

// checkpointTimeout is how long a backup waits for the checkpoints of all volumes.
const checkpointTimeout = 10 * time.Minute

// checkpointVolumes checkpoints all open volumes. It returns those for which only an earlier checkpoint exists.
func (m *Manager) checkpointVolumes(ctx context.Context) (late []admin.LateVolume, err error) {
	volumes, err := m.cfg.Volumes.Wait(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()
	owned := map[fsm.NodeID][]fsm.VolumeID{} // volumes whose logs may have more than their maps
	err = m.cfg.Control.View(func(v *fsm.View) error {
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
			some, err := m.checkpointVolumesOn(ctx, volumes, node, ids)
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

func (m *Manager) checkpointVolumesOn(
	ctx context.Context, volumes *ebs.Manager, node fsm.NodeID, ids []fsm.VolumeID,
) ([]ebs.Unsaved, error) {
	if node == "" {
		return nil, errors.New("no node has it open yet, and its log has not been checkpointed")
	}
	if node != m.cfg.Node && !m.cfg.Alive(node) {
		return nil, errors.New("node " + string(node) + ", which has it open, is not responding")
	}
	return volumes.Save(ctx, node)
}
