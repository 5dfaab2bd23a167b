package sts

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// sessionName returns the value of a required parameter that names a session.
func sessionName(value *string, parameter string, longest int) (string, error) {
	name, err := param.Required(value, parameter, longest)
	if err != nil {
		return "", err
	}
	if len(name) < 2 {
		return "", param.Constraint(param.Quoted(name), parameter, "Member must have length greater than or equal to 2")
	}
	if strings.ContainsFunc(name, func(r rune) bool { return !param.NameRune(r) }) {
		return "", param.Constraint(param.Quoted(name), parameter, `Member must satisfy regular expression pattern: [\w+=,.@-]*`)
	}
	return name, nil
}

// narrow adds a request's session policies to a session. Managed ones must be AWS's or the account's. Errors:
// MalformedPolicyDocument, PackedPolicyTooLarge, ValidationError.
func (s *Service) narrow(ctx context.Context, sess *principal.Session, account string, text *string, arns []types.PolicyDescriptorType) error {
	if text != nil {
		if utf8.RuneCountInString(*text) > maxSessionPolicy {
			return param.Constraint(param.Quoted(*text), "policy", "Member must have length less than or equal to 2048")
		}
		if err := checkSessionPolicy(*text); err != nil {
			return err
		}
		sess.Policies = []string{*text}
	}
	if len(arns) > maxPolicyARNs {
		return param.Invalid("You cannot pass more than %d managed policies.", maxPolicyARNs)
	}
	for _, d := range arns {
		arn, err := param.PolicyARN(d.Arn)
		if err != nil {
			return err
		}
		if !slices.Contains(sess.PolicyARNs, arn) {
			sess.PolicyARNs = append(sess.PolicyARNs, arn)
		}
	}
	sess.Restricted = text != nil || len(arns) > 0
	if len(sess.PolicyARNs) == 0 {
		return nil
	}
	return s.read(ctx, func(v *fsm.View) error {
		for _, arn := range sess.PolicyARNs {
			if _, ok := access.ManagedDocument(v, fsm.AccountID(account), arn); !ok {
				return protocol.Errorf(http.StatusBadRequest, "MalformedPolicyDocument", "The policy with ARN %s does not exist or is not attachable.", arn)
			}
		}
		return nil
	})
}

func checkSessionPolicy(text string) error {
	_, err := policy.Parse([]byte(text), policy.Identity)
	if bad := (*policy.MalformedError)(nil); errors.As(err, &bad) {
		return param.MalformedPolicy(bad.Message)
	}
	return err
}

// sessionTags checks and converts session tags. Their keys must differ in more than case.
func sessionTags(tags []types.Tag) ([]principal.Tag, error) {
	out := make([]principal.Tag, len(tags))
	for i, t := range tags {
		if t.Key == nil || t.Value == nil {
			return nil, param.Constraint("null", "tags", "Member must not be null")
		}
		out[i] = principal.Tag{Key: *t.Key, Value: *t.Value}
	}
	return out, checkSessionTags(out)
}

func checkSessionTags(tags []principal.Tag) error {
	if len(tags) > param.MaxTags {
		return param.Constraint("tags", "tags", "Member must have length less than or equal to 50")
	}
	for i, t := range tags {
		bad := func(r rune) bool { return !param.TagRune(r) }
		switch {
		case t.Key == "" || utf8.RuneCountInString(t.Key) > param.MaxTagKey || strings.ContainsFunc(t.Key, bad):
			return param.Constraint(param.Quoted(t.Key), "tags", `Member must satisfy regular expression pattern: [\p{L}\p{Z}\p{N}_.:/=+\-@]+`)
		case utf8.RuneCountInString(t.Value) > param.MaxTagValue || strings.ContainsFunc(t.Value, bad):
			return param.Constraint(param.Quoted(t.Value), "tags", `Member must satisfy regular expression pattern: [\p{L}\p{Z}\p{N}_.:/=+\-@]*`)
		case strings.HasPrefix(strings.ToLower(t.Key), "aws:"):
			return invalidValue("Tag keys that start with aws: are reserved for system use.")
		case tagOf(tags[:i], t.Key) != nil:
			return invalidValue("Duplicate tag keys found. Please note that Tag keys are case insensitive.")
		}
	}
	return nil
}

func invalidValue(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidParameterValue", format, args...)
}

// tagOf returns the tag with that key in any case, nil if there is none.
func tagOf(tags []principal.Tag, key string) *principal.Tag {
	i := slices.IndexFunc(tags, func(t principal.Tag) bool { return strings.EqualFold(t.Key, key) })
	if i < 0 {
		return nil
	}
	return &tags[i]
}

// inherit marks the transitive tags of a new session and adds those of the caller's session, which the request cannot override.
func inherit(sess *principal.Session, c *principal.Caller, keys []string) error {
	for _, key := range keys {
		own := tagOf(sess.Tags, key)
		if own == nil {
			return invalidValue("The specified transitive tag key must be included in the requested tags.")
		}
		if !slices.Contains(sess.Transitive, own.Key) {
			sess.Transitive = append(sess.Transitive, own.Key)
		}
	}
	if c.Session == nil {
		return nil
	}
	for _, key := range c.Session.Transitive {
		have := tagOf(c.Session.Tags, key)
		if have == nil {
			continue
		}
		if tagOf(sess.Tags, key) != nil {
			return invalidValue("One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key from the calling session.")
		}
		sess.Tags, sess.Transitive = append(sess.Tags, *have), append(sess.Transitive, have.Key)
	}
	return nil
}

// tagKeys returns the condition keys of a request's session tags.
func tagKeys(tags []principal.Tag, transitive []string) map[string][]string {
	keys := map[string][]string{}
	for _, t := range tags {
		keys["aws:requesttag/"+strings.ToLower(t.Key)] = []string{t.Value}
		keys["aws:tagkeys"] = append(keys["aws:tagkeys"], t.Key)
	}
	if len(transitive) > 0 {
		keys["sts:transitivetagkeys"] = transitive
	}
	return keys
}
