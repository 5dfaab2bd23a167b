package actions

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

func associateProfile(r *request, in *sdk.AssociateIamInstanceProfileInput) {
	instance := r.one("instance", in.InstanceId)
	r.need(instance, key("ec2:newinstanceprofile", r.profileARN(in.IamInstanceProfile)...))
	r.needRole(in.IamInstanceProfile, instance)
}

func replaceProfile(r *request, in *sdk.ReplaceIamInstanceProfileAssociationInput) {
	instance := r.associated(in.AssociationId)
	r.need(instance, key("ec2:newinstanceprofile", r.profileARN(in.IamInstanceProfile)...))
	r.needRole(in.IamInstanceProfile, instance)
}

func disassociateProfile(r *request, in *sdk.DisassociateIamInstanceProfileInput) {
	r.need(r.associated(in.AssociationId))
}

// associated returns the account's instance of an instance profile association; any when there is none.
func (r *request) associated(id *string) target {
	if r.view != nil {
		for name, i := range fsm.Instances.By(r.view, fsm.ByAssociation, aws.ToString(id)) {
			if i.Account == r.account() {
				return r.one("instance", (*string)(&name))
			}
		}
	}
	return r.any("instance")
}

// profileARN returns the ARN of the instance profile that a request names, if any.
func (r *request) profileARN(spec *types.IamInstanceProfileSpecification) []string {
	switch p := valueOf(spec); {
	case p.Arn != nil:
		return []string{*p.Arn}
	case aws.ToString(p.Name) != "":
		return []string{r.needs.kind("iam", "instance-profile").named(r.env, *p.Name).arn}
	}
	return nil
}

// needRole adds that the caller may pass the role of an instance profile on to EC2.
func (r *request) needRole(spec *types.IamInstanceProfileSpecification, instance target) {
	for _, profile := range given(valueOf(spec).Arn, valueOf(spec).Name) {
		r.needAction("iam:PassRole", r.roleOf(profile), key("iam:passedtoservice", "ec2.amazonaws.com"),
			key("iam:associatedresourcearn", instance.arn))
	}
}

// roleOf returns the role of an instance profile, which is named by its ARN or its name. It is any role as long as the profile or
// its role is not known here, because another node may know it.
func (r *request) roleOf(profile string) target {
	role := r.needs.kind("iam", "role")
	if r.view == nil {
		return role.any(r.env)
	}
	p, ok := fsm.InstanceProfileByARN(r.view, r.account(), profile)
	if !ok {
		p, ok = fsm.InstanceProfileByName(r.view, r.account(), profile)
	}
	if x, found := fsm.RoleByID(r.view, r.account(), p.Role); ok && found {
		return target{arn: x.ARN(), kind: role, record: recordOfRole(x)}
	}
	return role.any(r.env)
}
