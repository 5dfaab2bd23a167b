package ssm

import (
	"cmp"
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/ssm/ssmfsm"
)

func (s *Service) keyScope(owner fsm.AccountID) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: owner, Managed: defaultKey}
}

// keyNamed returns an enabled key of the account, or nil if the name stands for the AWS managed key.
func (s *Service) keyNamed(v *fsm.View, owner fsm.AccountID, name string) (*fsm.CustomerKey, error) {
	x, fault := s.keyScope(owner).Usable(v, cmp.Or(name, defaultKey))
	if fault != fsm.KeyUsable {
		return nil, bad("InvalidKeyId", "The KMS key %s %s.", name, fault)
	}
	return x, nil
}

// keyUse is an operation of KMS for a parameter. As an error, it interrupts a decision that needs the permission,
// because the authorizer cannot be called inside a view.
type keyUse struct {
	operation string
	key       fsm.CustomerKeyID
	parameter string // ARN
}

func (k keyUse) Error() string { return "kms:" + k.operation + " is not authorized yet" }

func (s *Service) authorizeKey(ctx context.Context, c *principal.Caller, k keyUse) error {
	use := principal.KeyUse{Operation: k.operation, Context: map[string]string{"PARAMETER_ARN": k.parameter}}
	if k.key != "" {
		use.Key = s.keyScope(account(c)).ARN("key/" + string(k.key))
	}
	if may, err := s.cfg.MayUseKey(ctx, c, use); may || err != nil {
		return err
	}
	return bad("AccessDeniedException", "The request requires the permission kms:%s on %s.",
		k.operation, cmp.Or(use.Key, defaultKey))
}

// changeWithKey is change for a decision that may seal a value. It repeats the decision once its key is authorized.
func (s *Service) changeWithKey(ctx context.Context, c *principal.Caller, choose func(*fsm.Draft, keyUse) error) error {
	var allowed keyUse
	for {
		err := s.steps.Change(ctx, func(d *fsm.Draft) error { return choose(d, allowed) })
		if !errors.As(err, &allowed) {
			return err
		}
		if err := s.authorizeKey(ctx, c, allowed); err != nil {
			return err
		}
	}
}

// seal returns the version of x with the request's value as a SecureString. The cluster's seal key also covers what a
// customer managed key has encrypted, so rotations and backups treat all values alike.
func (s *Service) seal(v *fsm.View, x found, in *sdk.PutParameterInput, allowed keyUse) (ssmfsm.ParameterVersion, error) {
	out, value := x.version, []byte(*in.Value)
	key, err := s.keyNamed(v, x.Account, aws.ToString(in.KeyId))
	if err != nil {
		return out, err
	}
	if fsm.LevelReached(v, 3) {
		out.KeyName = aws.ToString(in.KeyId)
	}
	if key != nil {
		if !fsm.LevelReached(v, 3) {
			return out, bad("InvalidKeyId", "Customer managed keys are not available until all nodes are upgraded. Omit KeyId until then.")
		}
		out.CustomerKey = key.ID
		if value, err = s.cfg.Keys.Encrypt(key, value, out.SealContext()); err != nil {
			return out, err
		}
	}
	use := keyUse{"Encrypt", out.CustomerKey, *s.arn(x.Parameter)}
	if out.Tier == string(types.ParameterTierAdvanced) { // AWS uses envelope encryption for these
		use.operation = "GenerateDataKey"
	}
	if use != allowed {
		return out, use
	}
	out.Sealed, err = s.cfg.Sealer.Seal(value, out.SealContext())
	return out, err
}

// open decrypts a SecureString if the caller may use its key.
func (s *Service) open(ctx context.Context, c *principal.Caller, x found) ([]byte, error) {
	id := x.version.CustomerKey
	if err := s.authorizeKey(ctx, c, keyUse{"Decrypt", id, *s.arn(x.Parameter)}); err != nil {
		return nil, err
	}
	value, err := s.cfg.Sealer.Open(x.version.Sealed, x.version.SealContext())
	if err != nil || id == "" {
		return value, err
	}
	var key *fsm.CustomerKey
	err = s.cfg.Control.View(func(v *fsm.View) (err error) {
		key, err = s.keyNamed(v, x.Account, string(id))
		return err
	})
	if err != nil {
		return nil, err
	}
	return s.cfg.Keys.Decrypt(key, value, x.version.SealContext())
}
