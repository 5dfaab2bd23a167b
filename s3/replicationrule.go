//lint:file-ignore SA1019 The first version of the rules has its prefix outside of a filter.

package s3

import (
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// ReplicationRule is an enabled rule of a bucket.
type ReplicationRule struct {
	To     fsm.BucketName
	Role   string // ARN
	Class  string // of the copies, as AWS names it; "" for that of the original
	KMSKey string // of the copies of objects with SSE-KMS
	Owned  bool   // copies belong to the owner of their bucket

	id       string
	priority int32
	prefix   string
	tags     []types.Tag
	markers  bool // delete markers are copied
	replicas bool // changes of replicas go back
	kms      bool // objects with SSE-KMS are copied
	metrics  bool // there are notices about copies
	timed    bool // also about those that are late
}

func newReplicationRules(config *types.ReplicationConfiguration) []ReplicationRule {
	out := []ReplicationRule{}
	for i := range config.Rules {
		x := &config.Rules[i]
		if x.Status != types.ReplicationRuleStatusEnabled {
			continue
		}
		to := x.Destination
		r := ReplicationRule{
			To: bucketOfARN(aws.ToString(to.Bucket)), Role: aws.ToString(config.Role), Class: string(to.StorageClass),
			Owned: to.AccessControlTranslation != nil, priority: aws.ToInt32(x.Priority), prefix: aws.ToString(x.Prefix),
			markers: x.Filter == nil || x.DeleteMarkerReplication != nil && x.DeleteMarkerReplication.Status == types.DeleteMarkerReplicationStatusEnabled,
			id:      aws.ToString(x.ID), metrics: to.Metrics != nil && to.Metrics.Status == types.MetricsStatusEnabled,
			timed: to.ReplicationTime != nil && to.ReplicationTime.Status == types.ReplicationTimeStatusEnabled,
		}
		if f := x.Filter; f != nil {
			r.prefix, r.tags = replicationFilter(f)
		}
		if to.EncryptionConfiguration != nil {
			r.KMSKey = aws.ToString(to.EncryptionConfiguration.ReplicaKmsKeyID)
		}
		if by := x.SourceSelectionCriteria; by != nil {
			r.replicas = by.ReplicaModifications != nil && by.ReplicaModifications.Status == types.ReplicaModificationsStatusEnabled
			r.kms = by.SseKmsEncryptedObjects != nil && by.SseKmsEncryptedObjects.Status == types.SseKmsEncryptedObjectsStatusEnabled
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b ReplicationRule) int { return int(b.priority) - int(a.priority) })
	return out
}

func replicationFilter(f *types.ReplicationRuleFilter) (prefix string, tags []types.Tag) {
	prefix = aws.ToString(f.Prefix)
	if f.Tag != nil {
		tags = []types.Tag{*f.Tag}
	}
	if f.And != nil {
		prefix, tags = aws.ToString(f.And.Prefix), f.And.Tags
	}
	return prefix, tags
}

// fits reports whether the rule is about a version. o is nil for a change of an object that was copied before.
func (r *ReplicationRule) fits(key string, o *fsm.Object) bool {
	switch {
	case !strings.HasPrefix(key, r.prefix):
		return false
	case o == nil:
		return true
	case o.Marker:
		return r.markers && len(r.tags) == 0
	case o.Crypt != nil && o.Crypt.Kind == fsm.SSEKMS && !r.kms:
		return false
	}
	return !slices.ContainsFunc(r.tags, func(t types.Tag) bool {
		value, ok := o.Tags[aws.ToString(t.Key)]
		return !ok || value != aws.ToString(t.Value)
	})
}

// chosen returns the rule that applies for each destination: the one with the highest priority.
func chosen(rules []ReplicationRule, key string, o *fsm.Object) []*ReplicationRule {
	var out []*ReplicationRule
	for i := range rules {
		r := &rules[i]
		if r.fits(key, o) && !slices.ContainsFunc(out, func(x *ReplicationRule) bool { return x.To == r.To }) {
			out = append(out, r)
		}
	}
	return out
}

func (s *Service) nameReplicationRules(rules []types.ReplicationRule) error {
	for i := range rules {
		if aws.ToString(rules[i].ID) != "" {
			continue
		}
		var random [16]byte
		if _, err := io.ReadFull(s.cfg.Rand, random[:]); err != nil {
			return fmt.Errorf("generate rule ID: %w", err)
		}
		rules[i].ID = aws.String(hex.EncodeToString(random[:]))
	}
	return nil
}

// schemaGuide ends the messages about members that only one of the two versions of the rules has. A rule of the second
// version has a filter.
const schemaGuide = " for this version of Cross Region Replication configuration schema. Please refer to S3 Developer Guide for more information."

// checkReplication refuses invalid rules. Sources: "PutBucketReplication", Amazon S3 API Reference, and "Replication
// configuration file elements", Amazon S3 User Guide.
func checkReplication(config *types.ReplicationConfiguration) error {
	if !isRole(aws.ToString(config.Role)) {
		return invalidArgument.says("Invalid Role ARN: specify the ARN of an IAM role that S3 can assume",
			"ArgumentName", "Role", "ArgumentValue", aws.ToString(config.Role))
	}
	if len(config.Rules) > maxRules {
		return invalidRequest.says("The number of replication rules must not exceed the allowed limit of 1000 rules.")
	}
	ids, priorities := map[string]bool{}, map[int32]bool{}
	for i := range config.Rules {
		r := &config.Rules[i]
		switch id := *r.ID; {
		case len(id) > maxRuleID:
			return invalidArgument.says("ID length should not exceed allowed limit of 255", "ArgumentName", "ID")
		case ids[id]:
			return invalidArgument.says("Rule ID must be unique. Found same ID for more than one rule", "ArgumentName", "ID", "ArgumentValue", id)
		case r.Status != types.ReplicationRuleStatusEnabled && r.Status != types.ReplicationRuleStatusDisabled, r.Destination == nil, r.Filter != nil && r.Prefix != nil:
			return malformedXML.with()
		case r.Priority != nil && priorities[*r.Priority]:
			return invalidRequest.says("Found duplicate priority " + decimal(int64(*r.Priority)) + " in more than one rule. Priority must be unique.")
		}
		ids[*r.ID] = true
		if r.Priority != nil {
			priorities[*r.Priority] = true
		}
		for _, check := range []func(*types.ReplicationRule) error{checkSchema, checkReplicationFilter, checkDestination, checkCriteria} {
			if err := check(r); err != nil {
				return err
			}
		}
	}
	return checkPrefixes(config.Rules)
}

func isRole(arn string) bool {
	parts := strings.SplitN(arn, ":", 6)
	return len(parts) == 6 && parts[0] == "arn" && parts[2] == "iam" && fsm.AccountID(parts[4]).Valid() && strings.HasPrefix(parts[5], "role/")
}

func checkSchema(r *types.ReplicationRule) error {
	second := r.Filter != nil
	switch {
	case second && r.Priority == nil:
		return invalidRequest.says("Priority must be specified" + schemaGuide)
	case second && r.DeleteMarkerReplication == nil:
		return invalidRequest.says("DeleteMarkerReplication must be specified" + schemaGuide)
	case !second && r.DeleteMarkerReplication != nil:
		return invalidRequest.says("DeleteMarkerReplication cannot be used" + schemaGuide)
	case !second && r.SourceSelectionCriteria != nil && r.SourceSelectionCriteria.ReplicaModifications != nil:
		return invalidRequest.says("ReplicaModifications cannot be used" + schemaGuide)
	case !second && r.Destination.ReplicationTime != nil:
		return invalidRequest.says("ReplicationTime cannot be used" + schemaGuide)
	}
	return nil
}

func checkReplicationFilter(r *types.ReplicationRule) error {
	if d := r.DeleteMarkerReplication; d != nil && d.Status != types.DeleteMarkerReplicationStatusEnabled && d.Status != types.DeleteMarkerReplicationStatusDisabled {
		return malformedXML.with()
	}
	f := r.Filter
	if f == nil {
		return nil
	}
	if set(f.Prefix != nil, f.Tag != nil, f.And != nil) > 1 {
		return malformedXML.with()
	}
	_, tags := replicationFilter(f)
	if _, err := objectTags(tags); err != nil {
		return err
	}
	if len(tags) > 0 && r.DeleteMarkerReplication.Status == types.DeleteMarkerReplicationStatusEnabled {
		return invalidRequest.says("Delete marker replication is not supported if any Tag filter is specified. Please refer to S3 Developer Guide for more information.")
	}
	return nil
}

func checkDestination(r *types.ReplicationRule) error {
	to := r.Destination
	switch rt, m := to.ReplicationTime, to.Metrics; {
	case rt != nil && rt.Status != types.ReplicationTimeStatusEnabled && rt.Status != types.ReplicationTimeStatusDisabled,
		m != nil && m.Status != types.MetricsStatusEnabled && m.Status != types.MetricsStatusDisabled:
		return malformedXML.with()
	case rt != nil && rt.Time != nil && aws.ToInt32(rt.Time.Minutes) != 15, m != nil && m.EventThreshold != nil && aws.ToInt32(m.EventThreshold.Minutes) != 15:
		return invalidArgument.says("Minutes must be 15", "ArgumentName", "Minutes")
	case rt != nil && rt.Status == types.ReplicationTimeStatusEnabled && (m == nil || m.Status != types.MetricsStatusEnabled):
		return invalidRequest.says("Replication Time Control requires replication metrics to be enabled.")
	}
	if t := to.AccessControlTranslation; t != nil {
		if t.Owner != types.OwnerOverrideDestination {
			return malformedXML.with()
		}
		if to.Account == nil {
			return invalidRequest.says("Account must be specified if AccessControlTranslation is present.")
		}
	}
	return checkClass(to.StorageClass)
}

func checkCriteria(r *types.ReplicationRule) error {
	key, kms := r.Destination.EncryptionConfiguration, false
	if by := r.SourceSelectionCriteria; by != nil {
		if x := by.SseKmsEncryptedObjects; x != nil {
			if x.Status != types.SseKmsEncryptedObjectsStatusEnabled && x.Status != types.SseKmsEncryptedObjectsStatusDisabled {
				return malformedXML.with()
			}
			kms = x.Status == types.SseKmsEncryptedObjectsStatusEnabled
		}
		if x := by.ReplicaModifications; x != nil && x.Status != types.ReplicaModificationsStatusEnabled && x.Status != types.ReplicaModificationsStatusDisabled {
			return malformedXML.with()
		}
	}
	if x := r.ExistingObjectReplication; x != nil && x.Status != types.ExistingObjectReplicationStatusEnabled && x.Status != types.ExistingObjectReplicationStatusDisabled {
		return malformedXML.with()
	}
	switch {
	case key != nil && (r.SourceSelectionCriteria == nil || r.SourceSelectionCriteria.SseKmsEncryptedObjects == nil):
		return invalidRequest.says("SseKmsEncryptedObjects must be specified if EncryptionConfiguration is present.")
	case kms && (key == nil || aws.ToString(key.ReplicaKmsKeyID) == ""):
		return invalidRequest.says("ReplicaKmsKeyID must be specified if SseKmsEncryptedObjects tag is enabled.")
	}
	return nil
}

// checkPrefixes refuses rules of the first version that are about the same keys, because they have no priorities.
func checkPrefixes(rules []types.ReplicationRule) error {
	for i := range rules {
		for j := range rules[:i] {
			a, b := aws.ToString(rules[i].Prefix), aws.ToString(rules[j].Prefix)
			if rules[i].Filter == nil && rules[j].Filter == nil && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) {
				return invalidRequest.says("Found overlapping prefixes '" + b + "' and '" + a + "'. Rules with filters may overlap, because they have priorities.")
			}
		}
	}
	return nil
}

// bucketOfARN returns "" if the text is no ARN of a bucket.
func bucketOfARN(arn string) fsm.BucketName {
	name, ok := strings.CutPrefix(arn, "arn:aws:s3:::")
	if !ok || strings.Contains(name, "/") {
		return ""
	}
	return fsm.BucketName(name)
}

// checkReplicationTargets refuses buckets that cannot have copies. A bucket that this cluster does not have must be a registered
// target of the account, whose versioning was checked when it was registered. The state is current, because the caller has just
// read the bucket.
func (s *Service) checkReplicationTargets(source fsm.BucketName, b fsm.Bucket, rules []types.ReplicationRule) error {
	if b.Told != fsm.VersioningEnabled {
		return invalidRequest.says("Versioning must be 'Enabled' on the bucket to apply a replication configuration")
	}
	return s.local(s.cfg.Control, func(v *fsm.View) error {
		for i := range rules {
			to := bucketOfARN(aws.ToString(rules[i].Destination.Bucket))
			there, here := fsm.Buckets.Get(v, to)
			account := aws.ToString(rules[i].Destination.Account)
			switch {
			case to == "":
				return invalidArgument.says("Invalid bucket ARN", "ArgumentName", "Bucket", "ArgumentValue", aws.ToString(rules[i].Destination.Bucket))
			case to == source:
				return invalidRequest.says("Destination bucket cannot be the same as the source bucket.")
			case !here && !fsm.ReplicationTargets.Has(v, fsm.NewTargetKey(b.Owner, to)):
				return invalidRequest.says("Destination bucket must exist. An operator can register a bucket of another cluster or service with hive replication-target add.")
			case here && there.Told != fsm.VersioningEnabled:
				return invalidRequest.says("Destination bucket must have versioning enabled.")
			case here && account != "" && account != string(there.Owner):
				return invalidRequest.says("The destination account does not own the destination bucket.")
			}
		}
		return nil
	})
}

func replicatesExisting(rules []types.ReplicationRule) bool {
	return slices.ContainsFunc(rules, func(r types.ReplicationRule) bool {
		return r.Status == types.ReplicationRuleStatusEnabled && r.ExistingObjectReplication != nil && r.ExistingObjectReplication.Status == types.ExistingObjectReplicationStatusEnabled
	})
}
