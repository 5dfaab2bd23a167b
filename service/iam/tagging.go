package iam

import (
	"context"
	"slices"
	"strings"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// Tagged returns the tags of an account's IAM resources by ARN, as the Resource Groups Tagging API lists them. That API does not
// include users and roles. Source: "Services that support the Resource Groups Tagging API".
func (s *Service) Tagged(v *fsm.View, account fsm.AccountID) map[string][]fsm.Tag {
	out := map[string][]fsm.Tag{}
	note := func(arn string, tags []fsm.Tag) bool {
		if len(tags) > 0 {
			out[arn] = slices.SortedFunc(slices.Values(tags), func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
		}
		return true
	}
	fsm.ManagedPoliciesFrom(v, account, "", func(p fsm.ManagedPolicy) bool { return note(p.ARN(), p.Tags) })
	fsm.InstanceProfilesFrom(v, account, "", func(p fsm.InstanceProfile) bool { return note(p.ARN(), p.Tags) })
	fsm.MFADevicesFrom(v, account, "", func(d fsm.MFADevice) bool { return note(d.Serial(), d.Tags) })
	for _, p := range fsm.OIDCProvidersOf(v, account) {
		note(p.ARN(), p.Tags)
	}
	for _, p := range fsm.SAMLProvidersOf(v, account) {
		note(p.ARN(), p.Tags)
	}
	for _, c := range fsm.ServerCertificatesOf(v, account) {
		note(c.ARN(), c.Tags)
	}
	return out
}

// TagARN adds tags to the resource of the caller's account with exactly that ARN, including its path.
func (s *Service) TagARN(ctx context.Context, c *principal.Caller, arn string, tags []fsm.Tag) error {
	return s.tag(ctx, c, arnTags(c, arn, "TagPolicy"), tagsOut(tags))
}

// UntagARN removes tags from the resource that TagARN would tag.
func (s *Service) UntagARN(ctx context.Context, c *principal.Caller, arn string, keys []string) error {
	return s.untag(ctx, c, arnTags(c, arn, "UntagPolicy"), keys)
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
