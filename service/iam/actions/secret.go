package actions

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
)

// unknownSuffix ends the ARN of a secret that does not exist. It matches both ways in which policies name a secret
// without its random suffix: NAME-?????? and NAME-*.
const unknownSuffix = "-??????"

const putSecretPolicyAction = "secretsmanager:PutResourcePolicy"

func recordOfSecret(x *fsm.Secret) record {
	return record{found: true, tags: x.Tags, facts: key("secretsmanager:secretid", x.ARN)}
}

func secretByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	x, ok := fsm.SecretByARN(v, owner, arn)
	return recordOfSecret(&x), ok
}

// secret returns the secret that a request names, always by its complete ARN. The record is empty if it does not exist.
func (r *request) secret(id *string) (target, fsm.Secret) {
	kind, name := r.needs.kind("secretsmanager", "secret"), aws.ToString(id)
	if r.view != nil {
		if x, ok := fsm.FindSecret(r.view, r.account(), name); ok {
			return target{arn: x.ARN, kind: kind, record: recordOfSecret(&x)}, x
		}
	}
	if !strings.HasPrefix(name, "arn:") {
		name = kind.arnOf(r.caller.Account, name+unknownSuffix)
	}
	return target{arn: name, kind: kind, more: key("secretsmanager:secretid", name)}, fsm.Secret{}
}

func (r *request) needSecret(id *string, keys ...[]fact) {
	x, _ := r.secret(id)
	r.need(x, keys...)
}

// onSecret is the rule of an operation on the secret in its member SecretId.
func onSecret[In any]() rule {
	return rule{reflect.TypeFor[In](), func(r *request, in any) {
		id, _ := reflect.ValueOf(in).Elem().FieldByName("SecretId").Interface().(*string)
		r.needSecret(id)
	}}
}

func secretTags(tags []types.Tag) (out []fact) {
	for _, t := range tags {
		out = append(out, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	return out
}

// secretSettings returns the keys of what CreateSecret and UpdateSecret set.
func (r *request) secretSettings(description, keyID *string) []fact {
	out := key("secretsmanager:description", given(description)...)
	if keyID == nil {
		return out
	}
	arn := r.customerKey(aws.String(cmp.Or(*keyID, "alias/aws/secretsmanager"))).arn
	return append(out, fact{"secretsmanager:kmskeyid", *keyID}, fact{"secretsmanager:kmskeyarn", arn})
}

func createSecret(r *request, in *sdk.CreateSecretInput) {
	kind, tags := r.needs.kind("secretsmanager", "secret"), secretTags(in.Tags)
	x := target{arn: kind.arnOf(r.caller.Account, aws.ToString(in.Name)+unknownSuffix), kind: kind}
	for _, t := range in.Tags { // as in AWS, a new secret already has its tags
		x.tags = append(x.tags, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
	}
	r.need(x, tags, key("secretsmanager:name", given(in.Name)...), r.secretSettings(in.Description, in.KmsKeyId))
	if len(tags) > 0 {
		r.needAction("secretsmanager:TagResource", x, tags)
	}
}

func updateSecret(r *request, in *sdk.UpdateSecretInput) {
	r.needSecret(in.SecretId, r.secretSettings(in.Description, in.KmsKeyId))
}

func deleteSecret(r *request, in *sdk.DeleteSecretInput) {
	force, days := aws.ToBool(in.ForceDeleteWithoutRecovery), cmp.Or(aws.ToInt64(in.RecoveryWindowInDays), 30)
	if force {
		days = 0
	}
	r.needSecret(in.SecretId, key("secretsmanager:forcedeletewithoutrecovery", strconv.FormatBool(force)),
		key("secretsmanager:recoverywindowindays", strconv.FormatInt(days, 10)))
}

// getSecretValue sets the keys of both the ID and the labels of the version, whichever the request names it by.
func getSecretValue(r *request, in *sdk.GetSecretValueInput) {
	x, secret := r.secret(in.SecretId)
	ids, stages := given(in.VersionId), given(in.VersionStage)
	if ids == nil {
		stages = []string{cmp.Or(aws.ToString(in.VersionStage), fsm.StageCurrent)}
		if version := secret.Staged(stages[0]); version != nil {
			ids = []string{version.ID}
		}
	} else if version := secret.Version(ids[0]); version != nil && stages == nil {
		stages = version.Stages
	}
	r.need(x, key("secretsmanager:versionid", ids...), key("secretsmanager:versionstage", stages...))
}

func updateSecretStage(r *request, in *sdk.UpdateSecretVersionStageInput) {
	r.needSecret(in.SecretId, key("secretsmanager:versionstage", given(in.VersionStage)...))
}

func tagSecret(r *request, in *sdk.TagResourceInput) { r.needSecret(in.SecretId, secretTags(in.Tags)) }

func untagSecret(r *request, in *sdk.UntagResourceInput) {
	r.needSecret(in.SecretId, key("aws:tagkeys", in.TagKeys...))
}

func blockPublicPolicy(block bool) []fact {
	return key("secretsmanager:blockpublicpolicy", strconv.FormatBool(block))
}

func putSecretPolicy(r *request, in *sdk.PutResourcePolicyInput) {
	r.needSecret(in.SecretId, blockPublicPolicy(aws.ToBool(in.BlockPublicPolicy)))
}

func validateSecretPolicy(r *request, in *sdk.ValidateResourcePolicyInput) {
	x := everything
	if in.SecretId != nil {
		x, _ = r.secret(in.SecretId)
	}
	r.need(x)
	r.needAction(putSecretPolicyAction, x, blockPublicPolicy(true))
}

// NextSecretPolicy returns what the caller will need to replace the policy of a secret.
func (n *Needs) NextSecretPolicy(v *fsm.View, c *principal.Caller, x *fsm.Secret) protocol.Access {
	r := &request{env: &env{needs: n, view: v, caller: c}, action: putSecretPolicyAction}
	r.needSecret(&x.ARN, blockPublicPolicy(true))
	return r.out[0]
}

func rotateSecret(r *request, in *sdk.RotateSecretInput) {
	now := in.RotateImmediately == nil || *in.RotateImmediately
	r.needSecret(in.SecretId, key("secretsmanager:rotateimmediately", strconv.FormatBool(now)),
		key("secretsmanager:modifyrotationrules", strconv.FormatBool(in.RotationRules != nil)))
}
