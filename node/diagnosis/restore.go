package diagnosis

import (
	"fmt"
	"strings"
)

// lostRemedy is the remedy for objects with too few shards.
const lostRemedy = "`hive unreadable` lists them. Bring nodes back that may have their shards, " +
	"or restore them from a backup with `hive backup fill`. Otherwise rewrite or delete them."

// unfilled reports whether content is missing because the cluster was just restored.
func (d *diagnosis) unfilled() bool { return d.Restored != nil && d.Restored.Unfilled }

// restored reports the steps that are left after a restore.
func (d *diagnosis) restored() {
	r := d.Restored
	if r == nil {
		return
	}
	if r.Unfilled {
		do := "When all nodes have joined, run `hive backup fill --from LOCATION --key FILE`."
		if !r.HasData {
			do = "The backup was created without --data. If another backup has the data, pass it to `hive backup fill`."
		}
		d.add("unfilled",
			fmt.Sprintf("This cluster was restored from a backup of %s, but its data has not been copied yet.", r.From),
			"Objects, volumes and snapshots cannot be read until their data is restored.",
			do+" `hive unreadable` lists what is missing.")
	}
	if len(r.Suspended) > 0 {
		d.add("standby", fmt.Sprintf("This cluster is in standby, because its original %s may still be running.", r.From),
			"Suspended: "+strings.Join(r.Suspended, ", ")+".",
			"If the original is permanently lost, run `hive backup promote`. In a drill, no action is needed.")
	}
}

// lostPartitions reports partitions that have lost more nodes than their profile tolerates.
func (d *diagnosis) lostPartitions() {
	if p := d.Places; p != nil && p.Lost > 0 && !d.unfilled() {
		d.add("lost-partitions",
			fmt.Sprintf("%s lost too many shards with the removed nodes.", verb(p.Lost, "partition", "has", "have")),
			"Objects and volumes that were stored there cannot be read.", lostRemedy)
	}
}

// unlessLost returns a text about reduced redundancy, or "" if it would play down a loss.
func (d *diagnosis) unlessLost(costs string) string {
	if d.Places.Lost > 0 {
		return ""
	}
	return costs
}
