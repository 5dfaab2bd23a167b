package batch

import (
	"reflect"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
)

// newOrder checks a request and returns what the job has to do. The protocol has checked lengths, patterns and required members.
func newOrder(c *principal.Caller, in *s3control.CreateJobInput) (*order, error) {
	o := &order{
		Operation: in.Operation, Report: in.Report, Manifest: in.Manifest, Role: aws.ToString(in.RoleArn), Description: in.Description,
		Confirm: aws.ToBool(in.ConfirmationRequired),
	}
	if principal.AccountOf(o.Role) != c.Account {
		return nil, invalidRequest.says("The role must belong to the account of the job.")
	}
	for _, check := range []func() error{o.checkOperation, o.checkReport} {
		if err := check(); err != nil {
			return nil, err
		}
	}
	generator, _ := in.ManifestGenerator.(*types.JobManifestGeneratorMemberS3JobManifestGenerator)
	if (in.Manifest == nil) == (generator == nil) {
		return nil, invalidRequest.says("Exactly one of Manifest and ManifestGenerator must be specified.")
	}
	if generator != nil {
		o.Generator = &generator.Value
		return o, o.checkGenerator()
	}
	return o, o.checkManifest()
}

// refusedOperations need services of AWS that Hive does not have.
var refusedOperations = map[string]string{
	"LambdaInvoke":             "Hive does not support Lambda.",
	"S3UpdateObjectEncryption": "Copy the objects with S3PutObjectCopy and an SSEAlgorithm instead.",
}

// name returns the name of the operation, or "" if there is not exactly one.
func (o *order) name() (name string) {
	if o.Operation == nil {
		return ""
	}
	v := reflect.ValueOf(o.Operation).Elem()
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() || v.Field(i).IsNil() {
			continue
		}
		if name != "" {
			return ""
		}
		name = f.Name
	}
	return name
}

func (o *order) checkOperation() error {
	name, op := o.name(), o.Operation
	if name == "" {
		return invalidRequest.says("Operation must have exactly one member.")
	}
	if why := refusedOperations[name]; why != "" {
		return notImplemented.says("%s is not supported in jobs of S3 Batch Operations. %s", name, why)
	}
	switch name {
	case "S3PutObjectCopy":
		return checkCopy(op.S3PutObjectCopy)
	case "S3PutObjectTagging":
		return checkTagSet(op.S3PutObjectTagging.TagSet)
	case "S3PutObjectAcl":
		if p := op.S3PutObjectAcl.AccessControlPolicy; p == nil || (p.AccessControlList == nil) == (p.CannedAccessControlList == "") {
			return invalidRequest.says("AccessControlPolicy must have either AccessControlList or CannedAccessControlList.")
		}
	case "S3PutObjectRetention":
		r := op.S3PutObjectRetention.Retention
		if (r.Mode == "") != (r.RetainUntilDate == nil) {
			return invalidRequest.says("Mode and RetainUntilDate must be specified together.")
		}
	case "S3ComputeObjectChecksum":
		return checkSum(op.S3ComputeObjectChecksum)
	}
	return nil
}

func checkCopy(c *types.S3CopyObjectOperation) error {
	if bucketIn(aws.ToString(c.TargetResource)) == "" {
		return invalidRequest.says("TargetResource must be the ARN of a bucket: arn:aws:s3:::NAME.")
	}
	return checkTagSet(c.NewObjectTagging)
}

func checkTagSet(set []types.S3Tag) error {
	if len(set) > 10 {
		return invalidRequest.says("Object tags cannot be greater than 10")
	}
	for i, t := range set {
		if slices.ContainsFunc(set[:i], func(o types.S3Tag) bool { return aws.ToString(o.Key) == aws.ToString(t.Key) }) {
			return invalidRequest.says("Cannot provide multiple Tags with the same key")
		}
	}
	return nil
}

func (o *order) checkReport() error {
	r := o.Report
	if r.Enabled && (bucketIn(aws.ToString(r.Bucket)) == "" || r.Format == "" || r.ReportScope == "") {
		return invalidRequest.says("An enabled Report requires Bucket (as arn:aws:s3:::NAME), Format and ReportScope.")
	}
	return nil
}

func (o *order) checkManifest() error {
	spec, at := o.Manifest.Spec, o.Manifest.Location
	if bucket, key := objectIn(aws.ToString(at.ObjectArn)); bucket == "" || key == "" {
		return invalidRequest.says("The manifest's ObjectArn must be the ARN of an object: arn:aws:s3:::BUCKET/KEY.")
	}
	if spec.Format == types.JobManifestFormatS3InventoryReportCsv20161130 {
		if len(spec.Fields) > 0 {
			return invalidRequest.says("Fields cannot be specified for an inventory manifest, which defines its own fields.")
		}
		return nil
	}
	count := func(f types.JobManifestFieldName) (n int) {
		for _, have := range spec.Fields {
			if have == f {
				n++
			}
		}
		return n
	}
	if count(types.JobManifestFieldNameBucket) != 1 || count(types.JobManifestFieldNameKey) != 1 || count(types.JobManifestFieldNameVersionId) > 1 {
		return invalidRequest.says("Fields must contain Bucket and Key once, and VersionId at most once.")
	}
	return nil
}

func (o *order) checkGenerator() error {
	g := o.Generator
	if bucketIn(aws.ToString(g.SourceBucket)) == "" {
		return invalidRequest.says("SourceBucket must be the ARN of a bucket: arn:aws:s3:::NAME.")
	}
	if to := g.ManifestOutputLocation; g.EnableManifestOutput && (to == nil || bucketIn(aws.ToString(to.Bucket)) == "") {
		return invalidRequest.says("EnableManifestOutput requires a ManifestOutputLocation whose Bucket is the ARN of a bucket: arn:aws:s3:::NAME.")
	}
	return o.takeFilter()
}

// bucketIn returns the bucket in an ARN of a bucket, or "".
func bucketIn(arn string) string {
	name, ok := strings.CutPrefix(arn, "arn:aws:s3:::")
	if !ok || strings.Contains(name, "/") {
		return ""
	}
	return name
}

// objectIn returns the bucket and the key in an ARN of an object.
func objectIn(arn string) (bucket, key string) {
	name, _ := strings.CutPrefix(arn, "arn:aws:s3:::")
	bucket, key, _ = strings.Cut(name, "/")
	return bucket, key
}
