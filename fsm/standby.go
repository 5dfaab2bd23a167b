package fsm

import "slices"

// Restoration describes a cluster that was restored from a backup.
type Restoration struct {
	From ClusterID `cbor:"1,keyasint,omitempty"`
	// Standby is set until an operator promotes the cluster. The original may still run, so the cluster leaves alone
	// what they share: targets of replication and notifications, an external NATS, routers and public addresses.
	Standby bool `cbor:"2,keyasint,omitempty"`
	// Unfilled is set until the content of all objects and volumes is back or deleted.
	Unfilled bool `cbor:"3,keyasint,omitempty"`
	HasData  bool `cbor:"4,keyasint,omitempty"` // the backup has content
}

// InStandby reports whether the cluster is restored and not promoted.
func InStandby(v *View) bool {
	c, _ := TheCluster(v)
	return c.Restored.Standby
}

// suspendBackups keeps a restored cluster away from the original's backup place.
func suspendBackups(w *Writer) {
	p := BackupPlanOf(&w.View)
	if p.To.Directory == "" && p.To.Bucket == "" {
		return
	}
	p.Remember(p.To)
	p.Suspended, p.Last, p.Done, p.Size, p.Failed, p.Cause = true, "", 0, 0, 0, ""
	BackupPlans.Put(w, backupKey, p)
}

// maxUsedDirectories bounds BackupPlan.Used.
const maxUsedDirectories = 32

// Remember records that the cluster has claimed a place. It needs level 3.
func (p *BackupPlan) Remember(place BackupPlace) {
	if place.Directory != "" && !slices.Contains(p.Used, place.Directory) {
		p.Used = slices.Concat(p.Used[max(0, len(p.Used)+1-maxUsedDirectories):], []string{place.Directory})
	}
}

// HasUsed reports whether a directory is known to have had files of the cluster.
func (p BackupPlan) HasUsed(directory string) bool {
	return slices.Contains(p.Used, directory) || directory == p.To.Directory && p.Last != ""
}
