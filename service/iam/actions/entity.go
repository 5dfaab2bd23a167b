package actions

import (
	"cmp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/fsm"
)

func updateUser(r *request, in *iam.UpdateUserInput) {
	r.needMove("user", in.UserName, in.NewPath, in.NewUserName)
}

func updateGroup(r *request, in *iam.UpdateGroupInput) {
	r.needMove("group", in.GroupName, in.NewPath, in.NewGroupName)
}

func updateServerCertificate(r *request, in *iam.UpdateServerCertificateInput) {
	r.needMove("server-certificate", in.ServerCertificateName, in.NewPath, in.NewServerCertificateName)
}

// needMove adds an entity of IAM as it is called and as it is to be called: renaming needs the permission on both.
func (r *request) needMove(kind string, name, newPath, newName *string) {
	k := r.needs.kind("iam", kind)
	x := k.named(r.env, aws.ToString(name))
	r.need(x)
	if path := aws.ToString(newPath); path != "" {
		x.path = path
	}
	if name := aws.ToString(newName); name != "" {
		x.name = name
	}
	x.arn = k.arnOf(r.caller.Account, x.path, x.name)
	r.need(x)
}

// getAccessKeyLastUsed needs the permission on the key's user. Keys of other accounts belong to nobody here: a denial would name
// their users.
func getAccessKeyLastUsed(r *request, in *iam.GetAccessKeyLastUsedInput) {
	user := r.needs.kind("iam", "user")
	x := user.any(r.env)
	if r.view != nil {
		key, ok := fsm.AccessKeyByID(r.view, fsm.AccessKeyID(aws.ToString(in.AccessKeyId)))
		u, found := fsm.UserByID(r.view, r.account(), key.User)
		switch {
		case !ok || key.Account != r.account():
		case key.Root():
			x = target{arn: "arn:aws:iam::" + r.caller.Account + ":root"}
		case found:
			x = target{arn: u.ARN(), kind: user, record: recordOfUser(u)}
		}
	}
	r.need(x)
}

// createServiceLinkedRole needs the permission on all roles of the service, which chooses the name.
func createServiceLinkedRole(r *request, in *iam.CreateServiceLinkedRoleInput) {
	path := "/aws-service-role/"
	if service := aws.ToString(in.AWSServiceName); service != "" {
		path += service + "/"
	}
	role := r.needs.kind("iam", "role")
	r.need(target{arn: role.arnOf(r.caller.Account, path, "*"), kind: role}, key("iam:awsservicename", given(in.AWSServiceName)...))
}

// getRoleDeletionStatus needs the permission on the role that the task's id names: task/aws-service-role/SERVICE/ROLE/UUID.
func getRoleDeletionStatus(r *request, in *iam.GetServiceLinkedRoleDeletionStatusInput) {
	role := r.needs.kind("iam", "role")
	id := strings.Split(aws.ToString(in.DeletionTaskId), "/")
	if len(id) != 5 || id[0] != "task" {
		r.need(role.any(r.env))
		return
	}
	r.need(role.exactly(r.env, role.arnOf(r.caller.Account, "/"+id[1]+"/"+id[2]+"/", id[3])))
}

// createOIDCProvider needs the permission on the provider of the URL, whose ARN has it without its scheme.
func createOIDCProvider(r *request, in *iam.CreateOpenIDConnectProviderInput) {
	provider := r.needs.kind("iam", "oidc-provider")
	x := provider.any(r.env)
	if name := strings.TrimPrefix(aws.ToString(in.Url), "https://"); name != "" {
		x = target{arn: provider.arnOf(r.caller.Account, name), kind: provider}
	}
	var tags []fact
	for _, tag := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	r.need(x, tags)
	if len(tags) > 0 {
		r.needAction("iam:TagOpenIDConnectProvider", x, tags)
	}
}

// needPassRole adds that the caller may hand a role to a service.
func (r *request) needPassRole(arn, service string) {
	r.needAction("iam:PassRole", r.needs.kind("iam", "role").exactly(r.env, arn), key("iam:passedtoservice", service))
}

func deleteServiceCredential(r *request, in *iam.DeleteServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

func resetServiceCredential(r *request, in *iam.ResetServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

func updateServiceCredential(r *request, in *iam.UpdateServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

// needCredential adds the user of a service-specific credential, with the credential's service.
func (r *request) needCredential(user, id *string) {
	name := cmp.Or(aws.ToString(user), r.caller.UserName)
	var service []fact
	if r.view != nil {
		u, _ := fsm.UserByName(r.view, r.account(), name)
		if x, ok := fsm.CredentialOf(r.view, r.account(), u.ID, fsm.ServiceSpecific, aws.ToString(id)); ok {
			service = key("iam:servicespecificcredentialservicename", x.Body)
		}
	}
	r.need(r.needs.kind("iam", "user").named(r.env, name), service)
}
