package iam

import (
	"context"
	"errors"
	"time"

	"golang.org/x/crypto/bcrypt"

	"hive/awsd/auth/access"
	"hive/fsm"
)

// Reasons why a user cannot sign in at the web console.
var (
	// ErrSignIn does not tell which of account, user name and password is wrong.
	ErrSignIn = errors.New("incorrect account, user name or password")
	// ErrTooManyTries means that the user has to wait until the next half minute.
	ErrTooManyTries = errors.New("too many failed sign-in attempts: try again in 30 seconds")
	// ErrMFAMissing means that the password is right, and that the user has an MFA device whose code is needed too.
	ErrMFAMissing = errors.New("an MFA code is required")
	// ErrNewPassword means that the password is right but has to be replaced.
	ErrNewPassword = errors.New("the password must be changed")
)

// SignIn is a user's request to sign in.
type SignIn struct {
	Account     string // 12 digits, or the account's alias
	User        string
	Password    string
	Code        string // of an MFA device; only for users who have one
	NewPassword string // only if the password has to be replaced
}

// SignedIn is a user who has signed in, or who has tried to.
type SignedIn struct {
	Account fsm.AccountID
	User    fsm.EntityID
	MFA     time.Time // when an MFA code was verified; zero without one
}

// unknownUser is the hash that the passwords of unknown users are compared with, so that the time of a refusal does not tell whether the
// user exists. No password has it.
const unknownUser = "$2a$10$hPQclrgDL0MqZuTfEDUIdOzwd5Rlp2QJ5scYpdEYi7lMtlrmjV7z."

// SignIn verifies a user's password and, if the user has MFA devices, a code of one of them. Errors: ErrSignIn, ErrTooManyTries, ErrMFAMissing,
// ErrNewPassword, access.ErrMFA, PasswordPolicyViolation.
func (s *Service) SignIn(ctx context.Context, in SignIn) (out SignedIn, err error) {
	var user fsm.User
	var p fsm.LoginProfile
	var settings fsm.AccountSettings
	var devices []fsm.MFADevice
	known := false
	err = s.read(ctx, func(v *fsm.View) error {
		account, ok := fsm.AccountOfAlias(v, in.Account)
		if !ok {
			account = fsm.AccountID(in.Account)
		}
		if access.Suspended(v, account) {
			return nil
		}
		if user, ok = fsm.UserByName(v, account, in.User); !ok {
			return nil
		}
		p, known = fsm.LoginProfileOf(v, account, user.ID)
		settings, devices = fsm.SettingsOf(v, account), fsm.MFADevicesOf(v, account, user.ID)
		return nil
	})
	if err != nil {
		return out, err
	}
	if !known {
		_ = bcrypt.CompareHashAndPassword([]byte(unknownUser), passwordDigest(in.Password)) // for its time only
		return out, ErrSignIn
	}
	out = SignedIn{Account: user.Account, User: user.ID}
	tried, now := p.SealContext(), s.step()
	if !s.tries.take(tried, now) {
		return out, ErrTooManyTries
	}
	right, err := s.isPassword(in.Password, p.Hash, p.SealContext())
	if err != nil {
		return out, err
	}
	if !right {
		return out, ErrSignIn
	}
	s.tries.right(tried)
	renew := s.mustRenew(p, settings.Password)
	switch {
	case hardExpired(p, settings.Password, s.cfg.Clock().Unix()):
		return out, ErrSignIn // only an administrator can replace it
	case renew && in.NewPassword == "":
		return out, ErrNewPassword // before the code is used up
	case len(devices) > 0 && in.Code == "":
		return out, ErrMFAMissing
	}
	if len(devices) > 0 {
		if out.MFA, err = s.signInCode(ctx, user, devices, in.Code); err != nil {
			return out, err
		}
	}
	if renew {
		err = s.renewPassword(ctx, user, p, settings, in.NewPassword)
	}
	return out, err
}

// mustRenew tells whether a password has expired, or was set by an administrator for once.
func (s *Service) mustRenew(p fsm.LoginProfile, policy *fsm.PasswordPolicy) bool {
	expires := passwordExpires(p, policy)
	return p.ResetRequired || expires != 0 && s.cfg.Clock().Unix() >= expires
}

// signInCode verifies a code of any of the user's devices.
func (s *Service) signInCode(ctx context.Context, user fsm.User, devices []fsm.MFADevice, code string) (time.Time, error) {
	for _, d := range devices {
		err := s.VerifyMFA(ctx, user.Account, user.ID, d.Serial(), code)
		if err == nil {
			return s.cfg.Clock().UTC().Truncate(time.Second), nil
		}
		if !errors.Is(err, access.ErrMFA) {
			return time.Time{}, err
		}
	}
	return time.Time{}, access.ErrMFA
}

// renewPassword replaces a password that its owner has just proved.
func (s *Service) renewPassword(ctx context.Context, user fsm.User, p fsm.LoginProfile, settings fsm.AccountSettings, password string) error {
	if _, err := validPassword(&password, "newPassword"); err != nil {
		return err
	}
	if err := s.replacePassword(&p, password, settings, user); err != nil {
		return err
	}
	p.ResetRequired = false
	if err := s.cfg.Group.Propose(ctx, &fsm.PutLoginProfile{Profile: p}); err != nil {
		return refusal(err, user.Name)
	}
	s.cfg.Log.InfoContext(ctx, "password changed at sign-in", "account", user.Account, "user", user.Name)
	return nil
}
