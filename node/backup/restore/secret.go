package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

// secret restores the versions that have staging labels.
func (j *job) secret(ctx context.Context, saved *fsm.View) (name string, err error) {
	original, _ := secretsfsm.Secrets.Get(saved, secretsfsm.SecretKey(j.original.Account, j.original.ID))
	versions, key, err := j.secretVersions(saved, &original)
	if err != nil {
		return "", err
	}
	var have secretsfsm.Secret
	look := func(v *fsm.View) (err error) {
		// Policies select secrets by their path, which the copy therefore keeps.
		beside := fmt.Sprintf("%.490s-restored-%.7s", original.Name, j.token)
		name, _, err = j.chooseName(j.names(beside), func(name string) ([]fsm.Tag, bool) {
			x, exists := secretsfsm.Secrets.Get(v, secretsfsm.SecretKey(j.account, name))
			if x.Deletion != 0 {
				return nil, true
			}
			return x.Tags, exists
		})
		if err == nil {
			have, _ = secretsfsm.Secrets.Get(v, secretsfsm.SecretKey(j.account, name))
			key, err = j.chooseKey(v, key)
		}
		return err
	}
	if err := j.live(ctx, look); err != nil {
		return "", err
	}
	if slices.ContainsFunc(have.Versions, func(x secretsfsm.SecretVersion) bool { return original.Version(x.ID) == nil }) {
		return "", fmt.Errorf("it was restored as %s, which has changed since: choose another name with --as", name)
	}
	if err := j.begin(ctx); err != nil {
		return "", err
	}
	if have.ID == "" {
		in := &sdk.CreateSecretInput{Name: &name, Description: &original.Description, KmsKeyId: operation.Optional(string(key))}
		for _, t := range j.marked(original.Tags) {
			in.Tags = append(in.Tags, types.Tag{Key: &t.Key, Value: &t.Value})
		}
		if err := cmp.Or(j.call(ctx, j.account, in), j.live(ctx, look)); err != nil {
			return "", err
		}
	}
	return name, j.fillSecret(ctx, &original, &have, versions)
}

// fillSecret sets the policy before the values that it protects.
func (j *job) fillSecret(ctx context.Context, from, to *secretsfsm.Secret, versions []*sdk.PutSecretValueInput) error {
	policy, err := j.denials(from.Policy, from.ARN, to.ARN)
	if err != nil {
		return err
	}
	if policy != "" && to.Policy == "" && len(to.Versions) == 0 {
		if err := j.call(ctx, j.account, &sdk.PutResourcePolicyInput{SecretId: &to.ARN, ResourcePolicy: &policy}); err != nil {
			return fmt.Errorf("cannot restore the policy %s: %w: set one on %s yourself", policy, err, to.Name)
		}
	}
	for _, in := range versions {
		if to.Version(*in.ClientRequestToken) != nil {
			continue
		}
		in.SecretId = &to.ARN
		if err := j.call(ctx, j.account, in); err != nil {
			return err
		}
	}
	return nil
}

// secretVersions returns the current version first, because a secret's first version becomes current in any case.
func (j *job) secretVersions(
	saved *fsm.View, x *secretsfsm.Secret,
) (all []*sdk.PutSecretValueInput, key fsm.CustomerKeyID, err error) {
	for _, version := range x.Versions {
		if len(version.Stages) == 0 {
			continue
		}
		value, _ := secretsfsm.SecretValues.Get(saved, x.ValueKey(version.ID))
		use := secretsfsm.SecretValueContext(x.ValueKey(version.ID))
		data, err := j.source.box.Open(value.Sealed, use)
		if err == nil && version.Key != "" {
			key = version.Key
			data, err = j.source.keys.Open(saved, x.Account, use, data)
		}
		if err != nil {
			return nil, "", fmt.Errorf("version %s: %w", version.ID, err)
		}
		in := &sdk.PutSecretValueInput{ClientRequestToken: &version.ID, VersionStages: version.Stages, SecretBinary: data}
		if !value.Binary {
			in.SecretBinary, in.SecretString = nil, new(string(data))
		}
		if slices.Contains(version.Stages, secretsfsm.StageCurrent) {
			all = slices.Insert(all, 0, in)
		} else {
			all = append(all, in)
		}
	}
	return all, key, nil
}
