package kms

import (
	"bytes"
	"crypto/rand"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/kmsapi"
	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
)

type rig struct {
	*ec2test.Rig
	service    *Service
	clock      func() time.Time
	alice, bob *sdk.Client
}

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t)}
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	r.clock = r.Now
	clock := func() time.Time { return r.clock() }
	env := r.Env()
	env.Clock, env.ExpiryClock, env.Rand = clock, clock, rand.Reader
	env.Sealer = box
	env.Keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: clock, Rand: rand.Reader})
	r.service = New(Config{
		Env: env, ReadPolicy: access.ReadKeyPolicy,
		MayPutPolicy: func(v *fsm.View, c *principal.Caller, x *fsm.CustomerKey) (bool, error) {
			need := protocol.Access{Action: "kms:PutKeyPolicy", Resource: *r.service.keyARN(x)}
			return access.NewAuthorizer(r.Group, box, clock).WouldAllow(v, c, x.Policy, policy.Key, need)
		},
	})
	door := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{API: kmsapi.API(), Handlers: kmsapi.Bind(r.service), Access: actions.New(ec2test.Region, r.Group.View).Access("kms")}},
	})))
	t.Cleanup(door.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &door.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.alice, r.bob = as("AKIAALICE"), as("AKIABOB")
	return r
}

func must[T any](t testing.TB) func(T, error) T {
	return func(out T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
}

func wantCode(t testing.TB, err error, code string) {
	t.Helper()
	var told smithy.APIError
	if !errors.As(err, &told) || told.ErrorCode() != code {
		t.Errorf("answered %v, want %s", err, code)
	}
}

func (r *rig) create() string {
	r.T.Helper()
	return *must[*sdk.CreateKeyOutput](r.T)(r.alice.CreateKey(r.T.Context(), &sdk.CreateKeyInput{Description: aws.String("app")})).KeyMetadata.KeyId
}

func TestAKeyDecryptsWhatItHasEncrypted(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	must[*sdk.CreateAliasOutput](t)(r.alice.CreateAlias(ctx, &sdk.CreateAliasInput{AliasName: aws.String("alias/app"), TargetKeyId: &id}))
	told := map[string]string{"a": "1", "b": "2"}
	sealed := must[*sdk.EncryptOutput](t)(r.alice.Encrypt(ctx, &sdk.EncryptInput{KeyId: aws.String("alias/app"), Plaintext: []byte("secret"), EncryptionContext: told}))
	if bytes.Contains(sealed.CiphertextBlob, []byte("secret")) || !strings.HasSuffix(*sealed.KeyId, ":key/"+id) {
		t.Errorf("%+v", sealed)
	}
	must[*sdk.RotateKeyOnDemandOutput](t)(r.alice.RotateKeyOnDemand(ctx, &sdk.RotateKeyOnDemandInput{KeyId: &id}))
	opened := must[*sdk.DecryptOutput](t)(r.alice.Decrypt(ctx, &sdk.DecryptInput{CiphertextBlob: sealed.CiphertextBlob, EncryptionContext: told}))
	if string(opened.Plaintext) != "secret" {
		t.Errorf("after a rotation: %q", opened.Plaintext)
	}
	again := must[*sdk.ReEncryptOutput](t)(r.alice.ReEncrypt(ctx, &sdk.ReEncryptInput{CiphertextBlob: sealed.CiphertextBlob, SourceEncryptionContext: told, DestinationKeyId: aws.String(r.create())}))
	if opened = must[*sdk.DecryptOutput](t)(r.alice.Decrypt(ctx, &sdk.DecryptInput{CiphertextBlob: again.CiphertextBlob})); string(opened.Plaintext) != "secret" {
		t.Errorf("encrypted again: %q", opened.Plaintext)
	}
	altered := append([]byte(nil), sealed.CiphertextBlob...)
	altered[len(altered)-1] ^= 1
	for name, c := range map[string]struct {
		in   sdk.DecryptInput
		as   *sdk.Client
		code string
	}{
		"another context": {sdk.DecryptInput{CiphertextBlob: sealed.CiphertextBlob, EncryptionContext: map[string]string{"a": "1"}}, r.alice, "InvalidCiphertextException"},
		"altered":         {sdk.DecryptInput{CiphertextBlob: altered, EncryptionContext: told}, r.alice, "InvalidCiphertextException"},
		"no ciphertext":   {sdk.DecryptInput{CiphertextBlob: []byte("x")}, r.alice, "InvalidCiphertextException"},
		"another key":     {sdk.DecryptInput{CiphertextBlob: sealed.CiphertextBlob, KeyId: aws.String(r.create()), EncryptionContext: told}, r.alice, "IncorrectKeyException"},
		"another account": {sdk.DecryptInput{CiphertextBlob: sealed.CiphertextBlob, EncryptionContext: told}, r.bob, "AccessDeniedException"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := c.as.Decrypt(ctx, &c.in)
			wantCode(t, err, c.code)
		})
	}
}

func TestADataKeyOpensToWhatWasReturned(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	key := must[*sdk.GenerateDataKeyOutput](t)(r.alice.GenerateDataKey(ctx, &sdk.GenerateDataKeyInput{KeyId: &id, KeySpec: types.DataKeySpecAes256}))
	opened := must[*sdk.DecryptOutput](t)(r.alice.Decrypt(ctx, &sdk.DecryptInput{CiphertextBlob: key.CiphertextBlob}))
	if len(key.Plaintext) != 32 || !bytes.Equal(key.Plaintext, opened.Plaintext) {
		t.Errorf("a key of %d bytes, opened %d", len(key.Plaintext), len(opened.Plaintext))
	}
	sealed := must[*sdk.GenerateDataKeyWithoutPlaintextOutput](t)(r.alice.GenerateDataKeyWithoutPlaintext(ctx, &sdk.GenerateDataKeyWithoutPlaintextInput{KeyId: &id, NumberOfBytes: aws.Int32(5)}))
	if opened = must[*sdk.DecryptOutput](t)(r.alice.Decrypt(ctx, &sdk.DecryptInput{CiphertextBlob: sealed.CiphertextBlob})); len(opened.Plaintext) != 5 {
		t.Errorf("opened %d bytes", len(opened.Plaintext))
	}
	_, err := r.alice.GenerateDataKey(ctx, &sdk.GenerateDataKeyInput{KeyId: &id})
	wantCode(t, err, "ValidationException")
	_, err = r.alice.GenerateDataKey(ctx, &sdk.GenerateDataKeyInput{KeyId: &id, KeySpec: types.DataKeySpecAes256, DryRun: aws.Bool(true)})
	wantCode(t, err, "DryRunOperationException")
	if out := must[*sdk.GenerateRandomOutput](t)(r.alice.GenerateRandom(ctx, &sdk.GenerateRandomInput{NumberOfBytes: aws.Int32(9)})); len(out.Plaintext) != 9 {
		t.Errorf("drew %d bytes", len(out.Plaintext))
	}
}

func TestADisabledOrDeletedKeyDoesNotEncrypt(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	encrypt := func() error {
		_, err := r.alice.Encrypt(ctx, &sdk.EncryptInput{KeyId: &id, Plaintext: []byte("x")})
		return err
	}
	must[*sdk.DisableKeyOutput](t)(r.alice.DisableKey(ctx, &sdk.DisableKeyInput{KeyId: &id}))
	wantCode(t, encrypt(), "DisabledException")
	must[*sdk.EnableKeyOutput](t)(r.alice.EnableKey(ctx, &sdk.EnableKeyInput{KeyId: &id}))
	if err := encrypt(); err != nil {
		t.Error(err)
	}
	must[*sdk.ScheduleKeyDeletionOutput](t)(r.alice.ScheduleKeyDeletion(ctx, &sdk.ScheduleKeyDeletionInput{KeyId: &id, PendingWindowInDays: aws.Int32(7)}))
	wantCode(t, encrypt(), "KMSInvalidStateException")
	must[*sdk.CancelKeyDeletionOutput](t)(r.alice.CancelKeyDeletion(ctx, &sdk.CancelKeyDeletionInput{KeyId: &id}))
	wantCode(t, encrypt(), "DisabledException")
	must[*sdk.ScheduleKeyDeletionOutput](t)(r.alice.ScheduleKeyDeletion(ctx, &sdk.ScheduleKeyDeletionInput{KeyId: &id, PendingWindowInDays: aws.Int32(7)}))
	must[*sdk.CreateAliasOutput](t)(r.alice.CreateAlias(ctx, &sdk.CreateAliasInput{AliasName: aws.String("alias/other"), TargetKeyId: aws.String(r.create())}))

	start := r.Now()
	for _, after := range []time.Duration{6 * day, 8 * day} {
		r.clock = func() time.Time { return start.Add(100 * day) } // a time that is in doubt deletes nothing
		r.service.cfg.ExpiryClock = func() time.Time { return start.Add(after) }
		if err := r.service.rotateAndDelete(ctx); err != nil {
			t.Fatal(err)
		}
		_, err := r.alice.DescribeKey(ctx, &sdk.DescribeKeyInput{KeyId: &id})
		if there := err == nil; there != (after < 7*day) {
			t.Errorf("after %v: %v", after, err)
		}
	}
	out := must[*sdk.ListAliasesOutput](t)(r.alice.ListAliases(ctx, &sdk.ListAliasesInput{}))
	if len(out.Aliases) != 1+len(fsm.ManagedAliases) {
		t.Errorf("%d aliases", len(out.Aliases))
	}
}

func TestAKeyIsRotatedWhenItIsDue(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	must[*sdk.EnableKeyRotationOutput](t)(r.alice.EnableKeyRotation(ctx, &sdk.EnableKeyRotationInput{KeyId: &id, RotationPeriodInDays: aws.Int32(90)}))
	start := r.Now()
	r.clock = func() time.Time { return start.Add(91 * day) }
	for range 2 { // the second look finds nothing to do
		if err := r.service.rotateAndDelete(ctx); err != nil {
			t.Fatal(err)
		}
	}
	done := must[*sdk.ListKeyRotationsOutput](t)(r.alice.ListKeyRotations(ctx, &sdk.ListKeyRotationsInput{KeyId: &id}))
	if len(done.Rotations) != 1 || done.Rotations[0].RotationType != types.RotationTypeAutomatic {
		t.Errorf("%+v", done.Rotations)
	}
	status := must[*sdk.GetKeyRotationStatusOutput](t)(r.alice.GetKeyRotationStatus(ctx, &sdk.GetKeyRotationStatusInput{KeyId: &id}))
	if !status.KeyRotationEnabled || status.NextRotationDate.Before(start.Add(180*day)) {
		t.Errorf("%+v", status)
	}
}

func TestTheKeyOfAServiceIsThereOnceItIsDescribed(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	var ids []string
	for _, alias := range []string{"alias/aws/s3", "alias/aws/s3", "alias/aws/ebs"} {
		out, err := r.bob.DescribeKey(ctx, &sdk.DescribeKeyInput{KeyId: &alias})
		if err != nil || out.KeyMetadata.KeyManager != types.KeyManagerTypeAws {
			t.Fatalf("%s: %+v, %v", alias, out, err)
		}
		ids = append(ids, *out.KeyMetadata.KeyId)
	}
	if ids[0] != ids[1] || ids[0] != ids[2] {
		t.Errorf("the account has several such keys: %v", ids)
	}
	var missing *types.NotFoundException
	if _, err := r.bob.DescribeKey(ctx, &sdk.DescribeKeyInput{KeyId: aws.String("alias/aws/lambda")}); !errors.As(err, &missing) {
		t.Errorf("the alias of a service that Hive lacks: %v", err)
	}
}

func TestKeysAndAliasesAreListedInPages(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ids := map[string]bool{}
	for _, name := range []string{"c", "a", "b"} {
		id := r.create()
		ids[id] = true
		must[*sdk.CreateAliasOutput](t)(r.alice.CreateAlias(ctx, &sdk.CreateAliasInput{AliasName: aws.String("alias/" + name), TargetKeyId: &id}))
	}
	in := &sdk.ListKeysInput{Limit: aws.Int32(2)}
	for more := true; more; {
		out := must[*sdk.ListKeysOutput](t)(r.alice.ListKeys(ctx, in))
		for _, k := range out.Keys {
			delete(ids, *k.KeyId)
		}
		in.Marker, more = out.NextMarker, out.Truncated
	}
	if len(ids) != 0 {
		t.Errorf("not listed: %v", ids)
	}
	var names []string
	aliases := &sdk.ListAliasesInput{Limit: aws.Int32(2)}
	for more := true; more; {
		out := must[*sdk.ListAliasesOutput](t)(r.alice.ListAliases(ctx, aliases))
		for _, a := range out.Aliases {
			names = append(names, *a.AliasName)
		}
		aliases.Marker, more = out.NextMarker, out.Truncated
	}
	const managed = "alias/aws/ebs alias/aws/rds alias/aws/s3 alias/aws/secretsmanager alias/aws/sns alias/aws/sqs alias/aws/ssm"
	if got := strings.Join(names, " "); got != "alias/a "+managed+" alias/b alias/c" {
		t.Errorf("listed %s", got)
	}
	if out := must[*sdk.ListKeysOutput](t)(r.bob.ListKeys(ctx, &sdk.ListKeysInput{})); len(out.Keys) != 0 {
		t.Errorf("another account sees %+v", out.Keys)
	}
}

func TestThePolicyOfAKeyComesBackAsItWasTold(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	text := `{"Version":"2012-10-17","Statement":[{"Sid":"Allow all of it","Effect":"Allow","Principal":{"AWS":"*"},"Action":"kms:*","Resource":"*"}]}`
	must[*sdk.PutKeyPolicyOutput](t)(r.alice.PutKeyPolicy(ctx, &sdk.PutKeyPolicyInput{KeyId: &id, Policy: &text}))
	if out := must[*sdk.GetKeyPolicyOutput](t)(r.alice.GetKeyPolicy(ctx, &sdk.GetKeyPolicyInput{KeyId: &id})); *out.Policy != text {
		t.Errorf("read %s", *out.Policy)
	}
	_, err := r.alice.PutKeyPolicy(ctx, &sdk.PutKeyPolicyInput{KeyId: &id, Policy: aws.String(`{"Statement":[]}`)})
	wantCode(t, err, "MalformedPolicyDocumentException")
}

func TestBadRequestsChangeNothing(t *testing.T) {
	r := newRig(t)
	ctx, id := t.Context(), r.create()
	var before uint64
	see := func() (index uint64) {
		_ = r.Group.View(func(v *fsm.View) error { index = v.Index(); return nil }) // fails in no test
		return index
	}
	before = see()
	for code, call := range map[string]func() error{
		"UnsupportedOperationException": func() error {
			_, err := r.alice.CreateKey(ctx, &sdk.CreateKeyInput{KeySpec: types.KeySpecSm2})
			return err
		},
		"NotFoundException": func() error { _, err := r.bob.EnableKey(ctx, &sdk.EnableKeyInput{KeyId: &id}); return err },
		"NotAuthorizedException": func() error {
			_, err := r.alice.CreateAlias(ctx, &sdk.CreateAliasInput{AliasName: aws.String("alias/aws/x"), TargetKeyId: &id})
			return err
		},
		"InvalidAliasNameException": func() error {
			_, err := r.alice.CreateAlias(ctx, &sdk.CreateAliasInput{AliasName: aws.String("x"), TargetKeyId: &id})
			return err
		},
		"ValidationException": func() error {
			_, err := r.alice.ScheduleKeyDeletion(ctx, &sdk.ScheduleKeyDeletionInput{KeyId: &id, PendingWindowInDays: aws.Int32(3)})
			return err
		},
	} {
		wantCode(t, call(), code)
	}
	if after := see(); after != before {
		t.Errorf("the state moved from %d to %d", before, after)
	}
}
