package access

import (
	"context"
	"maps"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// ReadAccessPointPolicy parses and checks the policy of an access point, given by its ARN. Errors: *policy.MalformedError.
func ReadAccessPointPolicy(v *fsm.View, owner fsm.AccountID, arn, text string) (fsm.BucketPolicy, error) {
	doc, err := policy.Parse([]byte(text), policy.Resource)
	if err != nil {
		return fsm.BucketPolicy{}, err
	}
	if other := doc.OutsideOf(arn); other != "" {
		return fsm.BucketPolicy{}, &policy.MalformedError{Message: "Policy has invalid resource", Detail: other}
	}
	trusted, unknown := NamedPrincipals(v, doc)
	if unknown != "" {
		return fsm.BucketPolicy{}, &policy.MalformedError{Message: "Invalid principal in policy", Detail: unknown}
	}
	return fsm.BucketPolicy{Owner: owner, Text: text, Trusted: trusted, Public: doc.Public()}, nil
}

// pointOf returns the access point by which the request names the resource of a permission, or nil.
func (ask *question) pointOf(n *protocol.Access) *principal.AccessPoint {
	p := ask.caller.Through
	if n.Source {
		p = ask.caller.Source
	}
	if p == nil || !ask.service.Objects || string(bucketOf(n.Resource)) != p.Bucket {
		return nil
	}
	return p
}

// behind returns a permission on a bucket or an object as one on what the access point has in its place.
func behind(p *principal.AccessPoint, n protocol.Access) protocol.Access {
	_, key, object := strings.Cut(strings.TrimPrefix(n.Resource, bucketARN), "/")
	n.Resource = p.ARN
	if object {
		n.Resource += "/object/" + key
	}
	n.Context = withPoint(p, n.Context)
	n.Context["aws:resourceaccount"], n.Context["s3:resourceaccount"] = []string{p.Account}, []string{p.Account}
	for _, t := range p.Tags {
		n.Context["aws:resourcetag/"+strings.ToLower(t.Key)] = []string{t.Value}
	}
	return n
}

// withPoint adds the condition keys of the access point.
func withPoint(p *principal.AccessPoint, keys map[string][]string) map[string][]string {
	out := make(map[string][]string, len(keys)+5)
	maps.Copy(out, keys)
	out["s3:dataaccesspointarn"], out["s3:dataaccesspointaccount"] = []string{p.ARN}, []string{p.Account}
	out["s3:accesspointnetworkorigin"] = []string{p.Origin()}
	for _, t := range p.Tags {
		out["s3:accesspointtag/"+strings.ToLower(t.Key)] = []string{t.Value}
	}
	return out
}

// byAccessPoint decides about a permission on what an access point has. The caller then needs the same permission on the bucket. What the
// access point's policy gives to callers of its account is enough here, as with a bucket's policy.
func (a *Authorizer) byAccessPoint(ctx context.Context, ask *question, have *Standing, p *principal.AccessPoint, n protocol.Access) error {
	c, at := ask.caller, behind(p, n)
	refuse := func(d policy.Decision) error {
		if c.Anonymous {
			return stranger()
		}
		return a.denied(&refused{caller: c, service: ask.service, need: at, all: ask.need, decision: d})
	}
	if p.VPC != "" && c.VPC[strings.LastIndexByte(c.VPC, '/')+1:] != p.VPC {
		return refuse(policy.Decision{Effect: policy.ExplicitDeny, Cause: policy.ResourcePolicy}) // AWS describes the origin as such a statement
	}
	all := have.Policies
	all.Resource, all.ResourceAccount = nil, p.Account
	if err := a.readPoint(c, p, &all); err != nil {
		return err
	}
	request := policy.Request{
		Action: at.Action, Resource: at.Resource, Caller: c, Now: a.clock(), Context: have.Context(at.Context), Canonical: fsm.AccountID(c.Account).Canonical(),
	}
	if n.ObjectTags && all.AskForObjectTags() {
		var err error
		if request.Context, err = a.withObjectTags(ctx, n.Resource, request.Context); err != nil {
			return err
		}
	}
	if decision := policy.Decide(&all, &request); decision.Effect != policy.Allow {
		return refuse(decision)
	}
	return nil
}

// readPoint adds the policy of an access point, unless a public access block keeps the caller from it.
func (a *Authorizer) readPoint(c *principal.Caller, p *principal.AccessPoint, all *policy.Policies) error {
	return a.group.View(func(v *fsm.View) error {
		account := fsm.AccountID(p.Account)
		x, _ := fsm.AccessPoints.Get(v, fsm.AccessPointKey(account, p.Name))
		if x.Policy.Text == "" {
			return nil
		}
		block, _ := fsm.AccountBlocks.Get(v, account)
		if x.Policy.Public && x.Block.And(block).Restrict && c.Account != p.Account {
			return nil
		}
		doc, err := a.docs.parse(x.Policy.Now(v), policy.Resource)
		all.Resource = []*policy.Document{doc}
		return err
	})
}
