package iam

import (
	"context"
	"strings"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// ListTagged implements service.TagSource. As in AWS, users and roles can be tagged through that API but are not listed.
// Source: "Services that support the Resource Groups Tagging API".
func (s *Service) ListTagged(v *fsm.View, account fsm.AccountID, visit func(string, []fsm.Tag)) {
	note := func(arn string, tags []fsm.Tag) bool { visit(arn, tags); return true }
	fsm.ManagedPoliciesFrom(v, account, "", func(p fsm.ManagedPolicy) bool { return note(p.ARN(), p.Tags) })
	fsm.InstanceProfilesFrom(v, account, "", func(p fsm.InstanceProfile) bool { return note(p.ARN(), p.Tags) })
	fsm.MFADevicesFrom(v, account, "", func(d fsm.MFADevice) bool { return note(d.Serial(), d.Tags) })
	for _, p := range fsm.OIDCProvidersOf(v, account) {
		visit(p.ARN(), p.Tags)
	}
	for _, p := range fsm.SAMLProvidersOf(v, account) {
		visit(p.ARN(), p.Tags)
	}
	for _, c := range fsm.ServerCertificatesOf(v, account) {
		visit(c.ARN(), c.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	if len(change.Remove) > 0 {
		return s.untag(ctx, c, arnTags(c, arn, "UntagPolicy"), change.Remove)
	}
	return s.tag(ctx, c, arnTags(c, arn, "TagPolicy"), tagsOut(change.Add))
}

// arnTags finds the resource with exactly that ARN. The path must match too, because the permission was checked for the whole ARN.
// op is the operation's name in error messages.
func arnTags(c *principal.Caller, arn, op string) finder {
	name := arn[strings.LastIndexByte(arn, '/')+1:]
	kind, _, _ := strings.Cut(strings.TrimPrefix(arn, "arn:aws:iam::"+c.Account+":"), "/")
	find, ok := map[string]finder{
		"user": userTags(c, &name), "role": roleTags(c, &name), "instance-profile": profileTags(c, &name), "policy": policyTags(c, op, &arn),
		"mfa": deviceTags(c, &arn), "oidc-provider": providerTags(c, &arn), "saml-provider": samlTags(c, &arn),
		"server-certificate": serverCertTags(c, &name),
	}[kind]
	if !ok {
		return func(*fsm.View) (tagged, error) { return tagged{}, param.InvalidInput("%s cannot have tags.", arn) }
	}
	return func(v *fsm.View) (tagged, error) {
		have, err := find(v)
		if err == nil && have.arn != arn {
			err = fsm.Refuse(fsm.ErrNotFound, kind, name)
		}
		return have, err
	}
}
