package actions

import (
	"maps"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/protocol"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// needTemplate adds that the operation's action is needed on the launch template that a request names by its id or by its name.
func (r *Request) needTemplate(id, name *string, keys ...[]Fact) {
	if r.View != nil && aws.ToString(id) == "" {
		if x, ok := fsm.LaunchTemplateNamed(r.View, r.Account(), aws.ToString(name)); ok {
			id = aws.String(string(x.ID))
		}
	}
	r.Need(r.EC2("launch-template", id), keys...)
}

func createTemplateVersion(r *Request, in *sdk.CreateLaunchTemplateVersionInput) {
	r.needTemplate(in.LaunchTemplateId, in.LaunchTemplateName)
	if !aws.ToBool(in.ResolveAlias) {
		return
	}
	if image := ValueOf(in.LaunchTemplateData).ImageId; aws.ToString(image) != "" {
		r.needImageParameter(image)
	} else {
		r.needImageParameters(in.LaunchTemplateId, in.LaunchTemplateName)
	}
}

func describeTemplateVersions(r *Request, in *sdk.DescribeLaunchTemplateVersionsInput) {
	r.Need(Everything)
	if aws.ToBool(in.ResolveAlias) {
		r.needImageParameters(in.LaunchTemplateId, in.LaunchTemplateName)
	}
}

// needImageParameter adds the parameter that an image id refers to, because ResolveAlias answers with its value.
func (r *Request) needImageParameter(image *string) {
	if name, ok := launchtemplate.Parameter(image); ok {
		r.NeedAction("ssm:GetParameters", r.byName("ssm", name))
	}
}

// needImageParameters adds the parameters in all versions of a launch template, or of all templates if none is named.
func (r *Request) needImageParameters(id, name *string) {
	if r.View == nil {
		return
	}
	all := aws.ToString(id)+aws.ToString(name) == ""
	for _, x := range fsm.LaunchTemplates.By(r.View, fsm.ByAccount, r.Caller.Account) {
		if !all && string(x.ID) != aws.ToString(id) && x.Name != aws.ToString(name) {
			continue
		}
		for _, version := range fsm.VersionsOf(r.View, x.ID) {
			if data, err := launchtemplate.Decode(version.Data); err == nil { // else the handler fails too
				r.needImageParameter(data.ImageId)
			}
		}
	}
}

func modifyTemplate(r *Request, in *sdk.ModifyLaunchTemplateInput) {
	r.needTemplate(in.LaunchTemplateId, in.LaunchTemplateName,
		Key("ec2:attribute", "DefaultVersion"), Key("ec2:attribute/defaultversion", Given(in.DefaultVersion)...))
}

func deleteTemplate(r *Request, in *sdk.DeleteLaunchTemplateInput) {
	r.needTemplate(in.LaunchTemplateId, in.LaunchTemplateName)
}

func deleteTemplateVersions(r *Request, in *sdk.DeleteLaunchTemplateVersionsInput) {
	r.needTemplate(in.LaunchTemplateId, in.LaunchTemplateName)
}

// LaunchInstances needs what a launch really uses: what its request names, what its launch template adds, and the parameter that names its
// image.
func LaunchInstances(r *Request, in *sdk.RunInstancesInput) {
	if launchtemplate.Plain(in) {
		runInstances(r, in)
		return
	}
	if r.View == nil {
		r.Need(Everything)
		return
	}
	full, err := launchtemplate.Join(r.View, r.Account(), in)
	if err != nil { // another node may know the template already: then the launch uses what is not seen here
		r.Need(Everything)
		return
	}
	first := len(r.out) // a group has the launches of several templates
	runInstances(r, full.RunInstancesInput)
	if full.Version != nil {
		id := string(full.Version.Template)
		r.Need(r.EC2("launch-template", &id))
		r.fromTemplate(r.arnOf("launch-template", &id), in, r.out[first:])
	}
	if full.Parameter != "" {
		r.NeedAction("ssm:GetParameters", r.byName("ssm", full.Parameter))
	}
}

// fromTemplate adds the condition keys that tell of the launch template, and for each resource whether it is the template's or was named by
// the request.
func (r *Request) fromTemplate(arn []string, in *sdk.RunInstancesInput, needs []protocol.Access) {
	named := map[string]bool{
		"image": in.ImageId != nil, "key-pair": in.KeyName != nil, "volume": len(in.BlockDeviceMappings) > 0, "snapshot": len(in.BlockDeviceMappings) > 0,
		"network-interface": len(in.NetworkInterfaces) > 0, "subnet": in.SubnetId != nil || len(in.NetworkInterfaces) > 0,
		"security-group":       len(in.SecurityGroupIds)+len(in.SecurityGroups)+len(in.NetworkInterfaces) > 0,
		"capacity-reservation": in.CapacityReservationSpecification != nil,
		"placement-group":      ValueOf(in.Placement).GroupName != nil || ValueOf(in.Placement).GroupId != nil,
	}
	for i, x := range needs {
		if x.Action != r.Action {
			continue
		}
		context := maps.Clone(x.Context) // it may be shared
		if context == nil {
			context = map[string][]string{}
		}
		context["ec2:launchtemplate"], context["ec2:islaunchtemplateresource"] = arn, []string{strconv.FormatBool(!named[kindIn(x)])}
		needs[i].Context = context
	}
}

// findTemplate finds a launch template, which has tags and no other condition keys of its own.
func findTemplate(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.LaunchTemplates.Get(v, fsm.LaunchTemplateID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return owned(v, id)
}

// NeedUnknownLaunch adds what any launch could need. Another node may know the template or configuration already.
func (r *Request) NeedUnknownLaunch() {
	r.NeedAction(RunAction, Everything)
	r.NeedAction("iam:PassRole", r.needs.kind("iam", "role").any(r.env), Key("iam:passedtoservice", "ec2.amazonaws.com"))
}
