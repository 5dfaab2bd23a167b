package node

import (
	"context"
	"errors"
	"time"

	"hive/internal/tick"
	"hive/s3"
	"hive/service/cloudwatch"
	"hive/service/cloudwatch/points"
)

// sizeLook is the time between two looks whether a new day has begun.
const sizeLook = time.Minute

// measureBuckets gives CloudWatch the sizes of all buckets once a day (UTC) while this node leads the control group.
func (n *Node) measureBuckets(objects *s3.Service) func(context.Context) error {
	return func(ctx context.Context) error {
		for done := (time.Time{}); ; {
			if day := n.clock.Now().UTC().Truncate(24 * time.Hour); day.After(done) && n.control.IsLeader() {
				if err := n.sizeBuckets(ctx, objects, day); err == nil {
					done = day
				} else if ctx.Err() == nil {
					n.log.Warn("the sizes of buckets are not measured yet", "err", err)
				}
			}
			select {
			case <-tick.After(sizeLook):
			case <-ctx.Done():
				return nil
			}
		}
	}
}

func (n *Node) sizeBuckets(ctx context.Context, objects *s3.Service, day time.Time) error {
	all, err := objects.Sizes(ctx)
	if err != nil {
		return err
	}
	for name, b := range all {
		found := cloudwatch.Stored(string(b.Owner), string(name), day, b.Objects, b.Bytes)
		known, err := n.watch.points.Read(ctx, found[0].Series, day.Unix(), day.Unix()+60, 60)
		if err != nil {
			return err
		}
		if len(known.Found) > 0 {
			continue // by the leader before
		}
		if err := n.watch.points.Put(ctx, found); err != nil && !errors.Is(err, points.ErrOneCopy) {
			return err
		}
	}
	return nil
}
