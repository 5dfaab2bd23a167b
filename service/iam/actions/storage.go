package actions

import (
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/blockdevice"
	"hive/fsm"
)

// createVolume has the condition keys of the volume as it will be, with what its snapshot and the defaults add.
func createVolume(r *request, in *sdk.CreateVolumeInput) {
	asked := blockdevice.Volume{Snapshot: r.snapshot(in.SnapshotId), Shape: blockdevice.Shape{
		Type: string(in.VolumeType), Size: in.Size, IOPS: in.Iops, Throughput: in.Throughput,
	}}
	var made fsm.Volume
	asked.Fill(&made)
	x := r.any("volume")
	x.facts = volumeFacts(made, r.encrypts(in.Encrypted, asked.Snapshot))
	r.need(x, tagsFor("volume", in.TagSpecifications), r.volumeKey(in.KmsKeyId),
		key("ec2:availabilityzone", given(in.AvailabilityZone, in.AvailabilityZoneId)...),
		key("ec2:volumeinitializationrate", given(in.VolumeInitializationRate)...))
	r.needEach("snapshot", given(in.SnapshotId))
	r.needTagging(in.TagSpecifications)
}

// encrypts tells whether a new volume or a copy of a snapshot will be encrypted.
func (r *request) encrypts(asked *bool, from fsm.Snapshot) bool {
	var settings fsm.EBSSettings
	if r.view != nil {
		settings, _ = fsm.EBSSettingsOf.Get(r.view, r.account())
	}
	return aws.ToBool(asked) || settings.Encrypt || len(from.Key) > 0
}

// volumeKey returns ec2:KmsKeyId with the key's id and ARN too, so that an alias does not get around a Deny.
func (r *request) volumeKey(name *string) []fact {
	if aws.ToString(name) == "" {
		return nil
	}
	arn := r.customerKey(name).arn
	return key("ec2:kmskeyid", *name, arn, lastOf(arn))
}

// volume returns a volume of the account.
func (r *request) volume(id *string) (x fsm.Volume, ok bool) {
	if r.view != nil {
		x, ok = fsm.Volumes.Get(r.view, fsm.VolumeID(aws.ToString(id)))
	}
	return x, ok && x.Account == r.account()
}

// detachVolume needs the permission on the volume's instance, also if the request does not name it.
func detachVolume(r *request, in *sdk.DetachVolumeInput) {
	r.need(r.one("volume", in.VolumeId))
	instances := chosen(aws.ToString(in.InstanceId))
	if x, ok := r.volume(in.VolumeId); ok && instances == nil {
		for _, a := range x.Attachments() {
			instances = append(instances, string(a.Instance))
		}
	}
	r.needEach("instance", instances)
}

func startSnapshot(r *request, in *ebs.StartSnapshotInput) {
	var tags []fact
	for _, tag := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	keys := slices.Concat(tags, key("ebs:description", given(in.Description)...), key("ebs:volumesize", given(in.VolumeSize)...),
		key("ebs:parentsnapshot", r.arnOf("snapshot", in.ParentSnapshotId)...))
	r.need(r.any("snapshot"), keys)
	if in.ParentSnapshotId != nil { // the new snapshot gives access to its blocks
		r.need(r.one("snapshot", in.ParentSnapshotId), keys)
	}
	if len(tags) > 0 {
		r.needAction("ec2:CreateTags", r.any("snapshot"), tags, key("ec2:createaction", "StartSnapshot"))
	}
}

// importImage needs that the caller may read the disks: there is no vmimport role that reads them in its place.
func importImage(r *request, in *sdk.ImportImageInput) {
	r.need(r.any("image"), imageFacts(r.account(), false), tagsFor("image", in.TagSpecifications))
	r.need(r.any("import-image-task"), tagsFor("import-image-task", in.TagSpecifications))
	for _, disk := range in.DiskContainers {
		r.needEach("snapshot", given(disk.SnapshotId))
	}
	for _, disk := range in.DiskContainers {
		r.needDisk(disk.UserBucket, disk.Url)
	}
	r.needTagging(in.TagSpecifications)
}

func importSnapshot(r *request, in *sdk.ImportSnapshotInput) {
	r.need(r.any("snapshot"), key("ec2:owner", r.caller.Account), tagsFor("snapshot", in.TagSpecifications))
	r.need(r.any("import-snapshot-task"), tagsFor("import-snapshot-task", in.TagSpecifications))
	if disk := in.DiskContainer; disk != nil {
		r.needDisk(disk.UserBucket, disk.Url)
	}
	r.needTagging(in.TagSpecifications)
}

// needDisk adds the object that a disk is imported from: s3://BUCKET/KEY, or a bucket and a key. The handler refuses a source
// that names no object or two.
func (r *request) needDisk(bucket *types.UserBucket, at *string) {
	object := r.needs.kind("s3", "object")
	if where := aws.ToString(at); where != "" {
		if u, err := url.Parse(where); err == nil && u.Scheme == "s3" {
			r.needRead(object.object(r.env, u.Host, strings.TrimPrefix(u.Path, "/"), ""))
		}
		if aws.ToString(valueOf(bucket).S3Bucket) == "" {
			return
		}
	}
	r.needRead(object.object(r.env, aws.ToString(valueOf(bucket).S3Bucket), aws.ToString(valueOf(bucket).S3Key), ""))
}

// needRead adds s3:GetObject, with the object's tags.
func (r *request) needRead(object target) {
	r.needAction("s3:GetObject", object)
	added := &r.out[len(r.out)-1]
	added.ObjectTags, added.SameAccount = true, true
}

// exportImage needs that the caller may write the file: there is no vmimport role that writes it in its place. The id in the object's
// name is drawn later.
func exportImage(r *request, in *sdk.ExportImageInput) {
	r.need(r.any("export-image-task"), tagsFor("export-image-task", in.TagSpecifications))
	r.need(r.one("image", in.ImageId))
	to := valueOf(in.S3ExportLocation)
	name := aws.ToString(to.S3Prefix) + "export-ami-*." + strings.ToLower(string(in.DiskImageFormat))
	r.needAction("s3:PutObject", r.needs.kind("s3", "object").object(r.env, aws.ToString(to.S3Bucket), name, ""))
	r.out[len(r.out)-1].SameAccount = true
	r.needTagging(in.TagSpecifications)
}

func cancelImportTask(r *request, in *sdk.CancelImportTaskInput) {
	r.need(r.byID(aws.ToString(in.ImportTaskId)))
}
