package diagnosis

import (
	"fmt"
	"time"
)

// backupSlack is how late a backup may be, for it takes time and is tried again.
const backupSlack = 10 * time.Minute

// backups finds out whether the schedule of the backups is kept.
func (d *diagnosis) backups() {
	b := d.Backup
	if b == nil {
		return
	}
	every := time.Duration(b.Every) * time.Second
	last := "There is no backup yet."
	if !b.Done.IsZero() {
		last = fmt.Sprintf("The last one is of %s.", b.Done.Format(time.RFC3339))
	}
	switch {
	case b.Suspended:
		d.add(fmt.Sprintf("Backups are suspended: %s belongs to the cluster from which this one was restored.", b.To), last,
			"If that cluster is gone for good, run `hive backup promote`. Otherwise name another place with "+
				"`hive backup schedule --every 1h --to PLACE`.")
	case !b.Failed.IsZero():
		d.add(fmt.Sprintf("No backup gets to %s: %s.", b.To, b.Cause), last, "It is tried again by itself. `hive backup create` tries it now.")
	case !b.Done.IsZero() && d.now.Sub(b.Done) > every+backupSlack:
		d.add(fmt.Sprintf("The backup to %s is overdue: there should be one every %s.", b.To, every), last, "`hive backup create` writes one now, or tells why it cannot.")
	}
}
