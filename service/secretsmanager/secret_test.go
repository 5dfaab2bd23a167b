package secretsmanager

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

const (
	notFound         = "ResourceNotFoundException"
	invalidParameter = "InvalidParameterException"
	invalidRequest   = "InvalidRequestException"
	limitExceeded    = "LimitExceededException"
	day              = 24 * time.Hour
)

var name = aws.String("s")

// stored returns the number of values in the state, and their usage of the quota.
func (r *rig) stored() (values int, kib int64) {
	r.NoError(r.Group.View(func(v *fsm.View) error {
		for _, x := range secretsfsm.SecretValues.Scan(v, "") {
			values++
			if bytes.Contains(x.Sealed, []byte("hunter")) {
				r.T.Error("a value is stored in the clear")
			}
		}
		kib = fsm.UsedOf(v, ec2test.AliceID, secretsfsm.QuotaSecretKiB)
		return nil
	}))
	return values, kib
}

func TestASecretIsFoundByNameAndByEitherARN(t *testing.T) {
	r := newRig(t)
	arn := *r.create("app/db", "plain").ARN
	partial := arn[:len(arn)-secretsfsm.SecretSuffixLength]
	lookalike := "app/db-abcdef"
	r.create(lookalike, "lookalike")
	for id, want := range map[string]string{
		"app/db": "plain", arn: "plain", partial: "plain", lookalike: "lookalike", partial + "-abcdef": "lookalike",
		partial + "-AAAAAA": notFound, strings.Replace(arn, ec2test.Region, "eu-north-9", 1): notFound, "arn:": notFound,
	} {
		r.wantValue(id, secretsfsm.StageCurrent, want)
	}
	r.ok(r.DeleteSecret(t.Context(), &sdk.DeleteSecretInput{SecretId: &arn, ForceDeleteWithoutRecovery: aws.Bool(true)}))
	r.create("app/db", "successor")
	r.wantValue(arn, secretsfsm.StageCurrent, notFound)
}

func TestLabelsMoveBetweenVersions(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.ok(r.CreateSecret(ctx, &sdk.CreateSecretInput{Name: name}))
	r.wantValue("s", secretsfsm.StageCurrent, notFound)
	first, err := r.put("s", "one", "mine")
	r.NoError(err)
	r.wantValue("s", secretsfsm.StageCurrent, "one") // a first version is always current
	second, err := r.put("s", "two", secretsfsm.StagePending, "mine")
	r.NoError(err)
	r.wantValue("s", secretsfsm.StageCurrent, "one")
	r.wantValue("s", "mine", "two")
	move := func(stage string, from, to *string) (any, error) {
		return r.UpdateSecretVersionStage(ctx, &sdk.UpdateSecretVersionStageInput{
			SecretId: name, VersionStage: &stage, RemoveFromVersionId: from, MoveToVersionId: to,
		})
	}
	r.fails(invalidParameter)(move(secretsfsm.StageCurrent, nil, second.VersionId))
	r.fails(invalidParameter)(move(secretsfsm.StageCurrent, second.VersionId, nil))
	r.fails(invalidParameter)(move(secretsfsm.StageCurrent, first.VersionId, nil))
	r.fails(notFound)(move("other", nil, aws.String(strings.Repeat("0", 32))))
	for range 2 {
		r.ok(move(secretsfsm.StageCurrent, first.VersionId, second.VersionId))
		r.wantValue("s", secretsfsm.StageCurrent, "two")
		r.wantValue("s", secretsfsm.StagePrevious, "one")
	}
	r.ok(move("mine", second.VersionId, nil))
	r.wantValue("s", "mine", notFound)
	r.ok(r.put("s", "three"))
	r.wantValue("s", secretsfsm.StagePrevious, "two")
	old, err := r.GetSecretValue(ctx, &sdk.GetSecretValueInput{SecretId: name, VersionId: first.VersionId})
	if err != nil || *old.SecretString != "one" || len(old.VersionStages) != 0 {
		t.Errorf("the deprecated version: %+v, %v", old, err)
	}
	r.fails(invalidRequest)(r.GetSecretValue(ctx, &sdk.GetSecretValueInput{
		SecretId: name, VersionId: first.VersionId, VersionStage: aws.String(secretsfsm.StageCurrent),
	}))
	r.fails(limitExceeded)(r.put("s", "four", strings.Split("abcdefghijklmnopqr", "")...))
	r.fails(invalidParameter)(r.put("s", "four", ""))
}

func TestARepeatedRequestAddsNoVersion(t *testing.T) {
	r, ctx, token := newRig(t), t.Context(), aws.String(strings.Repeat("t", 32))
	in := &sdk.CreateSecretInput{Name: name, SecretString: aws.String("hunter1"), ClientRequestToken: token}
	first, err := r.CreateSecret(ctx, in)
	r.NoError(err)
	r.ok(r.put("s", "hunter2"))
	if again, err := r.CreateSecret(ctx, in); err != nil || *again.ARN != *first.ARN || *again.VersionId != *token {
		t.Errorf("%+v, %v", again, err)
	}
	put := &sdk.PutSecretValueInput{SecretId: name, SecretString: in.SecretString, ClientRequestToken: token}
	r.ok(r.PutSecretValue(ctx, put))
	r.wantValue("s", secretsfsm.StageCurrent, "hunter2")
	put.SecretString, put.SecretBinary = nil, []byte("hunter1")
	r.fails("ResourceExistsException")(r.PutSecretValue(ctx, put))
	r.fails("ResourceExistsException")(r.CreateSecret(ctx, &sdk.CreateSecretInput{Name: name}))
	if values, _ := r.stored(); values != 2 {
		t.Errorf("%d values", values)
	}
}

func TestConcurrentWritersLoseNoVersion(t *testing.T) {
	r := newRig(t)
	r.create("s", "first")
	var writers sync.WaitGroup
	for i := range 6 {
		writers.Go(func() {
			if _, err := r.put("s", fmt.Sprint(i), fmt.Sprint("writer", i), secretsfsm.StageCurrent); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	for i := range 6 {
		r.wantValue("s", fmt.Sprint("writer", i), fmt.Sprint(i))
	}
}

func TestOldVersionsWithoutALabelAreRemoved(t *testing.T) {
	r := newRig(t)
	r.create("s", "first")
	r.ok(r.put("s", "labelled", "keep"))
	for range maxVersions - 2 {
		r.ok(r.put("s", "x"))
	}
	r.fails(limitExceeded)(r.put("s", "x"))
	r.wait(day)
	r.ok(r.put("s", "x"))
	r.wantValue("s", "keep", "labelled")
	if values, kib := r.stored(); values != keptVersions || kib != keptVersions {
		t.Errorf("%d values count as %d KiB", values, kib)
	}
}

func TestADeletedSecretCanBeRestoredUntilItsWindowEnds(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.create("s", "kept")
	remove := func(days int64) (*sdk.DeleteSecretOutput, error) {
		return r.DeleteSecret(ctx, &sdk.DeleteSecretInput{SecretId: name, RecoveryWindowInDays: &days})
	}
	for _, days := range []int64{0, 6, 31} {
		r.fails(invalidParameter)(remove(days))
	}
	r.ok(remove(7))
	r.wantValue("s", secretsfsm.StageCurrent, invalidRequest)
	r.fails(invalidRequest)(r.put("s", "x"))
	r.fails(invalidRequest)(r.CreateSecret(ctx, &sdk.CreateSecretInput{Name: name}))
	r.wait(6 * day)
	r.NoError(r.service.deleteExpired(ctx))
	r.ok(r.RestoreSecret(ctx, &sdk.RestoreSecretInput{SecretId: name}))
	r.wait(30 * day)
	r.NoError(r.service.deleteExpired(ctx))
	r.wantValue("s", secretsfsm.StageCurrent, "kept")

	r.ok(remove(7))
	r.wait(8 * day)
	r.doubted.Store((8 * day).Milliseconds()) // the clock has jumped
	r.NoError(r.service.deleteExpired(ctx))
	r.wantValue("s", secretsfsm.StageCurrent, invalidRequest)
	r.doubted.Store(0)
	r.NoError(r.service.deleteExpired(ctx))
	r.wantValue("s", secretsfsm.StageCurrent, notFound)
	if values, kib := r.stored(); values != 0 || kib != 0 {
		t.Errorf("%d values of %d KiB are left", values, kib)
	}
	r.ok(r.DeleteSecret(ctx, &sdk.DeleteSecretInput{SecretId: name, ForceDeleteWithoutRecovery: aws.Bool(true)}))
}

func TestQuotasLimitSecretsAndTheirValues(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	for quota, limit := range map[string]int64{"secrets": 1, secretsfsm.QuotaSecretKiB: 3} {
		r.NoError(r.Group.Propose(ctx, &fsm.SetQuota{Account: ec2test.AliceID, Name: quota, Limit: limit}))
	}
	r.create("s", strings.Repeat("x", 1025))
	r.fails(limitExceeded)(r.CreateSecret(ctx, &sdk.CreateSecretInput{Name: aws.String("second")}))
	r.fails(limitExceeded)(r.put("s", strings.Repeat("x", 1025)))
	r.ok(r.put("s", strings.Repeat("x", 1024)))
}

func TestBadRequestsCreateNothing(t *testing.T) {
	r := newRig(t)
	long := aws.String(strings.Repeat("hunter", maxValue))
	for code, inputs := range map[string][]sdk.CreateSecretInput{
		"ValidationException": {{Name: aws.String("a b")}, {Name: aws.String("a:b")}, {Name: name, SecretString: long}},
		"EncryptionFailure":   {{Name: name, KmsKeyId: aws.String("alias/none")}},
		invalidParameter: {
			{Name: name, SecretString: name, SecretBinary: []byte("x")},
			{Name: name, SecretString: aws.String(strings.Repeat("ü", maxValue))},
			{Name: name, SecretString: name, ClientRequestToken: aws.String(strings.Repeat("\x00", 32))},
			{Name: name, AddReplicaRegions: []types.ReplicaRegionType{{Region: aws.String("eu-west-2")}}},
			{Name: name, Tags: []types.Tag{{Key: aws.String("aws:x")}}},
		},
	} {
		for i, in := range inputs {
			_, err := r.CreateSecret(t.Context(), &in)
			if codeOf(err) != code || strings.Contains(err.Error(), "hunter") {
				t.Errorf("%s %d: %.200v", code, i, err)
			}
		}
	}
	r.wantNames(&sdk.ListSecretsInput{}, "")
}
