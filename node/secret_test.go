package node_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	sm "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"hive/fsm"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/testcluster"
	"hive/service/secretsmanager/secretsfsm"
)

const accessDenied = "AccessDeniedException"

func (r *accessRig) createSecret(name string, key *string) *sm.CreateSecretOutput {
	r.t.Helper()
	out, err := sm.NewFromConfig(r.root).CreateSecret(r.t.Context(), &sm.CreateSecretInput{
		Name: &name, SecretString: aws.String("hunter2"), KmsKeyId: key,
		Tags: []types.Tag{{Key: aws.String("team"), Value: &name}},
	})
	r.ok(out, err)
	return out
}

func (r *accessRig) readSecret(who aws.Config, id string) (*sm.GetSecretValueOutput, error) {
	return sm.NewFromConfig(who).GetSecretValue(r.t.Context(), &sm.GetSecretValueInput{SecretId: &id})
}

func TestPoliciesSeeASecretHoweverARequestNamesIt(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	made, get := r.createSecret("shop", nil), "secretsmanager:GetSecretValue"
	r.createSecret("mail", nil)
	arn := *made.ARN
	partial := arn[:len(arn)-secretsfsm.SecretSuffixLength]
	for _, condition := range []string{
		when("ArnEquals", "secretsmanager:SecretId", arn),
		when("StringEquals", "secretsmanager:ResourceTag/team", "shop"),
		when("StringEquals", "secretsmanager:VersionId", *made.VersionId),
	} {
		only, except := r.user(statement("Allow", get, condition)), r.except(get, condition)
		for _, id := range []string{"shop", arn, partial} {
			r.ok(r.readSecret(only, id))
			r.fails(accessDenied)(r.readSecret(except, id))
		}
		r.fails(accessDenied)(r.readSecret(only, "mail"))
		batch, err := sm.NewFromConfig(except).BatchGetSecretValue(ctx, &sm.BatchGetSecretValueInput{
			SecretIdList: []string{"shop", "mail"},
		})
		if err != nil || len(batch.SecretValues) != 1 || *batch.SecretValues[0].Name != "mail" ||
			*batch.Errors[0].ErrorCode != accessDenied {
			t.Errorf("%s: %+v, %v", condition, batch, err)
		}
	}
	byID := &sm.GetSecretValueInput{SecretId: &arn, VersionId: made.VersionId}
	notCurrent := r.except(get, when("StringEquals", "secretsmanager:VersionStage", "AWSCURRENT"))
	r.fails(accessDenied)(sm.NewFromConfig(notCurrent).GetSecretValue(ctx, byID))
	r.fails(accessDenied)(sm.NewFromConfig(r.except("secretsmanager:ListSecrets")).BatchGetSecretValue(ctx,
		&sm.BatchGetSecretValueInput{Filters: []types.Filter{{Key: "name", Values: []string{"s"}}}}))

	owner := r.user(fmt.Sprintf(`{"Effect":"Allow","Action":"secretsmanager:*","Resource":"%s2-??????"}`, partial))
	r.fails("ResourceNotFoundException")(r.readSecret(owner, "shop2"))
	r.ok(sm.NewFromConfig(owner).CreateSecret(ctx, &sm.CreateSecretInput{Name: aws.String("shop2"), SecretString: &arn}))
	r.ok(r.readSecret(owner, "shop2"))
	r.fails(accessDenied)(r.readSecret(owner, "shop"))
}

func TestTheResourcePolicyOfASecretAllowsAndDenies(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	id, get := r.createSecret("shop", nil).Name, "secretsmanager:GetSecretValue"
	reader, admin := r.user(statement("Allow", "ec2:*")), r.user(statement("Allow", "*"))
	who, err := sts.NewFromConfig(reader).GetCallerIdentity(ctx, nil)
	r.ok(who, err)
	put := func(by aws.Config, statements ...string) (any, error) {
		return sm.NewFromConfig(by).PutResourcePolicy(ctx, &sm.PutResourcePolicyInput{
			SecretId: id, ResourcePolicy: policyWith(statements...), BlockPublicPolicy: aws.Bool(true),
		})
	}
	named := func(arn string) string { return `"Principal":{"AWS":"` + arn + `"}` }
	const everyone = `"Principal":"*"`

	r.ok(put(admin, statement("Allow", get, named("arn:aws:iam::"+r.account+":root")))) // leaves it to IAM
	r.fails(accessDenied)(r.readSecret(reader, *id))
	r.ok(put(admin, statement("Allow", get, named(*who.Arn))))
	r.ok(r.readSecret(reader, *id))
	r.ok(r.readSecret(admin, *id))
	r.fails("PublicPolicyException")(put(admin, statement("Allow", get, everyone)))
	r.fails("MalformedPolicyDocumentException")(put(admin, statement("Allow", get, named(*who.Arn+"x"))))
	r.fails("MalformedPolicyDocumentException")(put(admin, statement("Deny", "*", everyone)))
	r.ok(put(r.root, statement("Deny", "*", everyone)))
	r.fails(accessDenied)(r.readSecret(admin, *id))
	r.fails(accessDenied)(r.readSecret(r.root, *id))
	r.ok(sm.NewFromConfig(r.root).DeleteResourcePolicy(ctx, &sm.DeleteResourcePolicyInput{SecretId: id}))
	r.ok(r.readSecret(admin, *id))
}

func TestASecretNeedsItsKeyAndMovesToAnother(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	made, secrets := r.createSecret("shop", r.key), statement("Allow", "secretsmanager:*")
	r.fails(accessDenied)(r.readSecret(r.user(secrets), "shop"))
	reader := r.user(secrets, statement("Allow", "kms:Decrypt", fmt.Sprintf(
		`"Condition":{"StringEquals":{"kms:ViaService":"secretsmanager.%s.amazonaws.com","kms:EncryptionContext:SecretARN":%q}}`,
		r.root.Region, *made.ARN)))
	r.ok(r.readSecret(reader, "shop"))
	next := &sm.PutSecretValueInput{SecretId: made.ARN, SecretString: aws.String("hunter3")}
	r.fails(accessDenied)(sm.NewFromConfig(reader).PutSecretValue(ctx, next))

	// Changing the key does not open the value to someone who cannot decrypt it.
	toDefault := &sm.UpdateSecretInput{SecretId: made.ARN, KmsKeyId: aws.String("alias/aws/secretsmanager")}
	r.ok(sm.NewFromConfig(r.user(secrets)).UpdateSecret(ctx, toDefault))
	r.fails(accessDenied)(r.readSecret(r.user(secrets), "shop"))
	r.ok(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.key}))
	r.fails("DecryptionFailure")(r.readSecret(r.root, "shop"))
	r.ok(r.kms.EnableKey(ctx, &kms.EnableKeyInput{KeyId: r.key}))
	r.ok(sm.NewFromConfig(r.root).UpdateSecret(ctx, toDefault))
	r.ok(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.key}))
	if out, err := r.readSecret(r.user(secrets), "shop"); err != nil || *out.SecretString != "hunter2" {
		t.Errorf("%+v, %v", out, err)
	}
}

func TestTheTrailHasReadsOfSecretsButNoValues(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	r.createSecret("shop", nil)
	r.ok(r.readSecret(r.root, "shop"))
	r.ok(sm.NewFromConfig(r.root).BatchGetSecretValue(ctx, &sm.BatchGetSecretValueInput{SecretIdList: []string{"shop"}}))
	out, err := cloudtrail.NewFromConfig(r.root).LookupEvents(ctx, &cloudtrail.LookupEventsInput{})
	r.ok(out, err)
	var names []string
	for _, e := range out.Events {
		if *e.EventSource == "secretsmanager.amazonaws.com" {
			names = append(names, *e.EventName)
		}
		if strings.Contains(*e.CloudTrailEvent, "hunter") {
			t.Errorf("the trail has a value: %s", *e.CloudTrailEvent)
		}
	}
	if got := strings.Join(names, " "); got != "BatchGetSecretValue GetSecretValue CreateSecret" {
		t.Errorf("the trail has %s", got)
	}
}

func TestSecretsSurviveARotationAndARestore(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t, 1), t.Context()
	user := credentialsOf(t, c)
	config := func(n *testcluster.Node) aws.Config {
		at := aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort))
		return aws.Config{Region: testcluster.Region, BaseEndpoint: at, Credentials: user}
	}
	first := config(c.Nodes[0])
	customer := must(kms.NewFromConfig(first).CreateKey(ctx, &kms.CreateKeyInput{})).KeyMetadata.Arn
	keys := map[string]*string{"managed": nil, "customer": customer}
	for name, key := range keys {
		must(sm.NewFromConfig(first).CreateSecret(ctx, &sm.CreateSecretInput{Name: &name, SecretString: &name, KmsKeyId: key}))
	}
	key, dir := newKey(t, c), t.TempDir()
	rotate(t, c.Nodes[0], fsm.KeySeal)
	testcluster.Eventually(t, "an old key that only opens sessions", func() error {
		if r := keysOf(t, c.Nodes[0])[fsm.KeySeal].Rotation; r == nil || r.Until == 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	from := must(archive.Open(ctx, must(archive.At(fsm.BackupPlace{Directory: dir}, "")), createBackup(t, c, dir).Name, key))
	c.Nodes[0].Stop()
	restored, _ := testcluster.Restore(t, 1, from)
	for name := range keys {
		out, err := sm.NewFromConfig(config(restored.Nodes[0])).GetSecretValue(ctx, &sm.GetSecretValueInput{SecretId: &name})
		if err != nil || *out.SecretString != name {
			t.Errorf("%s: %v", name, err)
		}
	}
}
