package diagnosis

import (
	"fmt"
	"strings"
)

// lostRemedy is the remedy for objects with too few shards.
const lostRemedy = "`hive unreadable` lists them. Bring nodes back that may have their shards, or copy them from a " +
	"backup with `hive backup fill`. Otherwise write them again or delete them."

// unfilled reports whether content is missing because the cluster was just restored.
func (d *diagnosis) unfilled() bool { return d.Restored != nil && d.Restored.Unfilled }

// restored reports the steps that are left after a restore.
func (d *diagnosis) restored() {
	r := d.Restored
	if r == nil {
		return
	}
	if r.Unfilled {
		do := "When all nodes have joined, run `hive backup fill --from PLACE --key FILE`."
		if !r.HasData {
			do = "The backup was made without --data. If another one has the content, name it to `hive backup fill`."
		}
		d.add(fmt.Sprintf("This cluster is restored from a backup of %s, and its content is not back yet.", r.From),
			"Objects, volumes and snapshots without content cannot be read.", do+" `hive unreadable` lists what is missing.")
	}
	if len(r.Suspended) > 0 {
		d.add(fmt.Sprintf("This cluster is in standby, because its original %s may still run.", r.From),
			"Suspended: "+strings.Join(r.Suspended, ", ")+".",
			"If the original is gone for good, run `hive backup promote`. In a drill, leave it so.")
	}
}

// lostPartitions reports partitions that have lost more nodes than their profile tolerates.
func (d *diagnosis) lostPartitions() {
	if p := d.Places; p != nil && p.Lost > 0 && !d.unfilled() {
		d.add(fmt.Sprintf("%s lost too many shards with the removed nodes.", verb(p.Lost, "partition", "has", "have")),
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
