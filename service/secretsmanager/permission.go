package secretsmanager

import (
	"cmp"
	"reflect"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/secretsmanager/secretsfsm"
)

// permissions completes the rows of service/iam/actions/data/secretsmanager.txt.
var permissions = &actions.Rules{
	Service: "secretsmanager",
	Finders: map[string]actions.Finder{
		"secret": {ARN: secretByARN},
	},
	Operations: map[string]actions.Rule{
		"CancelRotateSecret":       onSecret[sdk.CancelRotateSecretInput](),
		"CreateSecret":             actions.RuleOf(createSecret),
		"DeleteResourcePolicy":     onSecret[sdk.DeleteResourcePolicyInput](),
		"DeleteSecret":             actions.RuleOf(deleteSecret),
		"DescribeSecret":           onSecret[sdk.DescribeSecretInput](),
		"GetResourcePolicy":        onSecret[sdk.GetResourcePolicyInput](),
		"GetSecretValue":           actions.RuleOf(getSecretValue),
		"ListSecretVersionIds":     onSecret[sdk.ListSecretVersionIdsInput](),
		"PutResourcePolicy":        actions.RuleOf(putSecretPolicy),
		"PutSecretValue":           onSecret[sdk.PutSecretValueInput](),
		"RestoreSecret":            onSecret[sdk.RestoreSecretInput](),
		"RotateSecret":             actions.RuleOf(rotateSecret),
		"TagResource":              actions.RuleOf(tagSecret),
		"UntagResource":            actions.RuleOf(untagSecret),
		"UpdateSecret":             actions.RuleOf(updateSecret),
		"UpdateSecretVersionStage": actions.RuleOf(updateSecretStage),
		"ValidateResourcePolicy":   actions.RuleOf(validateSecretPolicy),
	},
}

// unknownSuffix ends the ARN of a secret that does not exist. It matches both ways in which policies name a secret
// without its random suffix: NAME-?????? and NAME-*.
const unknownSuffix = "-??????"

const putSecretPolicyAction = "secretsmanager:PutResourcePolicy"

func recordOfSecret(x *secretsfsm.Secret) actions.Record {
	return actions.Record{Found: true, Tags: x.Tags, Facts: actions.Key("secretsmanager:secretid", x.ARN)}
}

func secretByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	x, ok := secretsfsm.SecretByARN(v, owner, arn)
	return recordOfSecret(&x), ok
}

// secretTarget returns the secret that a request names, always by its complete ARN. The record is empty if it does not exist.
func secretTarget(r *actions.Request, id *string) (actions.Target, secretsfsm.Secret) {
	kind, name := r.Kind("secretsmanager", "secret"), aws.ToString(id)
	if r.View != nil {
		if x, ok := secretsfsm.FindSecret(r.View, r.Account(), name); ok {
			return actions.Target{ARN: x.ARN, Kind: kind, Record: recordOfSecret(&x)}, x
		}
	}
	if !strings.HasPrefix(name, "arn:") {
		name = kind.ARNOf(r.Caller.Account, name+unknownSuffix)
	}
	return actions.Target{ARN: name, Kind: kind, More: actions.Key("secretsmanager:secretid", name)}, secretsfsm.Secret{}
}

func needSecret(r *actions.Request, id *string, keys ...[]actions.Fact) {
	x, _ := secretTarget(r, id)
	r.Need(x, keys...)
}

// onSecret is the rule of an operation on the secret in its member SecretId.
func onSecret[In any]() actions.Rule {
	return actions.RuleOf(func(r *actions.Request, in *In) {
		id, _ := reflect.ValueOf(in).Elem().FieldByName("SecretId").Interface().(*string)
		needSecret(r, id)
	})
}

func secretTags(tags []types.Tag) (out []actions.Fact) {
	for _, t := range tags {
		out = append(out, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	return out
}

// secretSettings returns the keys of what CreateSecret and UpdateSecret set.
func secretSettings(r *actions.Request, description, keyID *string) []actions.Fact {
	out := actions.Key("secretsmanager:description", actions.Given(description)...)
	if keyID == nil {
		return out
	}
	arn := r.CustomerKey(aws.String(cmp.Or(*keyID, "alias/aws/secretsmanager"))).ARN
	return append(out, actions.Fact{Key: "secretsmanager:kmskeyid", Value: *keyID}, actions.Fact{Key: "secretsmanager:kmskeyarn", Value: arn})
}

func createSecret(r *actions.Request, in *sdk.CreateSecretInput) {
	kind, tags := r.Kind("secretsmanager", "secret"), secretTags(in.Tags)
	x := actions.Target{ARN: kind.ARNOf(r.Caller.Account, aws.ToString(in.Name)+unknownSuffix), Kind: kind}
	for _, t := range in.Tags { // as in AWS, a new secret already has its tags
		x.Tags = append(x.Tags, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
	}
	r.Need(x, tags, actions.Key("secretsmanager:name", actions.Given(in.Name)...), secretSettings(r, in.Description, in.KmsKeyId))
	if len(tags) > 0 {
		r.NeedAction("secretsmanager:TagResource", x, tags)
	}
}

func updateSecret(r *actions.Request, in *sdk.UpdateSecretInput) {
	needSecret(r, in.SecretId, secretSettings(r, in.Description, in.KmsKeyId))
}

func deleteSecret(r *actions.Request, in *sdk.DeleteSecretInput) {
	force, days := aws.ToBool(in.ForceDeleteWithoutRecovery), cmp.Or(aws.ToInt64(in.RecoveryWindowInDays), 30)
	if force {
		days = 0
	}
	needSecret(r, in.SecretId, actions.Key("secretsmanager:forcedeletewithoutrecovery", strconv.FormatBool(force)),
		actions.Key("secretsmanager:recoverywindowindays", strconv.FormatInt(days, 10)))
}

// getSecretValue sets the keys of both the ID and the labels of the version, whichever the request names it by.
func getSecretValue(r *actions.Request, in *sdk.GetSecretValueInput) {
	x, secret := secretTarget(r, in.SecretId)
	ids, stages := actions.Given(in.VersionId), actions.Given(in.VersionStage)
	if ids == nil {
		stages = []string{cmp.Or(aws.ToString(in.VersionStage), secretsfsm.StageCurrent)}
		if version := secret.Staged(stages[0]); version != nil {
			ids = []string{version.ID}
		}
	} else if version := secret.Version(ids[0]); version != nil && stages == nil {
		stages = version.Stages
	}
	r.Need(x, actions.Key("secretsmanager:versionid", ids...), actions.Key("secretsmanager:versionstage", stages...))
}

func updateSecretStage(r *actions.Request, in *sdk.UpdateSecretVersionStageInput) {
	needSecret(r, in.SecretId, actions.Key("secretsmanager:versionstage", actions.Given(in.VersionStage)...))
}

func tagSecret(r *actions.Request, in *sdk.TagResourceInput) {
	needSecret(r, in.SecretId, secretTags(in.Tags))
}

func untagSecret(r *actions.Request, in *sdk.UntagResourceInput) {
	needSecret(r, in.SecretId, actions.Key("aws:tagkeys", in.TagKeys...))
}

func blockPublicPolicy(block bool) []actions.Fact {
	return actions.Key("secretsmanager:blockpublicpolicy", strconv.FormatBool(block))
}

func putSecretPolicy(r *actions.Request, in *sdk.PutResourcePolicyInput) {
	needSecret(r, in.SecretId, blockPublicPolicy(aws.ToBool(in.BlockPublicPolicy)))
}

func validateSecretPolicy(r *actions.Request, in *sdk.ValidateResourcePolicyInput) {
	x := actions.Everything
	if in.SecretId != nil {
		x, _ = secretTarget(r, in.SecretId)
	}
	r.Need(x)
	r.NeedAction(putSecretPolicyAction, x, blockPublicPolicy(true))
}

// NextPolicy returns what the caller will need to replace the policy of a secret.
func NextPolicy(n *actions.Needs, v *fsm.View, c *principal.Caller, x *secretsfsm.Secret) protocol.Access {
	return n.In(v, c, putSecretPolicyAction, func(r *actions.Request) { needSecret(r, &x.ARN, blockPublicPolicy(true)) })[0]
}

func rotateSecret(r *actions.Request, in *sdk.RotateSecretInput) {
	now := in.RotateImmediately == nil || *in.RotateImmediately
	needSecret(r, in.SecretId, actions.Key("secretsmanager:rotateimmediately", strconv.FormatBool(now)),
		actions.Key("secretsmanager:modifyrotationrules", strconv.FormatBool(in.RotationRules != nil)))
}
