package actions

import (
	"cmp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/fsm"
)

func updateUser(r *Request, in *iam.UpdateUserInput) {
	r.needMove("user", in.UserName, in.NewPath, in.NewUserName)
}

func updateGroup(r *Request, in *iam.UpdateGroupInput) {
	r.needMove("group", in.GroupName, in.NewPath, in.NewGroupName)
}

func updateServerCertificate(r *Request, in *iam.UpdateServerCertificateInput) {
	r.needMove("server-certificate", in.ServerCertificateName, in.NewPath, in.NewServerCertificateName)
}

// needMove adds an entity of IAM as it is called and as it is to be called: renaming needs the permission on both.
func (r *Request) needMove(kind string, name, newPath, newName *string) {
	k := r.needs.kind("iam", kind)
	x := k.named(r.env, aws.ToString(name))
	r.Need(x)
	if path := aws.ToString(newPath); path != "" {
		x.Path = path
	}
	if name := aws.ToString(newName); name != "" {
		x.Name = name
	}
	x.ARN = k.ARNOf(r.Caller.Account, x.Path, x.Name)
	r.Need(x)
}

// getAccessKeyLastUsed needs the permission on the key's user. Keys of other accounts belong to nobody here: a denial would name
// their users.
func getAccessKeyLastUsed(r *Request, in *iam.GetAccessKeyLastUsedInput) {
	user := r.needs.kind("iam", "user")
	x := user.any(r.env)
	if r.View != nil {
		key, ok := fsm.AccessKeyByID(r.View, fsm.AccessKeyID(aws.ToString(in.AccessKeyId)))
		u, found := fsm.UserByID(r.View, r.Account(), key.User)
		switch {
		case !ok || key.Account != r.Account():
		case key.Root():
			x = Target{ARN: "arn:aws:iam::" + r.Caller.Account + ":root"}
		case found:
			x = Target{ARN: u.ARN(), Kind: user, Record: recordOfUser(u)}
		}
	}
	r.Need(x)
}

// createServiceLinkedRole needs the permission on all roles of the service, which chooses the name.
func createServiceLinkedRole(r *Request, in *iam.CreateServiceLinkedRoleInput) {
	path := "/aws-service-role/"
	if service := aws.ToString(in.AWSServiceName); service != "" {
		path += service + "/"
	}
	role := r.needs.kind("iam", "role")
	r.Need(Target{ARN: role.ARNOf(r.Caller.Account, path, "*"), Kind: role}, Key("iam:awsservicename", Given(in.AWSServiceName)...))
}

// getRoleDeletionStatus needs the permission on the role that the task's id names: task/aws-service-role/SERVICE/ROLE/UUID.
func getRoleDeletionStatus(r *Request, in *iam.GetServiceLinkedRoleDeletionStatusInput) {
	role := r.needs.kind("iam", "role")
	id := strings.Split(aws.ToString(in.DeletionTaskId), "/")
	if len(id) != 5 || id[0] != "task" {
		r.Need(role.any(r.env))
		return
	}
	r.Need(role.exactly(r.env, role.ARNOf(r.Caller.Account, "/"+id[1]+"/"+id[2]+"/", id[3])))
}

// createOIDCProvider needs the permission on the provider of the URL, whose ARN has it without its scheme.
func createOIDCProvider(r *Request, in *iam.CreateOpenIDConnectProviderInput) {
	provider := r.needs.kind("iam", "oidc-provider")
	x := provider.any(r.env)
	if name := strings.TrimPrefix(aws.ToString(in.Url), "https://"); name != "" {
		x = Target{ARN: provider.ARNOf(r.Caller.Account, name), Kind: provider}
	}
	var tags []Fact
	for _, tag := range in.Tags {
		tags = append(tags, RequestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	r.Need(x, tags)
	if len(tags) > 0 {
		r.NeedAction("iam:TagOpenIDConnectProvider", x, tags)
	}
}

// NeedPassRole adds that the caller may hand a role to a service.
func (r *Request) NeedPassRole(arn, service string) {
	r.NeedAction("iam:PassRole", r.needs.kind("iam", "role").exactly(r.env, arn), Key("iam:passedtoservice", service))
}

func deleteServiceCredential(r *Request, in *iam.DeleteServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

func resetServiceCredential(r *Request, in *iam.ResetServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

func updateServiceCredential(r *Request, in *iam.UpdateServiceSpecificCredentialInput) {
	r.needCredential(in.UserName, in.ServiceSpecificCredentialId)
}

// needCredential adds the user of a service-specific credential, with the credential's service.
func (r *Request) needCredential(user, id *string) {
	name := cmp.Or(aws.ToString(user), r.Caller.UserName)
	var service []Fact
	if r.View != nil {
		u, _ := fsm.UserByName(r.View, r.Account(), name)
		if x, ok := fsm.CredentialOf(r.View, r.Account(), u.ID, fsm.ServiceSpecific, aws.ToString(id)); ok {
			service = Key("iam:servicespecificcredentialservicename", x.Body)
		}
	}
	r.Need(r.needs.kind("iam", "user").named(r.env, name), service)
}
