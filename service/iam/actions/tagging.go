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

func createTags(r *Request, in *sdk.CreateTagsInput) { r.needAll(in.Resources, in.Tags) }

func deleteTags(r *Request, in *sdk.DeleteTagsInput) { r.needAll(in.Resources, in.Tags) }

// needAll adds resources of whatever type their ids tell.
func (r *Request) needAll(ids []string, tags []types.Tag) {
	for _, id := range ids {
		r.Need(r.byID(id), requestTags(tags))
	}
	if len(ids) == 0 {
		r.Need(Everything, requestTags(tags))
	}
}

// byID returns the resource of EC2 that an id names. An id of no type stands for everything, so that only callers who may tag
// everything learn from the handler that its form is wrong.
func (r *Request) byID(id string) Target {
	return r.needs.kinds[r.needs.all.services["ec2"].ids[prefixOf(id)]].byID(r.env, id)
}

func deleteKeyPair(r *Request, in *sdk.DeleteKeyPairInput) {
	r.NeedEach("key-pair", Given(in.KeyName))
	for _, id := range Given(in.KeyPairId) {
		r.Need(r.needs.kind("ec2", "key-pair").byID(r.env, id))
	}
}

func tagResources(r *Request, in *resourcegroupstaggingapi.TagResourcesInput) {
	var tags []Fact
	for _, name := range slices.Sorted(maps.Keys(in.Tags)) {
		tags = append(tags, RequestTag(name, in.Tags[name])...)
	}
	r.Need(Everything)
	for _, arn := range in.ResourceARNList {
		r.needARN(arn, "Tag", tags)
	}
}

func untagResources(r *Request, in *resourcegroupstaggingapi.UntagResourcesInput) {
	r.Need(Everything)
	for _, arn := range in.ResourceARNList {
		r.needARN(arn, "Untag", Key("aws:tagkeys", in.TagKeys...))
	}
}

// needARN adds a resource that is to be tagged or untagged, with the action that its own service has for that. Services whose
// actions are not called TagResource and UntagResource say so in their file, in a line that begins with tagging.
func (r *Request) needARN(arn, verb string, tags []Fact) {
	a, ok := principal.ParseARN(arn)
	if !ok {
		r.Need(Everything, tags)
		return
	}
	_, id, _ := strings.Cut(a.Resource, "/")
	x, action := Target{ARN: arn}, a.Service+":"+verb+"Resource"
	for _, s := range r.needs.all.services {
		if s.prefix == a.Service {
			x.Kind, action = r.needs.kind(s.name, a.Type), cmp.Or(s.taggingAction(verb, a.Type), action)
		}
	}
	switch own := r.needs.own[a.Service]; {
	case own != nil && own.ByARN != nil:
		x = own.ByARN(r, arn)
	case x.Kind == nil:
	case x.Kind.id != "": // the ARN has an id, which for a key pair is not its name
		x.Record = x.Kind.byID(r.env, id).Record
	case x.Kind.find.ARN != nil:
		x.Record = x.Kind.exactly(r.env, arn).Record
	case a.Service == "iam": // the name follows a path
		x.Record = r.Lookup(x.Kind, LastOf(arn))
	default:
		x.Record = r.Lookup(x.Kind, id)
	}
	// The request is the tagging API's, so it has no ec2:Region.
	r.out = append(r.out, protocol.Access{Action: action, Resource: x.ARN, Context: r.context(nil, &x, tags)})
}
