package base

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/api/ec2api"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Truth returns an attribute that is true or false.
func Truth(b bool) *types.AttributeBooleanValue { return &types.AttributeBooleanValue{Value: &b} }

// Asked tells whether a request asks for x: it does when it names x, or nothing at all.
func Asked(names []string, x string) bool { return len(names) == 0 || slices.Contains(names, x) }

// TagLimit is the error for more tags than a resource can have.
func TagLimit() *protocol.Error {
	codes := ec2api.Parameters()
	return codes.ManyTags(fsm.MaxResourceTags)
}

// SpecifiedTags returns the tags of a request's TagSpecifications by type of resource. fits lists the types that the operation makes;
// any other is refused.
func SpecifiedTags(specs []types.TagSpecification, fits ...types.ResourceType) (map[types.ResourceType][]fsm.Tag, error) {
	out := map[types.ResourceType][]fsm.Tag{}
	for _, spec := range specs {
		kind := spec.ResourceType
		switch {
		case kind == "":
			return nil, Bad(CodeMissing, "Tag specification resource type must have a value")
		case !slices.Contains(fits, kind):
			return nil, Invalid("'%s' is not a valid taggable resource type for this operation.", kind)
		case out[kind] != nil:
			return nil, Invalid("The same resource type may not be specified more than once in tag specifications")
		}
		tags, err := ValidTags(spec.Tags)
		if err != nil {
			return nil, err
		}
		if tags == nil {
			return nil, Invalid("Tag specification must have at least one tag")
		}
		out[kind] = tags
	}
	return out, nil
}

// ValidTags checks and returns the tags of a request.
func ValidTags(tags []types.Tag) ([]fsm.Tag, error) {
	var out []fsm.Tag
	for _, t := range tags {
		out = append(out, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
	}
	codes := ec2api.Parameters()
	return out, operation.CheckTags(&codes, out)
}

// CheckTagKey refuses a key that no tag can have.
func CheckTagKey(key string) error {
	codes := ec2api.Parameters()
	return operation.CheckTagKey(&codes, key)
}

// TagsHeld returns tags for the description of most resources. An untagged resource has no list of tags at all there, as in EC2.
func TagsHeld(tags []fsm.Tag) []types.Tag {
	if len(tags) == 0 {
		return nil
	}
	return TagsOut(tags)
}

// TagsOut returns tags for the answers that have a list also for an untagged resource: descriptions of key pairs, network interfaces
// and import tasks, and answers about new volumes and snapshots.
func TagsOut(tags []fsm.Tag) []types.Tag {
	out := make([]types.Tag, 0, len(tags))
	for _, t := range tags {
		out = append(out, types.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
	}
	return out
}
