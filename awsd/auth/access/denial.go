package access

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// CodeDenied is the code of denials, except those of EC2 and of services with a JSON protocol.
const CodeDenied = "AccessDenied"

// everyBucket is the resource of ListBuckets. As for actions on *, the denial does not name it.
const everyBucket = bucketARN + "*"

// refused is a permission that the caller does not have, with the decision.
type refused struct {
	caller   *principal.Caller
	service  *protocol.Service // the called service, which words the denial
	need     protocol.Access
	all      []protocol.Access // all permissions that the request needs
	decision policy.Decision
	matched  []policy.Match // the statements that apply, if the denial explains itself
	by       string         // ARN of the policy that denies, "" for an inline policy
}

// denied returns the error for a refused permission, worded as the called service words it.
func (a *Authorizer) denied(r *refused) error {
	words := &r.service.Denial
	text := words.Intro + "User: " + r.caller.ARN + " is not authorized to perform: " + r.need.Action + r.on(words.Resources) + " " + r.why()
	if words.Encoded {
		encoded, err := a.encode(r)
		if err != nil {
			return err
		}
		text += ". Encoded authorization failure message: " + encoded
	}
	return protocol.Errorf(http.StatusForbidden, words.Code, "%s", text)
}

// on names the resource in a denial.
func (r *refused) on(how protocol.Naming) string {
	const on = " on resource: "
	switch all := r.need.Resource == "*" || r.need.Resource == everyBucket; {
	case how == protocol.ByName:
		return on + r.named()
	case all && how != protocol.ByEveryARN:
		return ""
	case how == protocol.ByQuotedARN:
		return on + strconv.Quote(r.need.Resource)
	}
	return on + r.need.Resource
}

// wordOf maps the types of IAM resources that requests name to the words that denials use.
var wordOf = map[string]string{"user": "user", "group": "group", "role": "role", "instance-profile": "instance profile"}

// byARN lists the actions whose denials give the resource's ARN instead of its name.
var byARN = []string{
	"iam:PassRole", "iam:SimulatePrincipalPolicy", "iam:GetContextKeysForPrincipalPolicy", "iam:ListPoliciesGrantingServiceAccess",
	"iam:GenerateServiceLastAccessedDetails",
}

// makes lists the actions that create the resources in wordOf, and policies.
var makes = []string{
	"iam:CreateUser", "iam:CreateGroup", "iam:CreateRole", "iam:CreateServiceLinkedRole", "iam:CreateInstanceProfile", "iam:CreatePolicy",
}

// named returns the resource as IAM's denials give it. A resource that the request names reads "role app". One that is to be
// created or listed is given by its ARN. For policies it is the other way round: "policy ARN" for an existing one, "policy app" for
// one that is to be created, and "policy path /" for a listing.
func (r *refused) named() string {
	arn := r.need.Resource
	_, path, _ := strings.Cut(arn, "::")
	_, path, _ = strings.Cut(path, ":")
	kind, path, _ := strings.Cut(path, "/")
	name := path[strings.LastIndexByte(path, '/')+1:]
	made := slices.ContainsFunc(r.all, func(n protocol.Access) bool { return n.Resource == arn && slices.Contains(makes, n.Action) })
	switch {
	case kind == "policy" && name == "":
		return "policy path /" + path
	case kind == "policy" && made:
		return "policy " + name
	case kind == "policy":
		return "policy " + arn
	case wordOf[kind] == "" || name == "" || name == "*" || made || slices.Contains(byARN, r.need.Action):
		return arn
	}
	return wordOf[kind] + " " + name
}

// policyNames maps causes to the types of policy that AWS's denials name. Source: "Troubleshoot access denied error messages" in
// the IAM user guide.
var policyNames = map[policy.Cause]struct{ article, name string }{
	policy.NoPolicy:       {"an", "identity-based policy"},
	policy.IdentityPolicy: {"an", "identity-based policy"},
	policy.BoundaryPolicy: {"a", "permissions boundary"},
	policy.SessionPolicy:  {"a", "session policy"},
	policy.ResourcePolicy: {"a", "resource-based policy"},
	policy.EndpointPolicy: {"a", "VPC endpoint policy"},
}

// why returns the part of a denial that names the type of policy that denies, or that does not allow.
func (r *refused) why() string {
	kind := policyNames[r.decision.Cause]
	if r.decision.Effect == policy.ExplicitDeny {
		why := "with an explicit deny in " + kind.article + " " + kind.name
		if r.by != "" {
			why += ": " + r.by
		}
		return why
	}
	return "because no " + kind.name + " allows the " + r.need.Action + " action"
}

// ErrMessage means that a text is not an encoded authorization message, or not one for this account.
var ErrMessage = errors.New("not an authorization message")

// maxMessage limits a decoded message in bytes. MaxEncoded is the limit of DecodeAuthorizationMessage, in characters.
const (
	maxMessage      = 64 << 10
	MaxEncoded      = 10_240
	maxShownValues  = 20
	maxShownLetters = 256
)

// items is the form of lists in a decoded message.
type items[T any] struct {
	Items []T `json:"items"`
}

type messageValue struct {
	Value string `json:"value"`
}

type messageCondition struct {
	Key    string              `json:"key"`
	Values items[messageValue] `json:"values"`
}

type messageStatement struct {
	StatementID string              `json:"statementId"`
	Effect      string              `json:"effect"`
	Principals  items[messageValue] `json:"principals"`
	Groups      items[messageValue] `json:"principalGroups"`
	Actions     items[messageValue] `json:"actions"`
	Resources   items[messageValue] `json:"resources"`
	Conditions  items[messageValue] `json:"conditions"`
}

type messagePrincipal struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	ARN  string `json:"arn"`
}

// message is the content of a decoded message. Source: the reference of DecodeAuthorizationMessage.
type message struct {
	Allowed      bool                    `json:"allowed"`
	ExplicitDeny bool                    `json:"explicitDeny"`
	Matched      items[messageStatement] `json:"matchedStatements"`
	Failures     items[messageValue]     `json:"failures"`
	Context      struct {
		Principal  messagePrincipal        `json:"principal"`
		Action     string                  `json:"action"`
		Resource   string                  `json:"resource"`
		Conditions items[messageCondition] `json:"conditions"`
	} `json:"context"`
}

func (r *refused) message() message {
	var m message
	m.ExplicitDeny = r.decision.Effect == policy.ExplicitDeny
	m.Matched.Items, m.Failures.Items = []messageStatement{}, []messageValue{}
	none := items[messageValue]{[]messageValue{}}
	for _, match := range r.matched[:min(len(r.matched), maxShownValues)] {
		effect := "ALLOW"
		if match.Effect == policy.ExplicitDeny {
			effect = "DENY"
		}
		m.Matched.Items = append(m.Matched.Items, messageStatement{
			StatementID: match.Statement, Effect: effect, Principals: items[messageValue]{[]messageValue{{r.caller.UserID}}},
			Groups: none, Actions: items[messageValue]{[]messageValue{{r.need.Action}}},
			Resources: items[messageValue]{[]messageValue{{r.need.Resource}}}, Conditions: none,
		})
	}
	c := &m.Context
	c.Principal = messagePrincipal{r.caller.UserID, r.caller.UserName, r.caller.ARN}
	if s := r.caller.Session; s != nil && r.caller.UserName == "" {
		c.Principal.Name = s.Name
	}
	c.Action, c.Resource, c.Conditions.Items = r.need.Action, r.need.Resource, []messageCondition{}
	for _, key := range slices.Sorted(maps.Keys(r.need.Context)) {
		shown := messageCondition{Key: key, Values: items[messageValue]{[]messageValue{}}}
		for _, value := range r.need.Context[key][:min(len(r.need.Context[key]), maxShownValues)] {
			shown.Values.Items = append(shown.Values.Items, messageValue{strings.ToValidUTF8(value[:min(len(value), maxShownLetters)], "")})
		}
		c.Conditions.Items = append(c.Conditions.Items, shown)
	}
	return m
}

func messageContext(account string) string { return "authorization-message/" + account }

// encode encrypts the details of a denial for DecodeAuthorizationMessage, which only the caller's account can decrypt. If the
// message is too long, encode leaves out the request's conditions.
func (a *Authorizer) encode(r *refused) (string, error) {
	m := r.message()
	encoded, err := a.encodeMessage(&m, r.caller.Account)
	if err == nil && len(encoded) > MaxEncoded {
		m.Context.Conditions.Items = []messageCondition{}
		encoded, err = a.encodeMessage(&m, r.caller.Account)
	}
	return encoded, err
}

func (a *Authorizer) encodeMessage(m *message, account string) (string, error) {
	text, err := json.Marshal(m)
	if err != nil {
		return "", fmt.Errorf("encode a denial: %w", err)
	}
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.DefaultCompression)
	if err == nil {
		_, err = w.Write(text)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return "", fmt.Errorf("encode a denial: %w", err)
	}
	sealed, err := a.sealer.Seal(packed.Bytes(), messageContext(account))
	if err != nil {
		return "", fmt.Errorf("encode a denial: %w", err)
	}
	return base64.RawURLEncoding.EncodeToString(sealed), nil
}

// DecodeMessage returns the JSON that encode has encrypted for an account. Errors: ErrMessage.
func (a *Authorizer) DecodeMessage(encoded, account string) (string, error) {
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil {
		return "", ErrMessage
	}
	packed, err := a.sealer.Open(sealed, messageContext(account))
	if err != nil {
		return "", ErrMessage
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxMessage+1))
	if err != nil || len(text) > maxMessage {
		return "", ErrMessage
	}
	return string(text), nil
}
