package secretsmanager

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

var secretName = regexp.MustCompile(`^[A-Za-z0-9/_+=.@-]+$`)

// CreateSecret creates a secret, with its first version if the request has a value.
func (s *Service) CreateSecret(
	ctx context.Context, c *principal.Caller, in *sdk.CreateSecretInput,
) (*sdk.CreateSecretOutput, error) {
	fresh, err := s.newSecret(c, in)
	if err != nil {
		return nil, err
	}
	first, err := s.newVersion(in.ClientRequestToken, in.SecretString, in.SecretBinary)
	if err != nil {
		return nil, err
	}
	out := &sdk.CreateSecretOutput{Name: in.Name, VersionId: first.idOut()}
	return out, s.withKeys(ctx, c, func(k *crypter) error {
		return s.steps.Change(ctx, func(d *fsm.Draft) error {
			x, exists := secretsfsm.Secrets.Read(d, fresh.Key())
			if exists {
				out.ARN = &x.ARN
				return k.createdBefore(d.View(), &x, first)
			}
			x, out.ARN = fresh, &fresh.ARN
			if _, err := k.key(d.View(), x.KeyName, encryptionFailure); err != nil {
				return err
			}
			if first != nil {
				if err := k.addVersion(d, &x, first, nil); err != nil {
					return err
				}
			}
			secretsfsm.Secrets.Save(d, x.Key(), x)
			return nil
		})
	})
}

// createdBefore returns nil if a request to create an existing secret repeats the one that created it.
func (k *crypter) createdBefore(v *fsm.View, x *secretsfsm.Secret, first *newVersion) error {
	switch {
	case x.Deletion != 0:
		return bad("InvalidRequestException",
			"You can't create this secret because a secret with this name is already scheduled for deletion.")
	case first == nil || x.Version(first.id) == nil:
		return bad("ResourceExistsException", "The operation failed because the secret %s already exists.", x.Name)
	}
	return k.sameVersion(v, x, first)
}

func (s *Service) newSecret(c *principal.Caller, in *sdk.CreateSecretInput) (x secretsfsm.Secret, err error) {
	err = s.supports(in, "Name", "ClientRequestToken", "Description", "KmsKeyId", "SecretBinary", "SecretString", "Tags",
		"ForceOverwriteReplicaSecret") // which has no effect without replicas
	if err != nil {
		return x, err
	}
	if !secretName.MatchString(*in.Name) {
		return x, bad("ValidationException",
			"Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@")
	}
	id := make([]byte, 9)
	if _, err := io.ReadFull(s.cfg.Rand, id); err != nil {
		return x, fmt.Errorf("generate an ID: %w", err)
	}
	suffix, err := s.draw(lowercase+uppercase+digits, secretsfsm.SecretSuffixLength-len("-"))
	if err != nil {
		return x, err
	}
	x = secretsfsm.Secret{
		ID: secretsfsm.SecretID("secret-" + hex.EncodeToString(id)[:17]), Account: fsm.AccountID(c.Account), Name: *in.Name,
		ARN:         fmt.Sprintf("arn:aws:secretsmanager:%s:%s:secret:%s-%s", s.cfg.Region, c.Account, *in.Name, suffix),
		Description: aws.ToString(in.Description), KeyName: aws.ToString(in.KmsKeyId), Created: s.now(),
	}
	x.Changed = x.Created
	x.Tags, err = s.steps.Retag(nil, adding(in.Tags))
	return x, err
}

// UpdateSecret changes the description or the key of a secret, or adds a current version.
func (s *Service) UpdateSecret(
	ctx context.Context, c *principal.Caller, in *sdk.UpdateSecretInput,
) (*sdk.UpdateSecretOutput, error) {
	err := s.supports(in, "SecretId", "ClientRequestToken", "Description", "KmsKeyId", "SecretBinary", "SecretString")
	if err != nil {
		return nil, err
	}
	next, err := s.newVersion(in.ClientRequestToken, in.SecretString, in.SecretBinary)
	if err != nil {
		return nil, err
	}
	var out secretsfsm.Secret
	err = s.withKeys(ctx, c, func(k *crypter) (err error) {
		out, err = s.updateValue(ctx, c, *in.SecretId, func(d *fsm.Draft, x *secretsfsm.Secret) error {
			if in.Description != nil {
				x.Description = *in.Description
			}
			if in.KmsKeyId != nil {
				x.KeyName = *in.KmsKeyId
			}
			if next != nil {
				if err := k.addVersion(d, x, next, nil); err != nil {
					return err
				}
			}
			if in.KmsKeyId == nil {
				return nil
			}
			return k.reencrypt(d, x)
		})
		return err
	})
	return &sdk.UpdateSecretOutput{ARN: &out.ARN, Name: &out.Name, VersionId: next.idOut()}, err
}

// reencrypt moves the versions with AWS's labels to the secret's present key. As in AWS, a version stays under its former
// key if the caller cannot decrypt it.
func (k *crypter) reencrypt(d *fsm.Draft, x *secretsfsm.Secret) error {
	key, err := k.key(d.View(), x.KeyName, encryptionFailure)
	if err != nil {
		return err
	}
	var id fsm.CustomerKeyID
	if key != nil {
		id = key.ID
	}
	for _, stage := range []string{secretsfsm.StageCurrent, secretsfsm.StagePending, secretsfsm.StagePrevious} {
		version := x.Staged(stage)
		if version == nil || version.Key == id {
			continue
		}
		content, err := k.open(d.View(), x, version)
		if refused := (*protocol.Error)(nil); errors.As(err, &refused) {
			continue
		}
		if err == nil {
			err = k.seal(d, x, version, content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DescribeSecret returns a secret without its values.
func (s *Service) DescribeSecret(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeSecretInput,
) (*sdk.DescribeSecretOutput, error) {
	x, err := s.read(ctx, c, *in.SecretId)
	e := entryOf(&x)
	return &sdk.DescribeSecretOutput{
		ARN: e.ARN, Name: e.Name, Description: e.Description, KmsKeyId: e.KmsKeyId, Tags: e.Tags,
		CreatedDate: e.CreatedDate, LastChangedDate: e.LastChangedDate, LastAccessedDate: e.LastAccessedDate,
		DeletedDate: e.DeletedDate, VersionIdsToStages: e.SecretVersionsToStages, OwningService: e.OwningService,
		RotationEnabled: e.RotationEnabled, RotationRules: e.RotationRules, LastRotatedDate: e.LastRotatedDate,
		NextRotationDate: e.NextRotationDate,
	}, err
}

// stagesOf returns the labels of the versions that have any, by version ID. It is nil if there is none.
func stagesOf(x *secretsfsm.Secret) (out map[string][]string) {
	for _, version := range x.Versions {
		if len(version.Stages) == 0 {
			continue
		}
		if out == nil {
			out = map[string][]string{}
		}
		out[version.ID] = slices.Clone(version.Stages)
	}
	return out
}
