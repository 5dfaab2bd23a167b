package actions

import "hive/fsm"

// findRetentionRule finds a rule of Recycle Bin.
func findRetentionRule(v *fsm.View, owner fsm.AccountID, identifier string) (Record, bool) {
	x, ok := fsm.RetentionRules.Get(v, fsm.RetentionRuleID(fsm.RetentionRulePrefix+identifier))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	kind := map[string]string{"volume": "EBS_VOLUME", "snapshot": "EBS_SNAPSHOT", "image": "EC2_IMAGE"}[x.Type]
	return Record{Tags: x.Tags, Facts: []Fact{{"rbin:attribute/resourcetype", kind}}}, true
}

func retentionRuleByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	return findRetentionRule(v, owner, LastOf(arn))
}

// findRecycled finds a resource in the recycle bin, with the tags that it had.
func findRecycled(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.RecycleBin.Get(v, id)
	if !ok || x.Account != owner {
		return Record{}, false
	}
	r := Record{Tags: x.Tags}
	if volume, ok := fsm.Volumes.Get(v, fsm.VolumeID(id)); ok {
		r.Facts = append(volumeFacts(volume, len(volume.Key) > 0), Fact{"ec2:availabilityzone", volume.Zone})
	} else if snapshot, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(id)); ok {
		r.Facts = snapshotFacts(snapshot, owner)
	} else if x.Image != nil {
		r.Facts = imageFacts(owner, x.Image.Public)
	}
	return r, true
}
