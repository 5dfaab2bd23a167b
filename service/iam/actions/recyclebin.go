package actions

import "hive/fsm"

// findRetentionRule finds a rule of Recycle Bin.
func findRetentionRule(v *fsm.View, owner fsm.AccountID, identifier string) (record, bool) {
	x, ok := fsm.RetentionRules.Get(v, fsm.RetentionRuleID(fsm.RetentionRulePrefix+identifier))
	if !ok || x.Account != owner {
		return record{}, false
	}
	kind := map[string]string{"volume": "EBS_VOLUME", "snapshot": "EBS_SNAPSHOT", "image": "EC2_IMAGE"}[x.Type]
	return record{tags: x.Tags, facts: []fact{{"rbin:attribute/resourcetype", kind}}}, true
}

func retentionRuleByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	return findRetentionRule(v, owner, lastOf(arn))
}

// findRecycled finds a resource in the recycle bin, with the tags that it had.
func findRecycled(v *fsm.View, owner fsm.AccountID, id string) (record, bool) {
	x, ok := fsm.RecycleBin.Get(v, id)
	if !ok || x.Account != owner {
		return record{}, false
	}
	r := record{tags: x.Tags}
	if volume, ok := fsm.Volumes.Get(v, fsm.VolumeID(id)); ok {
		r.facts = append(volumeFacts(volume, len(volume.Key) > 0), fact{"ec2:availabilityzone", volume.Zone})
	} else if snapshot, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(id)); ok {
		r.facts = snapshotFacts(snapshot, owner)
	} else if x.Image != nil {
		r.facts = imageFacts(owner, x.Image.Public)
	}
	return r, true
}
