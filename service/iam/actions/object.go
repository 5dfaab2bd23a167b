package actions

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// deleteObjects needs the permission on each object, and on each version another.
func deleteObjects(r *Request, in *s3.DeleteObjectsInput) {
	var objects []Target
	for _, o := range ValueOf(in.Delete).Objects {
		x := r.needs.kind("s3", "object").object(r.env, aws.ToString(in.Bucket), aws.ToString(o.Key), aws.ToString(o.VersionId))
		x.More = append(x.More, Key("s3:if-match", Given(o.ETag)...)...)
		objects = append(objects, x)
	}
	for _, x := range objects {
		if x.versioned {
			r.NeedAction("s3:DeleteObjectVersion", x)
		} else {
			r.NeedAction("s3:DeleteObject", x)
		}
	}
	if aws.ToBool(in.BypassGovernanceRetention) {
		for _, x := range objects {
			r.NeedAction("s3:BypassGovernanceRetention", x)
		}
	}
}

func updateObjectEncryption(r *Request, in *s3.UpdateObjectEncryptionInput) {
	var keys []Fact
	if to, ok := in.ObjectEncryption.(*types.ObjectEncryptionMemberSSEKMS); ok {
		keys = append(Key("s3:x-amz-server-side-encryption", "aws:kms"),
			Key("s3:x-amz-server-side-encryption-aws-kms-key-id", Given(to.Value.KMSKeyArn)...)...)
	}
	r.Need(r.needs.kind("s3", "object").object(r.env, aws.ToString(in.Bucket), aws.ToString(in.Key), ""), keys)
	r.out[0].ObjectTags = true
}
