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
func createVolume(r *Request, in *sdk.CreateVolumeInput) {
	asked := blockdevice.Volume{Snapshot: r.snapshot(in.SnapshotId), Shape: blockdevice.Shape{
		Type: string(in.VolumeType), Size: in.Size, IOPS: in.Iops, Throughput: in.Throughput,
	}}
	var made fsm.Volume
	asked.Fill(&made)
	x := r.AnyEC2("volume")
	x.Facts = volumeFacts(made, r.encrypts(in.Encrypted, asked.Snapshot))
	r.Need(x, tagsFor("volume", in.TagSpecifications), r.volumeKey(in.KmsKeyId),
		Key("ec2:availabilityzone", Given(in.AvailabilityZone, in.AvailabilityZoneId)...),
		Key("ec2:volumeinitializationrate", Given(in.VolumeInitializationRate)...))
	r.NeedEach("snapshot", Given(in.SnapshotId))
	r.needTagging(in.TagSpecifications)
}

// encrypts tells whether a new volume or a copy of a snapshot will be encrypted.
func (r *Request) encrypts(asked *bool, from fsm.Snapshot) bool {
	var settings fsm.EBSSettings
	if r.View != nil {
		settings, _ = fsm.EBSSettingsOf.Get(r.View, r.Account())
	}
	return aws.ToBool(asked) || settings.Encrypt || len(from.Key) > 0
}

// volumeKey returns ec2:KmsKeyId with the key's id and ARN too, so that an alias does not get around a Deny.
func (r *Request) volumeKey(name *string) []Fact {
	if aws.ToString(name) == "" {
		return nil
	}
	arn := r.CustomerKey(name).ARN
	return Key("ec2:kmskeyid", *name, arn, LastOf(arn))
}

// volume returns a volume of the account.
func (r *Request) volume(id *string) (x fsm.Volume, ok bool) {
	if r.View != nil {
		x, ok = fsm.Volumes.Get(r.View, fsm.VolumeID(aws.ToString(id)))
	}
	return x, ok && x.Account == r.Account()
}

// detachVolume needs the permission on the volume's instance, also if the request does not name it.
func detachVolume(r *Request, in *sdk.DetachVolumeInput) {
	r.Need(r.EC2("volume", in.VolumeId))
	instances := Chosen(aws.ToString(in.InstanceId))
	if x, ok := r.volume(in.VolumeId); ok && instances == nil {
		for _, a := range x.Attachments() {
			instances = append(instances, string(a.Instance))
		}
	}
	r.NeedEach("instance", instances)
}

func startSnapshot(r *Request, in *ebs.StartSnapshotInput) {
	var tags []Fact
	for _, tag := range in.Tags {
		tags = append(tags, RequestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	keys := slices.Concat(tags, Key("ebs:description", Given(in.Description)...), Key("ebs:volumesize", Given(in.VolumeSize)...),
		Key("ebs:parentsnapshot", r.arnOf("snapshot", in.ParentSnapshotId)...))
	r.Need(r.AnyEC2("snapshot"), keys)
	if in.ParentSnapshotId != nil { // the new snapshot gives access to its blocks
		r.Need(r.EC2("snapshot", in.ParentSnapshotId), keys)
	}
	if len(tags) > 0 {
		r.NeedAction("ec2:CreateTags", r.AnyEC2("snapshot"), tags, Key("ec2:createaction", "StartSnapshot"))
	}
}

// importImage needs that the caller may read the disks: there is no vmimport role that reads them in its place.
func importImage(r *Request, in *sdk.ImportImageInput) {
	r.Need(r.AnyEC2("image"), imageFacts(r.Account(), false), tagsFor("image", in.TagSpecifications))
	r.Need(r.AnyEC2("import-image-task"), tagsFor("import-image-task", in.TagSpecifications))
	for _, disk := range in.DiskContainers {
		r.NeedEach("snapshot", Given(disk.SnapshotId))
	}
	for _, disk := range in.DiskContainers {
		r.needDisk(disk.UserBucket, disk.Url)
	}
	r.needTagging(in.TagSpecifications)
}

func importSnapshot(r *Request, in *sdk.ImportSnapshotInput) {
	r.Need(r.AnyEC2("snapshot"), Key("ec2:owner", r.Caller.Account), tagsFor("snapshot", in.TagSpecifications))
	r.Need(r.AnyEC2("import-snapshot-task"), tagsFor("import-snapshot-task", in.TagSpecifications))
	if disk := in.DiskContainer; disk != nil {
		r.needDisk(disk.UserBucket, disk.Url)
	}
	r.needTagging(in.TagSpecifications)
}

// needDisk adds the object that a disk is imported from: s3://BUCKET/KEY, or a bucket and a key. The handler refuses a source
// that names no object or two.
func (r *Request) needDisk(bucket *types.UserBucket, at *string) {
	object := r.needs.kind("s3", "object")
	if where := aws.ToString(at); where != "" {
		if u, err := url.Parse(where); err == nil && u.Scheme == "s3" {
			r.needRead(object.object(r.env, u.Host, strings.TrimPrefix(u.Path, "/"), ""))
		}
		if aws.ToString(ValueOf(bucket).S3Bucket) == "" {
			return
		}
	}
	r.needRead(object.object(r.env, aws.ToString(ValueOf(bucket).S3Bucket), aws.ToString(ValueOf(bucket).S3Key), ""))
}

// needRead adds s3:GetObject, with the object's tags.
func (r *Request) needRead(object Target) {
	r.NeedAction("s3:GetObject", object)
	added := &r.out[len(r.out)-1]
	added.ObjectTags, added.SameAccount = true, true
}

// exportImage needs that the caller may write the file: there is no vmimport role that writes it in its place. The id in the object's
// name is drawn later.
func exportImage(r *Request, in *sdk.ExportImageInput) {
	r.Need(r.AnyEC2("export-image-task"), tagsFor("export-image-task", in.TagSpecifications))
	r.Need(r.EC2("image", in.ImageId))
	to := ValueOf(in.S3ExportLocation)
	name := aws.ToString(to.S3Prefix) + "export-ami-*." + strings.ToLower(string(in.DiskImageFormat))
	r.NeedAction("s3:PutObject", r.needs.kind("s3", "object").object(r.env, aws.ToString(to.S3Bucket), name, ""))
	r.out[len(r.out)-1].SameAccount = true
	r.needTagging(in.TagSpecifications)
}

func cancelImportTask(r *Request, in *sdk.CancelImportTaskInput) {
	r.Need(r.byID(aws.ToString(in.ImportTaskId)))
}
