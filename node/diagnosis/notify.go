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
		test := fmt.Sprintf("See `hive notification-target list`, and try it with `hive notification-target test %s`.", name)
		if b.Waiting > 0 && d.now.Sub(b.Since) > slowTarget {
			why := ""
			if b.Problem != "" {
				why = ": " + b.Problem
			}
			d.add(fmt.Sprintf("%s for the target %s%s.", verb(int(b.Waiting), "event notification", "waits", "wait"), name, why),
				"They are sent again by themselves. After 3 days, or if they are too many, the oldest are dropped.", test)
		}
		if b.Dropped > 0 && d.now.Sub(b.Last) < recentDrop {
			d.add(fmt.Sprintf("%s for the target %s, the last at %s.", verb(int(b.Dropped), "event notification", "was dropped", "were dropped"), name, b.Last.Format(time.RFC3339)),
				"The target does not know of these changes.", test)
		}
	}
	if d.Untold > 0 {
		d.add(fmt.Sprintf("Objects changed faster than notifications could be sent: no target was told of %s.", words.Plural(int(d.Untold), "change")),
			"The targets do not know of these changes.", "Compare their state with a listing of the buckets.")
	}
}
