package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/node/admin"
)

// ResetKeyPolicy gives a KMS key the default policy, so that its account can manage it again. name is the key's id or
// ARN. The event goes into the audit trail of the key's account.
func (o *Operator) ResetKeyPolicy(ctx context.Context, name string) (out admin.KeyPolicyReset, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	id := name
	if _, rest, isARN := strings.Cut(name, ":key/"); isARN {
		id = rest
	}
	cmd, err := o.decide(ctx, func(d *fsm.Draft) error {
		x, ok := fsm.CustomerKeys.Read(d, fsm.CustomerKeyID(id))
		if !ok || id != name && principal.AccountOf(name) != string(x.Account) {
			return fmt.Errorf("KMS key %q not found: specify a key ID or key ARN from `aws kms list-keys`", name)
		}
		out = admin.KeyPolicyReset{Key: id, Account: string(x.Account), Previous: x.PolicyNow(d.View())}
		x.Policy, x.Trusted = policy.DefaultForKey(out.Account), nil
		fsm.CustomerKeys.Save(d, x.ID, x)
		return nil
	})
	if err != nil || cmd == nil {
		return out, err
	}
	propose := func(ctx context.Context) error { return o.cfg.Control.Propose(ctx, cmd) }
	err = o.operate(ctx, fsm.AccountID(out.Account), "ResetKeyPolicy", map[string]any{"keyId": id}, propose)
	if errors.Is(err, fsm.ErrConflict) {
		err = fmt.Errorf("the key was modified concurrently; run the command again: %w", err)
	}
	return out, err
}
