package rds

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/ec2/ec2test"
)

func TestAManagedPasswordBecomesCurrentOnlyOnceTheDatabaseHasIt(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	out, err := r.CreateDBInstance(ctx, createInput("shop", func(in *sdk.CreateDBInstanceInput) {
		in.MasterUserPassword, in.ManageMasterUserPassword, in.AutoMinorVersionUpgrade = nil, new(true), new(false)
	}))
	r.NoError(err)
	arn := out.DBInstance.MasterUserSecret.SecretArn
	var last string
	rotated := func(want bool) {
		t.Helper()
		r.settle()
		now, err := r.secrets.GetSecretValue(ctx, alice, &secretsmanager.GetSecretValueInput{SecretId: arn})
		r.NoError(err)
		if applied := r.agent("shop").status.PasswordID; applied != *now.VersionId || (*now.SecretString != last) != want {
			t.Errorf("the database has version %s and the secret %s; want a rotation: %t", applied, *now.VersionId, want)
		}
		last = *now.SecretString
	}
	if rotated(true); !strings.HasPrefix(last, `{"username":"shop","password":"`) {
		t.Errorf("the secret is %s", last)
	}
	r.Pass(6 * 24 * time.Hour)
	rotated(false)
	r.agent("shop").stuck = true
	r.Pass(25 * time.Hour)
	rotated(false)
	r.agent("shop").stuck = false
	rotated(true)
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{RotateMasterUserPassword: new(true), ApplyImmediately: new(true)}))
	rotated(true)

	schedule := func(text string) error {
		_, err := r.secrets.RotateSecret(ctx, alice, &secretsmanager.RotateSecretInput{
			SecretId: arn, RotateImmediately: new(false), RotationRules: &types.RotationRulesType{ScheduleExpression: &text},
		})
		return err
	}
	for text, valid := range map[string]bool{"rate(3 hours)": false, "cron(0 * * * ? *)": false, "weekly": false, "cron(0 4 ? * SUN *)": true} {
		if err := schedule(text); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
	r.NoError(schedule("rate(4 hours)"))
	rotated(false)
	r.Pass(5 * time.Hour)
	rotated(true)
	r.ok(r.secrets.CancelRotateSecret(ctx, alice, &secretsmanager.CancelRotateSecretInput{SecretId: arn}))
	r.Pass(5 * time.Hour)
	rotated(false)

	_, put := r.secrets.PutSecretValue(ctx, alice, &secretsmanager.PutSecretValueInput{SecretId: arn, SecretString: shop})
	_, deleted := r.secrets.DeleteSecret(ctx, alice, &secretsmanager.DeleteSecretInput{SecretId: arn, ForceDeleteWithoutRecovery: new(true)})
	if put == nil || deleted == nil {
		t.Errorf("the tenant changed (%v) or deleted (%v) a managed secret", put, deleted)
	}
	r.fails(invalidValue)(r.modify("shop", sdk.ModifyDBInstanceInput{ManageMasterUserPassword: new(false)}))
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{ManageMasterUserPassword: new(false), MasterUserPassword: new("my-own-password")}))
	r.wantHeld(ec2test.AliceID, "1 db-automated-backups, 1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
}

func TestAResponseShowsThePasswordChangeOfItsRequest(t *testing.T) {
	r := newRig(t)
	r.ok(r.CreateDBInstance(t.Context(), createInput("shop")))
	for _, step := range []struct {
		in              sdk.ModifyDBInstanceInput
		secret, pending string
	}{
		{in: sdk.ModifyDBInstanceInput{ManageMasterUserPassword: new(true)}, secret: "creating"},
		{in: sdk.ModifyDBInstanceInput{RotateMasterUserPassword: new(true)}, secret: "rotating"},
		{in: sdk.ModifyDBInstanceInput{CopyTagsToSnapshot: new(true)}, secret: "active"},
		{in: sdk.ModifyDBInstanceInput{ManageMasterUserPassword: new(false), MasterUserPassword: new("my-own-password")}, pending: "****"},
		{in: sdk.ModifyDBInstanceInput{CopyTagsToSnapshot: new(false)}},
	} {
		r.settle()
		out, err := r.modify("shop", step.in)
		r.NoError(err)
		var secret string
		if out.DBInstance.MasterUserSecret != nil {
			secret = *out.DBInstance.MasterUserSecret.SecretStatus
		}
		if pending := aws.ToString(out.DBInstance.PendingModifiedValues.MasterUserPassword); secret != step.secret || pending != step.pending {
			t.Errorf("the secret is %q and the pending password %q, want %q and %q", secret, pending, step.secret, step.pending)
		}
	}
}

func TestAPasswordIsPendingUntilTheGuestHasIt(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	pending := func(status string) bool {
		return r.want("shop", status).PendingModifiedValues.MasterUserPassword != nil
	}
	r.agent("shop").stuck = true
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{MasterUserPassword: new("second-password")}))
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{CopyTagsToSnapshot: new(true)}))
	if !pending(modifying) {
		t.Error("a later change hides the pending password")
	}
	if r.agent("shop").stuck = false; pending(available) {
		t.Error("the applied password is pending")
	}
	r.ok(r.StopDBInstance(t.Context(), &sdk.StopDBInstanceInput{DBInstanceIdentifier: shop}))
	if r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{MasterUserPassword: new("third-password")})); !pending(stopped) {
		t.Error("the new password of a stopped DB instance is not pending")
	}
}
