package secretsmanager

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/secretsmanagerapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/iam/actions"
)

// rig permits everything. Package node tests permissions and KMS keys.
type rig struct {
	*ec2test.Rig
	*sdk.Client
	service *Service
	// The clock moves at each reading, so that the order of changes is that of their times.
	passed, doubted atomic.Int64 // ms; the expiry clock lags by doubted
}

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t)}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level})
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	r.NoError(err)
	env, start := r.Env(), time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	env.Sealer, env.Rand = box, rand.Reader
	env.Clock = func() time.Time { return start.Add(time.Duration(r.passed.Add(1)) * time.Millisecond) }
	env.ExpiryClock = func() time.Time { return env.Clock().Add(-time.Duration(r.doubted.Load()) * time.Millisecond) }
	r.service = New(Config{
		Env:       env,
		Authorize: func(context.Context, *principal.Caller, string, any) error { return nil },
		MayUseKey: func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) { return true, nil },
	})
	server := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{
			API: secretsmanagerapi.API(), Handlers: secretsmanagerapi.Bind(r.service),
			Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("secretsmanager"),
		}},
	})))
	t.Cleanup(server.Close)
	r.Client = sdk.New(sdk.Options{
		Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider("AKIAALICE", "secret", ""),
	})
	return r
}

func (r *rig) wait(d time.Duration) { r.passed.Add(d.Milliseconds()) }

func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	r.NoError(err)
}

func codeOf(err error) string {
	var refused smithy.APIError
	if errors.As(err, &refused) {
		return refused.ErrorCode()
	}
	return ""
}

func (r *rig) fails(code string) func(any, error) {
	return func(_ any, err error) {
		r.T.Helper()
		if codeOf(err) != code {
			r.T.Errorf("got %v, want %s", err, code)
		}
	}
}

func (r *rig) create(name, value string) *sdk.CreateSecretOutput {
	r.T.Helper()
	out, err := r.CreateSecret(r.T.Context(), &sdk.CreateSecretInput{Name: &name, SecretString: &value})
	r.NoError(err)
	return out
}

func (r *rig) put(name, value string, stages ...string) (*sdk.PutSecretValueOutput, error) {
	return r.PutSecretValue(r.T.Context(), &sdk.PutSecretValueInput{
		SecretId: &name, SecretString: &value, VersionStages: stages,
	})
}

// wantValue checks the value with a label, or the code of the error.
func (r *rig) wantValue(id, stage, want string) {
	r.T.Helper()
	out, err := r.GetSecretValue(r.T.Context(), &sdk.GetSecretValueInput{SecretId: &id, VersionStage: &stage})
	got := codeOf(err)
	if err == nil {
		got = *out.SecretString
	}
	if got != want {
		r.T.Errorf("%s of %s is %q, want %q", stage, id, got, want)
	}
}
