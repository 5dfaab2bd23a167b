package actions

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

func associateProfile(r *Request, in *sdk.AssociateIamInstanceProfileInput) {
	instance := r.EC2("instance", in.InstanceId)
	r.Need(instance, Key("ec2:newinstanceprofile", r.profileARN(in.IamInstanceProfile)...))
	r.NeedRole(in.IamInstanceProfile, instance)
}

func replaceProfile(r *Request, in *sdk.ReplaceIamInstanceProfileAssociationInput) {
	instance := r.associated(in.AssociationId)
	r.Need(instance, Key("ec2:newinstanceprofile", r.profileARN(in.IamInstanceProfile)...))
	r.NeedRole(in.IamInstanceProfile, instance)
}

func disassociateProfile(r *Request, in *sdk.DisassociateIamInstanceProfileInput) {
	r.Need(r.associated(in.AssociationId))
}

// associated returns the account's instance of an instance profile association; any when there is none.
func (r *Request) associated(id *string) Target {
	if r.View != nil {
		for name, i := range fsm.Instances.By(r.View, fsm.ByAssociation, aws.ToString(id)) {
			if i.Account == r.Account() {
				return r.EC2("instance", (*string)(&name))
			}
		}
	}
	return r.AnyEC2("instance")
}

// profileARN returns the ARN of the instance profile that a request names, if any.
func (r *Request) profileARN(spec *types.IamInstanceProfileSpecification) []string {
	switch p := ValueOf(spec); {
	case p.Arn != nil:
		return []string{*p.Arn}
	case aws.ToString(p.Name) != "":
		return []string{r.needs.kind("iam", "instance-profile").named(r.env, *p.Name).ARN}
	}
	return nil
}

// NeedRole adds that the caller may pass the role of an instance profile on to EC2.
func (r *Request) NeedRole(spec *types.IamInstanceProfileSpecification, instance Target) {
	for _, profile := range Given(ValueOf(spec).Arn, ValueOf(spec).Name) {
		r.NeedAction("iam:PassRole", r.roleOf(profile), Key("iam:passedtoservice", "ec2.amazonaws.com"),
			Key("iam:associatedresourcearn", instance.ARN))
	}
}

// roleOf returns the role of an instance profile, which is named by its ARN or its name. It is any role as long as the profile or
// its role is not known here, because another node may know it.
func (r *Request) roleOf(profile string) Target {
	role := r.needs.kind("iam", "role")
	if r.View == nil {
		return role.any(r.env)
	}
	p, ok := fsm.InstanceProfileByARN(r.View, r.Account(), profile)
	if !ok {
		p, ok = fsm.InstanceProfileByName(r.View, r.Account(), profile)
	}
	if x, found := fsm.RoleByID(r.View, r.Account(), p.Role); ok && found {
		return Target{ARN: x.ARN(), Kind: role, Record: recordOfRole(x)}
	}
	return role.any(r.env)
}
