package secretsmanager

import (
	"context"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

// Limits of a secret. Source: "AWS Secrets Manager quotas" in the User Guide.
const (
	maxValue       = 64 << 10
	maxStages      = 20
	maxStageLength = 256
	// Beyond keptVersions, deprecated versions are removed once they are versionGrace old. maxVersions includes the
	// younger ones.
	keptVersions = 100
	maxVersions  = 150
	versionGrace = 24 * time.Hour
)

// newVersion is a version that a request adds.
type newVersion struct {
	id string
	value
}

// idOut returns the ID for a response. A request without a value has none.
func (n *newVersion) idOut() *string {
	if n == nil {
		return nil
	}
	return &n.id
}

// newVersion returns nil for a request without a value.
func (s *Service) newVersion(token, text *string, binary []byte) (*newVersion, error) {
	n := &newVersion{aws.ToString(token), value{binary, true}}
	switch {
	case text != nil && binary != nil:
		return nil, invalid("You can't specify both a binary secret value and a string secret value in the same secret.")
	case text != nil:
		n.value = value{data: []byte(*text)}
	case binary == nil:
		return nil, nil
	}
	if len(n.data) > maxValue { // the model counts characters
		return nil, invalid("A secret value can have at most %d bytes.", maxValue)
	}
	if strings.ContainsFunc(n.id, unicode.IsControl) {
		return nil, invalid("The ClientRequestToken can't contain control characters.")
	}
	if token == nil {
		id, err := uuid.NewRandomFromReader(s.cfg.Rand)
		if err != nil {
			return nil, fmt.Errorf("generate a version ID: %w", err)
		}
		n.id = id.String()
	}
	return n, nil
}

// PutSecretValue adds a version.
func (s *Service) PutSecretValue(
	ctx context.Context, c *principal.Caller, in *sdk.PutSecretValueInput,
) (*sdk.PutSecretValueOutput, error) {
	if err := s.supports(in, "SecretId", "ClientRequestToken", "SecretBinary", "SecretString", "VersionStages"); err != nil {
		return nil, err
	}
	next, err := s.newVersion(in.ClientRequestToken, in.SecretString, in.SecretBinary)
	if err != nil {
		return nil, err
	}
	if next == nil {
		return nil, bad("InvalidRequestException", "You must provide either SecretString or SecretBinary.")
	}
	var x secretsfsm.Secret
	err = s.withKeys(ctx, c, func(k *crypter) (err error) {
		x, err = s.updateValue(ctx, c, *in.SecretId, func(d *fsm.Draft, x *secretsfsm.Secret) error {
			return k.addVersion(d, x, next, in.VersionStages)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return &sdk.PutSecretValueOutput{
		ARN: &x.ARN, Name: &x.Name, VersionId: &next.id, VersionStages: x.Version(next.id).Stages,
	}, nil
}

// addVersion adds a version with labels, by default AWSCURRENT. It does nothing if the request is a repetition.
func (k *crypter) addVersion(d *fsm.Draft, x *secretsfsm.Secret, n *newVersion, stages []string) error {
	if x.Version(n.id) != nil {
		return k.sameVersion(d.View(), x, n)
	}
	if err := k.makeRoom(x); err != nil {
		return err
	}
	x.Versions = append(x.Versions, secretsfsm.SecretVersion{ID: n.id, Created: k.now()})
	version := x.Version(n.id)
	// AWSCURRENT moves first, so that the AWSPREVIOUS that follows from it does not undo one in the request.
	if len(stages) == 0 || slices.Contains(stages, secretsfsm.StageCurrent) || x.Staged(secretsfsm.StageCurrent) == nil {
		stages = append([]string{secretsfsm.StageCurrent}, stages...)
	}
	for _, stage := range stages {
		if err := moveStage(x, stage, version); err != nil {
			return err
		}
	}
	return k.seal(d, x, version, n.value)
}

// sameVersion refuses another value for an existing version.
func (k *crypter) sameVersion(v *fsm.View, x *secretsfsm.Secret, n *newVersion) error {
	have, err := k.open(v, x, x.Version(n.id))
	if err != nil || have.binary == n.binary && subtle.ConstantTimeCompare(have.data, n.data) == 1 {
		return err
	}
	return bad("ResourceExistsException",
		"You can't use ClientRequestToken %s because that value is already in use for a version of secret %s.", n.id, x.ARN)
}

// makeRoom removes outdated versions for a new one.
func (s *Service) makeRoom(x *secretsfsm.Secret) error {
	excess, before := len(x.Versions)+1-keptVersions, s.cfg.ExpiryClock().Add(-versionGrace).UnixMilli()
	var kept []secretsfsm.SecretVersion
	for _, version := range x.Versions {
		if excess > 0 && len(version.Stages) == 0 && version.Created <= before {
			excess--
			continue
		}
		kept = append(kept, version)
	}
	if x.Versions = kept; len(kept) >= maxVersions {
		return bad("LimitExceededException", "The secret has %d versions, and none is removed during its first 24 hours. "+
			"Update the secret less often.", maxVersions)
	}
	return nil
}

// moveStage gives a label to a version, or to none if to is nil. The version that loses AWSCURRENT gets AWSPREVIOUS.
func moveStage(x *secretsfsm.Secret, stage string, to *secretsfsm.SecretVersion) error {
	if n := utf8.RuneCountInString(stage); n == 0 || n > maxStageLength {
		return invalid("A staging label must have 1 to %d characters.", maxStageLength)
	}
	from := x.Staged(stage)
	if from == to {
		return nil
	}
	if to != nil {
		to.Stages = append(to.Stages, stage)
	}
	if from != nil {
		from.Stages = slices.DeleteFunc(from.Stages, func(have string) bool { return have == stage })
		if stage == secretsfsm.StageCurrent {
			return moveStage(x, secretsfsm.StagePrevious, from)
		}
	}
	count := 0
	for _, version := range x.Versions {
		count += len(version.Stages)
	}
	if count > maxStages {
		return bad("LimitExceededException", "A secret can have at most %d staging labels. Remove one first.", maxStages)
	}
	return nil
}

// UpdateSecretVersionStage attaches, moves or removes a label.
func (s *Service) UpdateSecretVersionStage(
	ctx context.Context, c *principal.Caller, in *sdk.UpdateSecretVersionStageInput,
) (*sdk.UpdateSecretVersionStageOutput, error) {
	if in.MoveToVersionId == nil && in.RemoveFromVersionId == nil {
		return nil, invalid("You must provide MoveToVersionId, RemoveFromVersionId or both.")
	}
	x, err := s.updateValue(ctx, c, *in.SecretId, func(_ *fsm.Draft, x *secretsfsm.Secret) error {
		stage, from, to := *in.VersionStage, x.Staged(*in.VersionStage), x.Version(aws.ToString(in.MoveToVersionId))
		switch {
		case in.MoveToVersionId != nil && to == nil:
			return noValue("VersionId", *in.MoveToVersionId)
		case from == to && to != nil: // a repeated request
			return nil
		case from != nil && in.RemoveFromVersionId == nil:
			return invalid("The parameter RemoveFromVersionId can't be empty. Staging label %s is currently attached to "+
				"version %s, so you must explicitly reference that version in RemoveFromVersionId.", stage, from.ID)
		case in.RemoveFromVersionId != nil && (from == nil || from.ID != *in.RemoveFromVersionId):
			return invalid("Staging label %s is not attached to version %s.", stage, *in.RemoveFromVersionId)
		case stage == secretsfsm.StageCurrent && to == nil:
			return invalid("You can only move staging label AWSCURRENT to a different secret version. " +
				"It can't be completely removed.")
		}
		return moveStage(x, stage, to)
	})
	return &sdk.UpdateSecretVersionStageOutput{ARN: &x.ARN, Name: &x.Name}, err
}

// ListSecretVersionIds lists the versions of a secret, oldest first.
func (s *Service) ListSecretVersionIds( //nolint:revive // AWS's name
	ctx context.Context, c *principal.Caller, in *sdk.ListSecretVersionIdsInput,
) (*sdk.ListSecretVersionIdsOutput, error) {
	page, err := s.steps.Page(in.NextToken, in.MaxResults, 100)
	if err != nil {
		return nil, err
	}
	x, err := s.read(ctx, c, *in.SecretId)
	versions := slices.DeleteFunc(x.Versions, func(version secretsfsm.SecretVersion) bool {
		return len(version.Stages) == 0 && !aws.ToBool(in.IncludeDeprecated)
	})
	key := func(version secretsfsm.SecretVersion) string { return sortKey(version.Created, version.ID) }
	operation.SortByKey(versions, key)
	versions, next := operation.Cut(page, versions, key)
	return &sdk.ListSecretVersionIdsOutput{
		ARN: &x.ARN, Name: &x.Name, NextToken: next,
		Versions: operation.Each(versions, func(version secretsfsm.SecretVersion) types.SecretVersionsListEntry {
			keyID := "DefaultEncryptionKey"
			if version.Key != "" {
				keyID = s.keyScope(x.Account).ARN("key/" + string(version.Key))
			}
			return types.SecretVersionsListEntry{
				VersionId: &version.ID, VersionStages: version.Stages, KmsKeyIds: []string{keyID},
				CreatedDate: operation.Time(version.Created), LastAccessedDate: operation.Time(version.Accessed),
			}
		}),
	}, err
}
