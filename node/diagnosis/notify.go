package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"hive/internal/words"
)

const (
	slowTarget = time.Minute    // how long messages may wait for a target without being a problem
	recentDrop = 24 * time.Hour // how long dropped messages are shown
)

// notifications reports the targets that do not take the event notifications of buckets.
func (d *diagnosis) notifications() {
	for _, name := range slices.Sorted(maps.Keys(d.Backlogs)) {
		b := d.Backlogs[name]
		test := fmt.Sprintf("See `hive notification-target list`, "+
			"and test the target with `hive notification-target test %s`.", name)
		if b.Waiting > 0 && d.now.Sub(b.Since) > slowTarget {
			why := ""
			if b.Problem != "" {
				why = ": " + b.Problem
			}
			d.add(id("notifications-pending", name),
				fmt.Sprintf("%s pending for target %s%s.", verb(int(b.Waiting), "event notification", "is", "are"), name, why),
				"Delivery is retried automatically. The oldest are dropped after 3 days or when the queue is full.", test)
		}
		if b.Dropped > 0 && d.now.Sub(b.Last) < recentDrop {
			d.add(id("notifications-dropped", name), fmt.Sprintf("%s for target %s, most recently at %s.",
				verb(int(b.Dropped), "event notification", "was dropped", "were dropped"), name, b.Last.Format(time.RFC3339)),
				"The target was not notified of these changes.", test)
		}
	}
	if d.Untold > 0 {
		d.add("notifications-skipped",
			fmt.Sprintf("Objects changed faster than notifications could be sent: none were sent for %s.",
				words.Plural(int(d.Untold), "change")),
			"The targets were not notified of these changes.", "Compare their state with a listing of the buckets.")
	}
}
