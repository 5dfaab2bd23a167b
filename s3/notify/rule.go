package notify

import (
	"net/url"
	"strings"

	"hive/fsm"
)

// Rule is a notification that a bucket asks for.
type Rule struct {
	ID             string
	Target         string // name of the notification target
	ARN            string // of the queue or topic that takes the place of Target if it exists
	MinIO          bool   // the target is named as in MinIO, so its messages have MinIO's additions
	Events         []string
	Prefix, Suffix string // of the keys, as configured
}

// Unescape decodes the value of a filter rule, which S3 takes form-encoded like the keys in its messages.
// A value with an invalid escape, such as "100%", is literal.
func Unescape(value string) string {
	if plain, err := url.QueryUnescape(value); err == nil {
		return plain
	}
	return value
}

// matches reports whether a key has a prefix or suffix. The literal value matches too, because stored rules such as
// "c++/" rely on it. MinIO's rules are only literal.
func (r *Rule) matches(has func(key, part string) bool, key, value string) bool {
	return has(key, value) || !r.MinIO && has(key, Unescape(value))
}

// Wants reports whether the rule asks for an event ("s3:ObjectCreated:Put") about a key.
func (r *Rule) Wants(event, key string) bool {
	if !r.matches(strings.HasPrefix, key, r.Prefix) || !r.matches(strings.HasSuffix, key, r.Suffix) {
		return false
	}
	for _, asked := range r.Events {
		if asked == event || Covers(asked, event) {
			return true
		}
	}
	return false
}

// Covers reports whether an event type with an asterisk ("s3:ObjectCreated:*") includes another event type.
func Covers(all, event string) bool {
	family, ok := strings.CutSuffix(all, "*")
	return ok && strings.HasPrefix(event, family)
}

// PostReason is EventBridge's reason for an object that an HTML form has uploaded.
const PostReason = "POST Object"

// eventOf returns S3's name for a change of an object ("s3:ObjectCreated:Put"), or "" if it has none.
func eventOf(n *fsm.Noticed) string {
	marker := n.Detail["deletion-type"] == "Delete Marker Created"
	switch n.DetailType {
	case "Object Created":
		switch how := n.Detail["reason"]; how {
		case "CompleteMultipartUpload":
			return "s3:ObjectCreated:CompleteMultipartUpload"
		case "CopyObject", "RenameObject":
			return "s3:ObjectCreated:Copy"
		case PostReason:
			return "s3:ObjectCreated:Post"
		default:
			return "s3:ObjectCreated:Put"
		}
	case "Object Deleted":
		switch lifecycle := n.Detail["reason"] == "Lifecycle Expiration"; {
		case lifecycle && marker:
			return "s3:LifecycleExpiration:DeleteMarkerCreated"
		case lifecycle:
			return "s3:LifecycleExpiration:Delete"
		case marker:
			return "s3:ObjectRemoved:DeleteMarkerCreated"
		default:
			return "s3:ObjectRemoved:Delete"
		}
	case "Object Tags Added":
		return "s3:ObjectTagging:Put"
	case "Object Tags Deleted":
		return "s3:ObjectTagging:Delete"
	case "Object ACL Updated":
		return "s3:ObjectAcl:Put"
	case "Object Storage Class Changed":
		return "s3:LifecycleTransition"
	case "Object Restore Initiated":
		return "s3:ObjectRestore:Post"
	case "Object Restore Completed":
		return "s3:ObjectRestore:Completed"
	case "Hive Object Replication":
		return "s3:Replication:" + n.Detail["event"]
	default:
		return ""
	}
}
