package rds

import (
	"cmp"
	"context"
	"errors"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// The AWS managed keys.
const (
	storageKey = "alias/aws/rds"
	secretKey  = "alias/aws/secretsmanager"
)

// keyUser collects the customer managed keys that a decision relies on.
type keyUser struct {
	region  string
	account fsm.AccountID
	used    []fsm.CustomerKeyID
}

func errKey(name string) error {
	return bad("KMSKeyNotAccessibleFault",
		"The specified KMS key [%.255s] does not exist, is not enabled or you do not have permissions to access it.", name)
}

// use returns the ID and the ARN of a key that must be usable. The ID of the AWS managed key is "".
func (k *keyUser) use(v *fsm.View, name, managed string) (fsm.CustomerKeyID, string, error) {
	scope := fsm.KeyScope{Region: k.region, Account: k.account, Managed: managed}
	switch x, ok := scope.Resolve(v, cmp.Or(name, managed)); {
	case ok && x == nil:
		return "", scope.KeyARN(v, ""), nil
	case ok && x.Fault() == fsm.KeyUsable:
		k.used = append(k.used, x.ID)
		return x.ID, scope.KeyARN(v, x.ID), nil
	}
	return "", "", errKey(name)
}

// useStorage is use for the key of existing data.
func (k *keyUser) useStorage(v *fsm.View, config *rdsfsm.DBConfig) error {
	_, _, err := k.use(v, string(config.Key), storageKey)
	return err
}

var errUnauthorizedKeys = errors.New("the keys are not authorized yet")

// changeWithKeys makes a decision, if the caller may use its keys. The authorizer cannot be called inside a view, so the
// decision is made again once they are known.
func (s *Service) changeWithKeys(ctx context.Context, c *principal.Caller, decide func(*fsm.Draft, *keyUser) error) error {
	for permitted := map[fsm.CustomerKeyID]bool{}; ; {
		var next fsm.CustomerKeyID
		err := s.steps.Change(ctx, func(d *fsm.Draft) error {
			k := &keyUser{region: s.cfg.Region, account: fsm.AccountID(c.Account)}
			err := decide(d, k)
			for _, next = range k.used {
				if err == nil && !permitted[next] {
					return errUnauthorizedKeys
				}
			}
			return err
		})
		if !errors.Is(err, errUnauthorizedKeys) {
			return err
		}
		arn := fsm.KeyScope{Region: s.cfg.Region, Account: fsm.AccountID(c.Account)}.ARN("key/" + string(next))
		for _, op := range []string{"GenerateDataKey", "Decrypt"} {
			if may, err := s.cfg.MayUseKey(ctx, c, principal.KeyUse{Operation: op, Key: arn}); err != nil || !may {
				return cmp.Or(err, errKey(arn))
			}
		}
		permitted[next] = true
	}
}
