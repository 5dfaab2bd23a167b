package actions

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

func createTags(r *request, in *sdk.CreateTagsInput) { r.needAll(in.Resources, in.Tags) }

func deleteTags(r *request, in *sdk.DeleteTagsInput) { r.needAll(in.Resources, in.Tags) }

// needAll adds resources of whatever type their ids tell.
func (r *request) needAll(ids []string, tags []types.Tag) {
	for _, id := range ids {
		r.need(r.byID(id), requestTags(tags))
	}
	if len(ids) == 0 {
		r.need(everything, requestTags(tags))
	}
}

// byID returns the resource of EC2 that an id names. An id of no type stands for everything, so that only callers who may tag
// everything learn from the handler that its form is wrong.
func (r *request) byID(id string) target {
	return r.needs.kinds[r.needs.all.services["ec2"].ids[prefixOf(id)]].byID(r.env, id)
}

func deleteKeyPair(r *request, in *sdk.DeleteKeyPairInput) {
	r.needEach("key-pair", given(in.KeyName))
	for _, id := range given(in.KeyPairId) {
		r.need(r.needs.kind("ec2", "key-pair").byID(r.env, id))
	}
}

func tagResources(r *request, in *resourcegroupstaggingapi.TagResourcesInput) {
	var tags []fact
	for _, name := range slices.Sorted(maps.Keys(in.Tags)) {
		tags = append(tags, requestTag(name, in.Tags[name])...)
	}
	r.need(everything)
	for _, arn := range in.ResourceARNList {
		r.needARN(arn, "Tag", tags)
	}
}

func untagResources(r *request, in *resourcegroupstaggingapi.UntagResourcesInput) {
	r.need(everything)
	for _, arn := range in.ResourceARNList {
		r.needARN(arn, "Untag", key("aws:tagkeys", in.TagKeys...))
	}
}

// needARN adds a resource that is to be tagged or untagged, with the action that its own service has for that. Services whose
// actions are not called TagResource and UntagResource say so in their file, in a line that begins with tagging.
func (r *request) needARN(arn, verb string, tags []fact) {
	a, ok := principal.ParseARN(arn)
	if !ok {
		r.need(everything, tags)
		return
	}
	_, id, _ := strings.Cut(a.Resource, "/")
	x, action := target{arn: arn}, a.Service+":"+verb+"Resource"
	for _, s := range r.needs.all.services {
		if s.prefix == a.Service {
			x.kind, action = r.needs.kind(s.name, a.Type), cmp.Or(s.taggingAction(verb, a.Type), action)
		}
	}
	switch {
	case a.Service == "logs":
		x = r.logStream(arn, "")
	case a.Service == "rds":
		x = r.dbByARN(arn)
	case a.Service == "sqs": // these ARNs have no type
		x = r.queueNamed(&arn)
	case a.Service == "sns":
		x = r.topic(arn)
	case x.kind == nil:
	case x.kind.id != "": // the ARN has an id, which for a key pair is not its name
		x.record = x.kind.byID(r.env, id).record
	case x.kind.find.arn != nil:
		x.record = x.kind.exactly(r.env, arn).record
	case a.Service == "iam": // the name follows a path
		x.record = r.lookup(x.kind, lastOf(arn))
	default:
		x.record = r.lookup(x.kind, id)
	}
	// The request is the tagging API's, so it has no ec2:Region.
	r.out = append(r.out, protocol.Access{Action: action, Resource: x.arn, Context: r.context(nil, &x, tags)})
}
