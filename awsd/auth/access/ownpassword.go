package access

import (
	"fmt"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// ownPassword tells whether the account's password policy lets a user change its own password and read the password policy. It
// applies only where the user's policies are silent: an explicit deny, a permissions boundary and session policies still count.
// Source: "Permit IAM users to change their own passwords" in the IAM user guide.
func (a *Authorizer) ownPassword(c *principal.Caller, n protocol.Access, d policy.Decision) (bool, error) {
	own := n.Action == "iam:ChangePassword" || n.Action == "iam:GetAccountPasswordPolicy" // both concern only the caller's own password
	if !own || c.UserName == "" || d.Effect != policy.ImplicitDeny || d.Cause != policy.IdentityPolicy {
		return false, nil
	}
	allowed := false
	err := a.group.View(func(v *fsm.View) error {
		p := fsm.SettingsOf(v, fsm.AccountID(c.Account)).Password
		allowed = p != nil && p.AllowChange
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("read the password policy: %w", err)
	}
	return allowed, nil
}
