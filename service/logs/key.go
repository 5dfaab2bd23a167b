package logs

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/kms/datakey"
	"hive/service/logs/logsfsm"
)

func (s *Service) keyScope(x *logsfsm.LogGroup) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: x.Account}
}

func keyUse(x *logsfsm.LogGroup) datakey.Use {
	return datakey.Use{Account: x.Account, Resource: "log-group/" + string(x.ID)}
}

// permitKey returns a customer managed key that the service may use for a group. As in AWS, the caller needs no permission.
func (s *Service) permitKey(ctx context.Context, x *logsfsm.LogGroup, name, operation string) (key *fsm.CustomerKey, err error) {
	if err := s.cfg.Control.View(func(v *fsm.View) error { key, _ = s.keyScope(x).Resolve(v, name); return nil }); err != nil {
		return nil, err
	}
	may := key != nil && key.Fault() == fsm.KeyUsable
	if may {
		by := principal.Service{Name: "logs." + s.cfg.Region + ".amazonaws.com", SourceARN: s.arn(x), SourceAccount: string(x.Account)}
		may, err = s.cfg.MayUseKey(ctx, by.Caller(s.cfg.Region), principal.KeyUse{
			Operation: operation, Key: s.keyScope(x).ARN("key/" + string(key.ID)), Context: map[string]string{"aws:logs:arn": s.arn(x)},
		})
	}
	if err == nil && !may {
		err = bad("AccessDeniedException", "The specified KMS key does not exist or is not allowed to be used with Arn '%s'", s.arn(x))
	}
	return key, err
}

// chooseKey returns the ID of the key with a name, or "" for "".
func (s *Service) chooseKey(ctx context.Context, x *logsfsm.LogGroup, name string) (fsm.CustomerKeyID, error) {
	if name == "" {
		return "", nil
	}
	key, err := s.permitKey(ctx, x, name, "GenerateDataKey")
	if err != nil {
		return "", err
	}
	return key.ID, nil
}

// AssociateKmsKey has a group encrypt new events with a customer managed key.
func (s *Service) AssociateKmsKey(
	ctx context.Context, c *principal.Caller, in *sdk.AssociateKmsKeyInput,
) (*sdk.AssociateKmsKeyOutput, error) {
	return &sdk.AssociateKmsKeyOutput{}, s.setKey(ctx, c, in.LogGroupName, in.ResourceIdentifier, *in.KmsKeyId)
}

// DisassociateKmsKey has a group encrypt new events with its account's own key.
func (s *Service) DisassociateKmsKey(
	ctx context.Context, c *principal.Caller, in *sdk.DisassociateKmsKeyInput,
) (*sdk.DisassociateKmsKeyOutput, error) {
	return &sdk.DisassociateKmsKeyOutput{}, s.setKey(ctx, c, in.LogGroupName, in.ResourceIdentifier, "")
}

func (s *Service) setKey(ctx context.Context, c *principal.Caller, name, identifier *string, key string) error {
	x, err := s.group(c, name, identifier)
	if err != nil {
		return err
	}
	id, err := s.chooseKey(ctx, &x, key)
	if err != nil {
		return err
	}
	return s.update(ctx, c, x.Name, func(x *logsfsm.LogGroup) error { x.KMSKey = id; return nil })
}
