package actions

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// notForResource is the value for all requests, because Hive's services create no grants.
func notForResource() []Fact { return Key("kms:grantisforawsresource", "false") }

// constraintKeys returns the condition keys of a grant's encryption context constraint.
func constraintKeys(pairs map[string]string, exact bool) []Fact {
	if len(pairs) == 0 {
		return nil
	}
	kind := "EncryptionContextSubset"
	if exact {
		kind = "EncryptionContextEquals"
	}
	return append(encryptionContext(pairs), Fact{"kms:grantconstrainttype", kind})
}

func createGrant(r *Request, in *kms.CreateGrantInput) {
	var operations []Fact
	for _, op := range in.Operations {
		operations = append(operations, Fact{"kms:grantoperations", string(op)})
	}
	constraints := ValueOf(in.Constraints)
	r.Need(r.CustomerKey(in.KeyId), operations, notForResource(),
		Key("kms:granteeprincipal", r.grantPrincipal(in.GranteePrincipal)...),
		Key("kms:retiringprincipal", r.grantPrincipal(in.RetiringPrincipal)...),
		constraintKeys(constraints.EncryptionContextEquals, true),
		constraintKeys(constraints.EncryptionContextSubset, false))
}

// grantPrincipal returns the account's ARN for its id, so that the short form does not get around a Deny.
func (r *Request) grantPrincipal(name *string) []string {
	if aws.ToString(name) == r.Caller.Account {
		return []string{principal.RootARN(r.Caller.Account)}
	}
	return Given(name)
}

func listGrants(r *Request, in *kms.ListGrantsInput) {
	r.Need(r.CustomerKey(in.KeyId), notForResource())
}

func revokeGrant(r *Request, in *kms.RevokeGrantInput) {
	r.Need(r.CustomerKey(in.KeyId), notForResource())
}

func retireGrant(r *Request, in *kms.RetireGrantInput) {
	name, id := in.KeyId, aws.ToString(in.GrantId)
	if keyID, grantID, ok := fsm.ParseGrantToken(aws.ToString(in.GrantToken)); ok {
		name, id = aws.String(string(keyID)), grantID
	}
	x := r.CustomerKey(name)
	var g fsm.KeyGrant
	if x.Found {
		g, _ = fsm.KeyGrants.Get(r.View, fsm.KeyGrantKey(fsm.CustomerKeyID(LastOf(x.ARN)), id))
	}
	r.Need(x, constraintKeys(g.Context, g.Exact))
	r.out[len(r.out)-1].Grant = g.ID
}
