package actions

import "hive/awsd/protocol"

// replicaActions has the permissions of a replication, which makes and changes copies, by those that other requests need. Removing
// versions and ending retentions early need their usual permissions. Source: "Setting up permissions for live replication", Amazon S3
// User Guide.
var replicaActions = map[string]string{
	"s3:PutObject": "s3:ReplicateObject", "s3:PutObjectAcl": "s3:ReplicateObject", "s3:PutObjectVersionAcl": "s3:ReplicateObject",
	"s3:PutObjectRetention": "s3:ReplicateObject", "s3:PutObjectLegalHold": "s3:ReplicateObject",
	"s3:DeleteObject":     "s3:ReplicateDelete",
	"s3:PutObjectTagging": "s3:ReplicateTags", "s3:PutObjectVersionTagging": "s3:ReplicateTags",
	"s3:DeleteObjectTagging": "s3:ReplicateTags", "s3:DeleteObjectVersionTagging": "s3:ReplicateTags",
}

// replicating returns what a request of a replication needs instead of need. owned tells that the copy changes its owner.
func replicating(need []protocol.Access, owned bool) []protocol.Access {
	out := make([]protocol.Access, 0, len(need)+1)
	for _, n := range need {
		action, ok := replicaActions[n.Action]
		if ok && owned && n.Action == "s3:PutObject" {
			override := n
			override.Action = "s3:ObjectOwnerOverrideToBucketOwner"
			out = append(out, override)
		}
		if ok {
			n.Action = action
		}
		out = append(out, n)
	}
	return out
}
