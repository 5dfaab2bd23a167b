package actions

import (
	"hive/awsd/auth/principal"
)

// linkedRole returns the default service-linked role of a service. It has a name if it exists.
func (e *env) linkedRole(service string) target {
	x := e.needs.kind("iam", "role").exactly(e, principal.LinkedRoleARN(e.caller.Account, service))
	x.more = key("iam:awsservicename", service)
	return x
}

func (r *request) needLinkedRole(service string) {
	r.needAction("iam:CreateServiceLinkedRole", r.linkedRole(service))
}

// missingLinkedRole appends the service-linked role that a request creates if it is missing: role.linked('SERVICE').
func missingLinkedRole(t *targets, e *env, dst []target) []target {
	if x := e.linkedRole(t.arg(e, 0)); x.name == "" {
		return append(dst, x)
	}
	return dst
}
