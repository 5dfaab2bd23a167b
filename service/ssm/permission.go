package ssm

import (
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/ssm/ssmfsm"
)

// permissions completes the rows of service/iam/actions/data/ssm.txt.
var permissions = &actions.Rules{
	Service: "ssm",
	ByName:  parameterTarget,
	Finders: map[string]actions.Finder{
		"parameter": {Name: findParameter},
	},
	Operations: map[string]actions.Rule{
		"AddTagsToResource":       actions.RuleOf(addParameterTags),
		"DeleteParameter":         actions.RuleOf(deleteParameter),
		"DeleteParameters":        actions.RuleOf(deleteParameters),
		"GetParameter":            actions.RuleOf(getParameter),
		"GetParameterHistory":     actions.RuleOf(getParameterHistory),
		"GetParameters":           actions.RuleOf(getParameters),
		"GetParametersByPath":     actions.RuleOf(getParametersByPath),
		"LabelParameterVersion":   actions.RuleOf(labelParameter),
		"ListTagsForResource":     actions.RuleOf(listParameterTags),
		"PutParameter":            actions.RuleOf(putParameter),
		"RemoveTagsFromResource":  actions.RuleOf(removeParameterTags),
		"UnlabelParameterVersion": actions.RuleOf(unlabelParameter),
	},
}

// parameterTarget returns the parameter of Systems Manager that a request names, without the version. Public ones belong to no account.
func parameterTarget(r *actions.Request, text string) actions.Target {
	name, _ := ssmfsm.SplitParameter(text)
	kind, rest := r.Kind("ssm", "parameter"), strings.TrimPrefix(name, "/")
	if strings.HasPrefix(name, fsm.PublicPath) {
		return actions.Target{Kind: kind, ARN: kind.ARNOf("", rest)}
	}
	return r.Named(kind, rest)
}

func needParameters(r *actions.Request, names []string, keys ...[]actions.Fact) {
	for _, name := range names {
		r.Need(parameterTarget(r, name), keys...)
	}
}

func putParameter(r *actions.Request, in *ssm.PutParameterInput) {
	var tags []actions.Fact
	for _, t := range in.Tags {
		tags = append(tags, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	needParameters(r, actions.Given(in.Name), tags, actions.Key("ssm:overwrite", strconv.FormatBool(aws.ToBool(in.Overwrite))),
		actions.Key("ssm:policies", strconv.FormatBool(strings.Trim(aws.ToString(in.Policies), "[] ") != "")))
	if len(tags) > 0 {
		r.NeedAction("ssm:AddTagsToResource", parameterTarget(r, aws.ToString(in.Name)), tags)
	}
}

func getParameter(r *actions.Request, in *ssm.GetParameterInput) {
	needParameters(r, actions.Given(in.Name))
}
func getParameters(r *actions.Request, in *ssm.GetParametersInput) { needParameters(r, in.Names) }
func getParameterHistory(r *actions.Request, in *ssm.GetParameterHistoryInput) {
	needParameters(r, actions.Given(in.Name))
}
func deleteParameter(r *actions.Request, in *ssm.DeleteParameterInput) {
	needParameters(r, actions.Given(in.Name))
}
func deleteParameters(r *actions.Request, in *ssm.DeleteParametersInput) { needParameters(r, in.Names) }
func labelParameter(r *actions.Request, in *ssm.LabelParameterVersionInput) {
	needParameters(r, actions.Given(in.Name))
}
func unlabelParameter(r *actions.Request, in *ssm.UnlabelParameterVersionInput) {
	needParameters(r, actions.Given(in.Name))
}

// getParametersByPath needs the permission on the path: who may read it may read all below it, as in AWS.
func getParametersByPath(r *actions.Request, in *ssm.GetParametersByPathInput) {
	path := "/" + strings.Trim(aws.ToString(in.Path), "/")
	kind, owner := r.Kind("ssm", "parameter"), r.Caller.Account
	if strings.HasPrefix(path+"/", fsm.PublicPath) {
		owner = ""
	}
	x := actions.Target{Kind: kind, ARN: kind.ARNOf(owner, path[1:]), Record: r.Lookup(kind, path[1:])}
	r.Need(x, actions.Key("ssm:recursive", strconv.FormatBool(aws.ToBool(in.Recursive))))
}

func addParameterTags(r *actions.Request, in *ssm.AddTagsToResourceInput) {
	var tags []actions.Fact
	for _, t := range in.Tags {
		tags = append(tags, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	needTagged(r, in.ResourceType, in.ResourceId, tags)
}

func removeParameterTags(r *actions.Request, in *ssm.RemoveTagsFromResourceInput) {
	needTagged(r, in.ResourceType, in.ResourceId, actions.Key("aws:tagkeys", in.TagKeys...))
}

func listParameterTags(r *actions.Request, in *ssm.ListTagsForResourceInput) {
	needTagged(r, in.ResourceType, in.ResourceId)
}

// needTagged adds the resource whose tags a request is about. Other types than parameters do not exist here.
func needTagged(r *actions.Request, kind types.ResourceTypeForTagging, id *string, keys ...[]actions.Fact) {
	if kind != types.ResourceTypeForTaggingParameter {
		r.Need(actions.Everything, keys...)
		return
	}
	needParameters(r, actions.Given(id), keys...)
}

func findParameter(v *fsm.View, owner fsm.AccountID, name string) (actions.Record, bool) {
	x, ok := ssmfsm.Parameters.Get(v, ssmfsm.ParameterKey(owner, "/"+name))
	return actions.Record{Tags: x.Tags}, ok
}
