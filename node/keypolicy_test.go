package node_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/node/admin"
	"hive/node/testcluster"
)

// accessRig is a node with the buckets of jobRig and a KMS key.
type accessRig struct {
	*jobRig
	root aws.Config
	kms  *kms.Client
	key  *string // ARN
}

func startAccess(t *testing.T) *accessRig {
	r := &accessRig{jobRig: startJobs(t, 1)}
	o := r.iam.Options()
	r.root = aws.Config{Region: o.Region, BaseEndpoint: o.BaseEndpoint, Credentials: o.Credentials}
	r.kms = kms.NewFromConfig(r.root)
	made, err := r.kms.CreateKey(t.Context(), &kms.CreateKeyInput{})
	r.ok(made, err)
	r.key = made.KeyMetadata.Arn
	return r
}

func (r *accessRig) ok(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *accessRig) fails(code string) func(any, error) {
	return func(_ any, err error) {
		r.t.Helper()
		wantError(r.t, err, code)
	}
}

// statement returns a statement on all resources. more has further elements in JSON.
func statement(effect, action string, more ...string) string {
	return `{` + strings.Join(append(more, `"Effect":"`+effect+`","Action":"`+action+`","Resource":"*"`), ",") + `}`
}

func when(operator, key, value string) string {
	return fmt.Sprintf(`"Condition":{%q:{%q:%q}}`, operator, key, value)
}

func policyWith(statements ...string) *string {
	return aws.String(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}

// user returns the configuration of a new user with a policy.
func (r *accessRig) user(statements ...string) aws.Config {
	r.t.Helper()
	ctx, name := r.t.Context(), aws.String(rand.Text())
	r.ok(r.iam.CreateUser(ctx, &iam.CreateUserInput{UserName: name}))
	r.ok(r.iam.PutUserPolicy(ctx, &iam.PutUserPolicyInput{
		UserName: name, PolicyName: name, PolicyDocument: policyWith(statements...),
	}))
	made, err := r.iam.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: name})
	r.ok(made, err)
	cfg, key := r.root, made.AccessKey
	cfg.Credentials = credentials.NewStaticCredentialsProvider(*key.AccessKeyId, *key.SecretAccessKey, "")
	return cfg
}

// except returns a user who may do everything but an action.
func (r *accessRig) except(action string, more ...string) aws.Config {
	return r.user(statement("Allow", "*"), statement("Deny", action, more...))
}

func TestConditionsDecideWhoDecrypts(t *testing.T) {
	t.Parallel()
	r, ctx, pairs := startAccess(t), t.Context(), map[string]string{"Cost center": "7"}
	for _, name := range []string{"alias/a", "alias/b"} {
		r.ok(r.kms.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: &name, TargetKeyId: r.key}))
	}
	sealed, err := r.kms.Encrypt(ctx, &kms.EncryptInput{KeyId: r.key, Plaintext: []byte("x"), EncryptionContext: pairs})
	r.ok(sealed, err)
	in := &kms.DecryptInput{CiphertextBlob: sealed.CiphertextBlob, EncryptionContext: pairs}
	for _, condition := range []string{
		when("StringEquals", "kms:EncryptionContext:Cost center", "7"),
		when("ForAnyValue:StringEquals", "kms:EncryptionContextKeys", "Cost center"),
		when("ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/b"),
		when("StringEquals", "kms:CallerAccount", r.account),
		when("Null", "kms:ViaService", "true"),
	} {
		t.Log(condition)
		r.ok(kms.NewFromConfig(r.user(statement("Allow", "kms:Decrypt", condition))).Decrypt(ctx, in))
		r.fails("AccessDeniedException")(kms.NewFromConfig(r.except("kms:Decrypt", condition)).Decrypt(ctx, in))
	}
}

func TestServicesUseKeysWithTheirEncryptionContexts(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	object := func(bucketKey bool) func(aws.Config, *string) (any, error) {
		return func(cfg aws.Config, key *string) (any, error) {
			return s3.NewFromConfig(cfg).PutObject(ctx, &s3.PutObjectInput{
				Bucket: aws.String("data"), Key: aws.String("k"),
				ServerSideEncryption: "aws:kms", SSEKMSKeyId: key, BucketKeyEnabled: &bucketKey,
			})
		}
	}
	volume := func(cfg aws.Config, key *string) (any, error) {
		return ec2.NewFromConfig(cfg).CreateVolume(ctx, &ec2.CreateVolumeInput{
			AvailabilityZone: aws.String(cfg.Region + "a"), Size: aws.Int32(1), Encrypted: aws.Bool(true), KmsKeyId: key,
		})
	}
	parameter := func(cfg aws.Config, key *string) (any, error) {
		return ssm.NewFromConfig(cfg).PutParameter(ctx, &ssm.PutParameterInput{
			Name: aws.String("/p"), Value: aws.String("v"), Type: "SecureString", KeyId: key, Overwrite: aws.Bool(true),
		})
	}
	for _, c := range []struct {
		service, name, value, denial string
		call                         func(aws.Config, *string) (any, error)
	}{
		{"s3", "aws:s3:arn", "arn:aws:s3:::data", "AccessDenied", object(true)},
		{"s3", "aws:s3:arn", "arn:aws:s3:::data/k", "AccessDenied", object(false)},
		{"ec2", "aws:ebs:id", "vol-*", "UnauthorizedOperation", volume},
		{"ssm", "PARAMETER_ARN", "arn:aws:ssm:*:parameter/p", "AccessDeniedException", parameter},
	} {
		for _, condition := range []string{
			when("StringEquals", "kms:ViaService", c.service+"."+testcluster.Region+".amazonaws.com"),
			when("StringLike", "kms:EncryptionContext:"+c.name, c.value),
		} {
			t.Log(condition)
			own, denied := statement("Allow", c.service+":*"), r.except("kms:*", condition)
			r.ok(c.call(r.user(own), nil)) // the AWS managed key needs no Allow
			r.fails(c.denial)(c.call(r.user(own), r.key))
			r.ok(c.call(r.user(own, statement("Allow", "kms:*", condition)), r.key))
			r.fails(c.denial)(c.call(denied, r.key))
			r.fails(c.denial)(c.call(denied, nil))
		}
	}

	reader := s3.NewFromConfig(r.except("kms:Decrypt", when("StringLike", "kms:EncryptionContext:aws:s3:arn", "*/k")))
	r.fails("AccessDenied")(reader.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("data"), Key: aws.String("k")}))
	r.fails("AccessDenied")(reader.RenameObject(ctx, &s3.RenameObjectInput{
		Bucket: aws.String("data"), Key: aws.String("other"), RenameSource: aws.String("k"),
	}))
	get := &ssm.GetParameterInput{Name: aws.String("/p"), WithDecryption: aws.Bool(true)}
	r.fails("AccessDeniedException")(ssm.NewFromConfig(r.except("kms:Decrypt")).GetParameter(ctx, get))
	if got, err := ssm.NewFromConfig(r.root).GetParameter(ctx, get); err != nil || *got.Parameter.Value != "v" {
		t.Errorf("%+v, %v", got, err)
	}
	r.ok(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.key}))
	r.fails("InvalidKeyId")(ssm.NewFromConfig(r.root).GetParameter(ctx, get))
}

func TestALockoutNeedsTheBypassAndAnOperatorRepairsIt(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	account, locksOut := `"Principal":{"AWS":"`+r.account+`"}`, r.fails("MalformedPolicyDocumentException")
	open := &kms.PutKeyPolicyInput{KeyId: r.key, Policy: policyWith(statement("Allow", "kms:*", account))}
	lock := &kms.PutKeyPolicyInput{KeyId: r.key, Policy: policyWith(statement("Allow", "kms:Encrypt", account))}
	careful := kms.NewFromConfig(r.except("kms:*", when("Bool", "kms:BypassPolicyLockoutSafetyCheck", "true")))
	for _, client := range []*kms.Client{r.kms, careful} {
		locksOut(client.PutKeyPolicy(ctx, lock))
		locksOut(client.CreateKey(ctx, &kms.CreateKeyInput{Policy: lock.Policy}))
		r.ok(client.PutKeyPolicy(ctx, open))
	}
	r.ok(kms.NewFromConfig(r.user(statement("Allow", "kms:CreateKey"))).CreateKey(ctx, &kms.CreateKeyInput{}))
	lock.BypassPolicyLockoutSafetyCheck = true
	r.fails("AccessDeniedException")(careful.PutKeyPolicy(ctx, lock))
	r.ok(r.kms.PutKeyPolicy(ctx, lock))
	r.fails("AccessDeniedException")(r.kms.PutKeyPolicy(ctx, open))

	reset := func(key string) (out admin.KeyPolicyReset, err error) {
		err = r.cluster.Nodes[0].Admin.Do(ctx, "POST", "/v1/kms/reset-policy", admin.KeyPolicyReset{Key: key}, &out)
		return out, err
	}
	if _, err := reset("alias/none"); err == nil || !strings.Contains(err.Error(), "not found: specify a key ID") {
		t.Errorf("an unknown key: %v", err)
	}
	if got, err := reset(*r.key); err != nil || got.Previous != *lock.Policy || got.Account != r.account {
		t.Fatalf("%+v, %v", got, err)
	}
	r.ok(r.kms.PutKeyPolicy(ctx, open))
	found, err := cloudtrail.NewFromConfig(r.root).LookupEvents(ctx, &cloudtrail.LookupEventsInput{})
	r.ok(found, err)
	for _, e := range found.Events {
		if *e.EventName == "ResetKeyPolicy" {
			return
		}
	}
	t.Error("the account's audit trail has no ResetKeyPolicy")
}

// Inventory tools ask these questions about every key that ListKeys returns.
func TestTheAWSManagedKeyCanBeInspected(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	found, err := r.kms.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: aws.String("alias/aws/s3")})
	r.ok(found, err)
	id := found.KeyMetadata.KeyId
	r.ok(r.kms.GetKeyRotationStatus(ctx, &kms.GetKeyRotationStatusInput{KeyId: id}))
	r.ok(r.kms.ListKeyPolicies(ctx, &kms.ListKeyPoliciesInput{KeyId: id}))
	r.ok(r.kms.ListResourceTags(ctx, &kms.ListResourceTagsInput{KeyId: id}))
	got, err := r.kms.GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: id})
	if err != nil || !json.Valid([]byte(*got.Policy)) {
		t.Errorf("%+v, %v", got, err)
	}
	r.ok(ec2.NewFromConfig(r.root).CreateVolume(ctx, &ec2.CreateVolumeInput{
		AvailabilityZone: aws.String(r.root.Region + "a"), Size: aws.Int32(1),
		Encrypted: aws.Bool(true), KmsKeyId: found.KeyMetadata.Arn,
	}))
	r.fails("UnsupportedOperationException")(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: id}))
}
