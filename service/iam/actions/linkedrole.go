package actions

import (
	"hive/awsd/auth/principal"
)

// LinkedRole returns the default service-linked role of a service. It has a name if it exists.
func (e *env) LinkedRole(service string) Target {
	x := e.needs.kind("iam", "role").exactly(e, principal.LinkedRoleARN(e.Caller.Account, service))
	x.More = Key("iam:awsservicename", service)
	return x
}

// NeedLinkedRole adds the permission to create the default service-linked role of a service.
func (r *Request) NeedLinkedRole(service string) {
	r.NeedAction("iam:CreateServiceLinkedRole", r.LinkedRole(service))
}

// missingLinkedRole appends the service-linked role that a request creates if it is missing: role.linked('SERVICE').
func missingLinkedRole(t *targets, e *env, dst []Target) []Target {
	if x := e.LinkedRole(t.arg(e, 0)); x.Name == "" {
		return append(dst, x)
	}
	return dst
}
