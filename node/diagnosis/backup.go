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
	last := "No backup exists yet."
	if !b.Done.IsZero() {
		last = fmt.Sprintf("The last backup is from %s.", b.Done.Format(time.RFC3339))
	}
	switch {
	case b.Suspended:
		d.add("backups-suspended",
			fmt.Sprintf("Backups are suspended: %s belongs to the cluster from which this one was restored.", b.To), last,
			"If that cluster is permanently lost, run `hive backup promote`. "+
				"Otherwise set another location with `hive backup schedule --every 1h --to LOCATION`.")
	case !b.Failed.IsZero():
		d.add("backups-failing", fmt.Sprintf("Backups to %s are failing: %s.", b.To, b.Cause), last,
			"The backup is retried automatically. Run `hive backup create` to retry now.")
	case !b.Done.IsZero() && d.now.Sub(b.Done) > every+backupSlack:
		d.add("backups-failing", fmt.Sprintf("The backup to %s is overdue: it is scheduled every %s.", b.To, every), last,
			"Run `hive backup create` to back up now or see the error.")
	}
}
