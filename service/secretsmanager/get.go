package secretsmanager

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

const maxBatch = 20

func noValue(by, name string) error {
	return bad("ResourceNotFoundException", "Secrets Manager can't find the specified secret value for %s: %s", by, name)
}

// selectVersion returns the version that a request names, by default the current one.
func selectVersion(x *secretsfsm.Secret, id, stage *string) (*secretsfsm.SecretVersion, error) {
	if id == nil {
		label := cmp.Or(aws.ToString(stage), secretsfsm.StageCurrent)
		if version := x.Staged(label); version != nil {
			return version, nil
		}
		return nil, noValue("staging label", label)
	}
	version := x.Version(*id)
	switch {
	case version == nil:
		return nil, noValue("VersionId", *id)
	case stage != nil && !slices.Contains(version.Stages, *stage):
		return nil, bad("InvalidRequestException",
			"You provided a VersionStage that is not associated to the provided VersionId.")
	}
	return version, nil
}

// GetSecretValue returns the value of a version.
func (s *Service) GetSecretValue(
	ctx context.Context, c *principal.Caller, in *sdk.GetSecretValueInput,
) (*sdk.GetSecretValueOutput, error) {
	var (
		x       secretsfsm.Secret
		version *secretsfsm.SecretVersion
		content value
	)
	if err := s.steps.Group.ReadIndex(ctx); err != nil {
		return nil, err
	}
	err := s.withKeys(ctx, c, func(k *crypter) error {
		return s.steps.Group.View(func(v *fsm.View) (err error) {
			if x, err = findActive(v, c, *in.SecretId); err != nil {
				return err
			}
			if version, err = selectVersion(&x, in.VersionId, in.VersionStage); err != nil {
				return err
			}
			content, err = k.open(v, &x, version)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	s.noteAccess(ctx, &x, version)
	out := &sdk.GetSecretValueOutput{
		ARN: &x.ARN, Name: &x.Name, VersionId: &version.ID, VersionStages: version.Stages,
		CreatedDate: operation.Time(version.Created),
	}
	if content.binary {
		out.SecretBinary = content.data
	} else {
		out.SecretString = aws.String(string(content.data))
	}
	return out, nil
}

// noteAccess records the first read of a version on each day. An application gets its secret even if that fails.
func (s *Service) noteAccess(ctx context.Context, read *secretsfsm.Secret, version *secretsfsm.SecretVersion) {
	today := s.cfg.Clock().Truncate(24 * time.Hour).UnixMilli()
	if version.Accessed >= today {
		return
	}
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, _ := secretsfsm.Secrets.Read(d, read.Key())
		if now := x.Version(version.ID); x.ID == read.ID && now != nil && now.Accessed < today {
			x.Accessed, now.Accessed = today, today
			secretsfsm.Secrets.Save(d, x.Key(), x)
		}
		return nil
	})
	if err != nil {
		s.cfg.Log.Warn("cannot record the date of a secret's last access", "secret", read.ARN, "err", err)
	}
}

// BatchGetSecretValue returns the current values of several secrets, and the errors of those that the caller cannot read.
func (s *Service) BatchGetSecretValue(
	ctx context.Context, c *principal.Caller, in *sdk.BatchGetSecretValueInput,
) (*sdk.BatchGetSecretValueOutput, error) {
	// Older nodes would count the audit event of a successful call differently.
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		if !fsm.LevelReached(v, 3) {
			return operation.Unanswered(fsm.ErrNewer, s.steps.Service.InDoubt)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	ids, next, err := s.batch(ctx, c, in)
	if err != nil {
		return nil, err
	}
	out := &sdk.BatchGetSecretValueOutput{
		NextToken: next, SecretValues: []types.SecretValueEntry{}, Errors: []types.APIErrorType{},
	}
	for _, id := range ids {
		x, err := s.getAuthorized(ctx, c, id)
		if refused := (*protocol.Error)(nil); errors.As(err, &refused) && refused.Status < http.StatusInternalServerError {
			out.Errors = append(out.Errors, types.APIErrorType{
				SecretId: &id, ErrorCode: &refused.Code, Message: &refused.Message,
			})
			continue
		}
		if err != nil {
			return nil, err
		}
		out.SecretValues = append(out.SecretValues, types.SecretValueEntry{
			ARN: x.ARN, Name: x.Name, VersionId: x.VersionId, VersionStages: x.VersionStages, CreatedDate: x.CreatedDate,
			SecretString: x.SecretString, SecretBinary: x.SecretBinary,
		})
	}
	return out, nil
}

func (s *Service) getAuthorized(ctx context.Context, c *principal.Caller, id string) (*sdk.GetSecretValueOutput, error) {
	in, caller := &sdk.GetSecretValueInput{SecretId: &id}, *c // the authorizer writes to it
	if err := s.cfg.Authorize(ctx, &caller, "GetSecretValue", in); err != nil {
		return nil, err
	}
	return s.GetSecretValue(ctx, c, in)
}

// batch returns the secrets that a request asks for, and the token of the next page.
func (s *Service) batch(
	ctx context.Context, c *principal.Caller, in *sdk.BatchGetSecretValueInput,
) (ids []string, next *string, err error) {
	switch {
	case (len(in.SecretIdList) == 0) == (len(in.Filters) == 0):
		return nil, nil, invalid("Either 'SecretIdList' or 'Filters' must be provided, but not both.")
	case len(in.Filters) == 0 && (in.MaxResults != nil || in.NextToken != nil):
		return nil, nil, invalid("'Filters' not specified. 'Filters' must also be specified when 'MaxResults' or " +
			"'NextToken' is provided.")
	case len(in.Filters) == 0:
		return in.SecretIdList, nil, nil
	}
	list, err := s.ListSecrets(ctx, c, &sdk.ListSecretsInput{
		Filters: in.Filters, NextToken: in.NextToken, MaxResults: cmp.Or(in.MaxResults, aws.Int32(maxBatch)),
	})
	if err != nil {
		return nil, nil, err
	}
	return operation.Each(list.SecretList, func(x types.SecretListEntry) string { return *x.ARN }), list.NextToken, nil
}
