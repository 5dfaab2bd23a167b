package actions

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// deleteObjects needs the permission on each object, and on each version another.
func deleteObjects(r *request, in *s3.DeleteObjectsInput) {
	var objects []target
	for _, o := range valueOf(in.Delete).Objects {
		x := r.needs.kind("s3", "object").object(r.env, aws.ToString(in.Bucket), aws.ToString(o.Key), aws.ToString(o.VersionId))
		x.more = append(x.more, key("s3:if-match", given(o.ETag)...)...)
		objects = append(objects, x)
	}
	for _, x := range objects {
		if x.versioned {
			r.needAction("s3:DeleteObjectVersion", x)
		} else {
			r.needAction("s3:DeleteObject", x)
		}
	}
	if aws.ToBool(in.BypassGovernanceRetention) {
		for _, x := range objects {
			r.needAction("s3:BypassGovernanceRetention", x)
		}
	}
}

func updateObjectEncryption(r *request, in *s3.UpdateObjectEncryptionInput) {
	var keys []fact
	if to, ok := in.ObjectEncryption.(*types.ObjectEncryptionMemberSSEKMS); ok {
		keys = append(key("s3:x-amz-server-side-encryption", "aws:kms"),
			key("s3:x-amz-server-side-encryption-aws-kms-key-id", given(to.Value.KMSKeyArn)...)...)
	}
	r.need(r.needs.kind("s3", "object").object(r.env, aws.ToString(in.Bucket), aws.ToString(in.Key), ""), keys)
	r.out[0].ObjectTags = true
}
