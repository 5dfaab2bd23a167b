package actions

import (
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/fsm"
)

// parameter returns the parameter of Systems Manager that a request names, without the version. Public ones belong to no account.
func (r *request) parameter(text string) target {
	name, _ := fsm.SplitParameter(text)
	kind, rest := r.needs.kind("ssm", "parameter"), strings.TrimPrefix(name, "/")
	if strings.HasPrefix(name, fsm.PublicPath) {
		return target{kind: kind, arn: kind.arnOf("", rest)}
	}
	return kind.named(r.env, rest)
}

func (r *request) needParameters(names []string, keys ...[]fact) {
	for _, name := range names {
		r.need(r.parameter(name), keys...)
	}
}

func putParameter(r *request, in *ssm.PutParameterInput) {
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	r.needParameters(given(in.Name), tags, key("ssm:overwrite", strconv.FormatBool(aws.ToBool(in.Overwrite))),
		key("ssm:policies", strconv.FormatBool(strings.Trim(aws.ToString(in.Policies), "[] ") != "")))
	if len(tags) > 0 {
		r.needAction("ssm:AddTagsToResource", r.parameter(aws.ToString(in.Name)), tags)
	}
}

func getParameter(r *request, in *ssm.GetParameterInput)   { r.needParameters(given(in.Name)) }
func getParameters(r *request, in *ssm.GetParametersInput) { r.needParameters(in.Names) }
func getParameterHistory(r *request, in *ssm.GetParameterHistoryInput) {
	r.needParameters(given(in.Name))
}
func deleteParameter(r *request, in *ssm.DeleteParameterInput)      { r.needParameters(given(in.Name)) }
func deleteParameters(r *request, in *ssm.DeleteParametersInput)    { r.needParameters(in.Names) }
func labelParameter(r *request, in *ssm.LabelParameterVersionInput) { r.needParameters(given(in.Name)) }
func unlabelParameter(r *request, in *ssm.UnlabelParameterVersionInput) {
	r.needParameters(given(in.Name))
}

// getParametersByPath needs the permission on the path: who may read it may read all below it, as in AWS.
func getParametersByPath(r *request, in *ssm.GetParametersByPathInput) {
	path := "/" + strings.Trim(aws.ToString(in.Path), "/")
	kind, owner := r.needs.kind("ssm", "parameter"), r.caller.Account
	if strings.HasPrefix(path+"/", fsm.PublicPath) {
		owner = ""
	}
	x := target{kind: kind, arn: kind.arnOf(owner, path[1:]), record: r.lookup(kind, path[1:])}
	r.need(x, key("ssm:recursive", strconv.FormatBool(aws.ToBool(in.Recursive))))
}

func addParameterTags(r *request, in *ssm.AddTagsToResourceInput) {
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	r.needTagged(in.ResourceType, in.ResourceId, tags)
}

func removeParameterTags(r *request, in *ssm.RemoveTagsFromResourceInput) {
	r.needTagged(in.ResourceType, in.ResourceId, key("aws:tagkeys", in.TagKeys...))
}

func listParameterTags(r *request, in *ssm.ListTagsForResourceInput) {
	r.needTagged(in.ResourceType, in.ResourceId)
}

// needTagged adds the resource whose tags a request is about. Other types than parameters do not exist here.
func (r *request) needTagged(kind types.ResourceTypeForTagging, id *string, keys ...[]fact) {
	if kind != types.ResourceTypeForTaggingParameter {
		r.need(everything, keys...)
		return
	}
	r.needParameters(given(id), keys...)
}

func findParameter(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	x, ok := fsm.Parameters.Get(v, fsm.ParameterKey(owner, "/"+name))
	return record{tags: x.Tags}, ok
}
