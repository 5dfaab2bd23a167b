package actions

import (
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/service/ssm/ssmfsm"
)

const templateID = "lt-0000000000000000a"

// described records a launch template, a public parameter and one of the account, which lead to images.
func described(t *testing.T, g *fsmtest.Group) {
	t.Helper()
	var cmd fsm.Command
	err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		version := fsm.LaunchTemplateVersion{Template: templateID, Number: 1, Data: []byte(`{"ImageId":"resolve:ssm:/my/image","InstanceType":"t3.nano","KeyName":"laptop"}`)}
		fsm.LaunchTemplates.Save(d, templateID, fsm.LaunchTemplate{ID: templateID, Account: mine, Name: "web", Default: 1, Latest: 1, Last: 1})
		fsm.LaunchTemplateVersions.Save(d, version.Key(), version)
		d.Tag(mine, templateID, []fsm.Tag{{Key: "Env", Value: "prod"}})
		fsm.ImageAliases.Save(d, "/aws/service/x", fsm.ImageAlias{Name: "/aws/service/x", Image: publicID})
		value := ssmfsm.ParameterVersion{Parameter: "param-1", Number: 1, Type: "String", Value: imageID}
		ssmfsm.Parameters.Save(d, ssmfsm.ParameterKey(mine, "/my/image"), ssmfsm.Parameter{ID: "param-1", Account: mine, Name: "/my/image", Version: 1, Tags: []fsm.Tag{{Key: "Env", Value: "prod"}}})
		ssmfsm.ParameterVersions.Save(d, value.Key(), value)
		cmd = d.Command()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
}

func TestALaunchNeedsWhatItsTemplateUses(t *testing.T) {
	needs, g := newRig(t)
	described(t, g)
	run := needs.Access("ec2")
	const from, own = " ec2:launchtemplate=EC2:launch-template/" + templateID + " ec2:islaunchtemplateresource=true", " ec2:islaunchtemplateresource=false"
	named := &types.LaunchTemplateSpecification{LaunchTemplateName: str("web")}
	check(t, "a template", run(alice, "RunInstances", &sdk.RunInstancesInput{LaunchTemplate: named, InstanceType: "t3.micro", SubnetId: str(subnetID)}), []string{
		"ec2:RunInstances EC2:instance/* ec2:instancetype=t3.micro" + from, "ec2:RunInstances PUB:image/" + imageID + " ec2:imageid=" + imageID + from,
		"ec2:RunInstances EC2:network-interface/*" + from, "ec2:RunInstances EC2:volume/* ec2:volumesize=8" + from, "ec2:RunInstances EC2:subnet/" + subnetID + own,
		"ec2:RunInstances EC2:security-group/*", "ec2:RunInstances EC2:key-pair/laptop" + from, "ec2:RunInstances EC2:launch-template/" + templateID + " ec2:resourcetag/env=prod" + from,
		"ssm:GetParameters arn:aws:ssm:" + region + ":" + mine + ":parameter/my/image aws:resourcetag/env=prod !ec2:launchtemplate",
	})
	check(t, "an unknown template", run(alice, "RunInstances", &sdk.RunInstancesInput{LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateName: str("none")}}), one("ec2:RunInstances *"))
	public := run(alice, "RunInstances", &sdk.RunInstancesInput{ImageId: str("resolve:ssm:/aws/service/x")})
	check(t, "a public parameter", public[len(public)-1:], one("ssm:GetParameters arn:aws:ssm:"+region+"::parameter/aws/service/x"))
	check(t, "a template by name", run(alice, "DeleteLaunchTemplate", &sdk.DeleteLaunchTemplateInput{LaunchTemplateName: str("web")}), one("ec2:DeleteLaunchTemplate EC2:launch-template/"+templateID+" ec2:resourcetag/env=prod"))
}

func TestWhatParametersNeed(t *testing.T) {
	needs, g := newRig(t)
	described(t, g)
	const arn = " arn:aws:ssm:" + region + ":" + mine + ":parameter/"
	for _, x := range []struct {
		op   string
		in   any
		want []string
	}{
		{"GetParameter", &ssm.GetParameterInput{Name: str("/my/image:1")}, one("ssm:GetParameter" + arn + "my/image ssm:resourcetag/env=prod")},
		{"GetParameters", &ssm.GetParametersInput{Names: []string{"plain", "/aws/service/x"}}, []string{"ssm:GetParameters" + arn + "plain", "ssm:GetParameters arn:aws:ssm:" + region + "::parameter/aws/service/x"}},
		{"GetParametersByPath", &ssm.GetParametersByPathInput{Path: str("/my/")}, one("ssm:GetParametersByPath" + arn + "my")},
		{"DescribeParameters", &ssm.DescribeParametersInput{}, one("ssm:DescribeParameters *")},
	} {
		check(t, x.op, needs.Access("ssm")(alice, x.op, x.in), x.want)
	}
}
