package fsm

import (
	"slices"
	"strings"
)

// The functions in this file are the Watch functions of the tables of resources: they count quotas and record notices.
// Sources, detail types and details are from "Amazon EC2 events", "EBS events" and "Amazon S3 events" in the
// EventBridge documentation where AWS has an event. The others are Hive's own and have "Hive" in the detail type.

const RegionMark = "REGION" // placeholder for the region in Notice.Resources

func EC2ARN(account AccountID, resource string) string {
	return "arn:aws:ec2:" + RegionMark + ":" + string(account) + ":" + resource
}

func watchInstance(w *Writer, id InstanceID, old, now *Instance) {
	account := Either(old, now).Account
	there := func(i *Instance) (instances, vcpus int64) {
		if i == nil || i.State == InstanceTerminated {
			return 0, 0
		}
		if i.Runs() {
			return 1, int64(i.VCPUs)
		}
		return 1, 0
	}
	i0, c0 := there(old)
	i1, c1 := there(now)
	w.AddUsage(account, QuotaInstances, i1-i0)
	w.AddUsage(account, QuotaVCPUs, c1-c0)
	if now == nil || old != nil && old.State == now.State {
		return
	}
	updateSpotRequest(w, now)
	w.Publish(Notice{
		Source: "aws.ec2", DetailType: "EC2 Instance State-change Notification", Account: account,
		Resources: []string{EC2ARN(account, "instance/"+string(id))},
		Detail:    map[string]string{"instance-id": string(id), "state": now.State},
	})
}

// checkLaunchQuotas refuses instances that would exceed a quota of their account, or whose new interfaces would (ErrLimit).
func checkLaunchQuotas(v *View, instances []Instance, interfaces int) error {
	if len(instances) == 0 {
		return nil
	}
	var vcpus int64
	for _, i := range instances {
		vcpus += int64(i.VCPUs)
	}
	account := instances[0].Account
	if err := checkQuota(v, account, QuotaInstances, int64(len(instances))); err != nil {
		return err
	}
	if err := checkQuota(v, account, QuotaVCPUs, vcpus); err != nil {
		return err
	}
	return checkQuota(v, account, QuotaInterfaces, int64(interfaces))
}

// checkVolumeQuotas refuses volumes that would exceed a quota of their account (ErrLimit).
func checkVolumeQuotas(v *View, volumes ...Volume) error {
	if len(volumes) == 0 {
		return nil
	}
	var size int64
	for _, x := range volumes {
		size += x.Size
	}
	if err := checkQuota(v, volumes[0].Account, QuotaVolumes, int64(len(volumes))); err != nil {
		return err
	}
	return checkQuota(v, volumes[0].Account, QuotaVolumeGiB, size)
}

func watchVolume(w *Writer, id VolumeID, old, now *Volume) {
	x := Either(old, now)
	if x.Builder != "" || x.RecycledBy != "" {
		return // a hidden volume has no events
	}
	var before, after int64
	if old != nil {
		before = old.Size
	}
	if now != nil {
		after = now.Size
	}
	w.AddUsage(x.Account, QuotaVolumeGiB, after-before)
	if event := volumeEvent(old, now); event != "" {
		w.Publish(Notice{
			Source: "aws.ec2", DetailType: "EBS Volume Notification", Account: x.Account,
			Resources: []string{EC2ARN(x.Account, "volume/"+string(id))},
			Detail:    map[string]string{"event": event, "result": volumeResults[event], "cause": "", "request-id": w.origin.Request},
		})
	}
}

var volumeResults = map[string]string{
	"createVolume": "available", "deleteVolume": "deleted", "attachVolume": "attached", "detachVolume": "detached",
	"modifyVolume": "completed",
}

// modified returns when the last modification of a volume ended, or 0.
func modified(x *Volume) int64 {
	if x.Modification == nil {
		return 0
	}
	return x.Modification.Ended
}

// volumeEvent returns EC2's event for a change of a volume's record, or "" when there is none.
func volumeEvent(old, now *Volume) string {
	attached := func(a Attachment) bool {
		before, had := old.For(a.Instance)
		return a.State == Attached && (!had || before.Attachment.State != Attached)
	}
	switch {
	case old == nil:
		return "createVolume"
	case now == nil:
		return "deleteVolume"
	case slices.ContainsFunc(now.Attachments(), attached):
		return "attachVolume"
	case len(now.Attachments()) < len(old.Attachments()):
		return "detachVolume"
	case modified(now) != 0 && modified(now) != modified(old):
		return "modifyVolume"
	}
	return ""
}

func watchSnapshot(w *Writer, id SnapshotID, old, now *Snapshot) {
	s := Either(old, now)
	event, result := "createSnapshot", ""
	if strings.HasPrefix(w.origin.Op, "Copy") || s.Recoded {
		event = "copySnapshot"
	}
	switch {
	case s.RecycledBy != "":
		return // its deletion has been told
	case now == nil:
		event, result = "deleteSnapshot", "succeeded"
	case now.State == SnapshotPending || old != nil && old.State == now.State:
		return
	case now.State == SnapshotCompleted:
		result = "succeeded"
	default:
		result = "failed"
	}
	arn := "arn:aws:ec2:" + RegionMark + "::snapshot/" + string(id)
	w.Publish(Notice{
		Source: "aws.ec2", DetailType: "EBS Snapshot Notification", Account: s.Account, Resources: []string{arn},
		Detail: map[string]string{
			"event": event, "result": result, "cause": s.Message, "request-id": w.origin.Request, "snapshot_id": arn,
			"source": EC2ARN(s.Account, "volume/"+string(s.Volume)),
		},
	})
}

func watchImage(w *Writer, id ImageID, old, now *Image) {
	i := Either(old, now)
	state := "available"
	switch {
	case now == nil:
		state = "deregistered"
	case old != nil:
		return
	}
	w.Publish(Notice{
		Source: "aws.ec2", DetailType: "EC2 AMI State Change", Account: i.Account,
		Resources: []string{"arn:aws:ec2:" + RegionMark + "::image/" + string(id)},
		Detail:    map[string]string{"ImageId": string(id), "State": state, "ErrorMessage": "", "RequestId": w.origin.Request},
	})
}

func changeOf[V any](old, now *V) string {
	switch {
	case old == nil:
		return "created"
	case now == nil:
		return "deleted"
	}
	return "changed"
}

// tellChange records a notice about a resource for which AWS has no event.
func (w *Writer) tellChange(source, what string, account AccountID, arn, id, change string) {
	w.Publish(Notice{
		Source: source, DetailType: "Hive " + what + " Change", Account: account, Resources: []string{arn},
		Detail: map[string]string{"id": id, "change": change},
	})
}

func watchBucket(w *Writer, name BucketName, old, now *Bucket) {
	b := Either(old, now)
	if old != nil && now != nil {
		return // the steps of a deletion are not events
	}
	w.tellChange("aws.s3", "Bucket", b.Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchBucketPolicy(w *Writer, name BucketName, old, now *BucketPolicy) {
	w.tellChange("aws.s3", "Bucket Policy", Either(old, now).Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchPublicAccessBlock(w *Writer, name BucketName, old, now *PublicAccessBlock) {
	w.tellChange("aws.s3", "Public Access Block", Either(old, now).Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchBucketAccess(w *Writer, name BucketName, old, now *BucketAccess) {
	w.tellChange("aws.s3", "Bucket Access", Either(old, now).Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchBucketSettings(w *Writer, name BucketName, old, now *BucketSettings) {
	w.tellChange("aws.s3", "Bucket Settings", Either(old, now).Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchBucketConfig(w *Writer, key BucketConfigKey, old, now *BucketConfig) {
	if now == nil {
		InventoryRuns.Delete(w, key)
	}
	name, _, _ := key.Split()
	w.tellChange("aws.s3", "Bucket Configuration", Either(old, now).Owner, name.Resource(), string(name), changeOf(old, now))
}

func watchMember(w *Writer, id NodeID, old, now *Member) {
	if old != nil && now != nil && old.Addr == now.Addr && old.Version == now.Version && old.Suffrage == now.Suffrage {
		return // only the acknowledged epoch changed
	}
	m := Either(old, now)
	w.Publish(Notice{
		Source: "hive.cluster", DetailType: "Hive Node Change",
		Detail: map[string]string{
			"node_id": string(id), "change": changeOf(old, now), "addr": m.Addr, "zone": m.Zone, "version": m.Version, "suffrage": m.Suffrage,
		},
	})
}
