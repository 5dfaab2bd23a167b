package fsm

import "strings"

// AccountSettings are the settings that an account has chosen for itself.
type AccountSettings struct {
	Meta
	Alias    string          `cbor:"1,keyasint,omitempty"` // unique in the cluster
	Password *PasswordPolicy `cbor:"2,keyasint,omitempty"` // nil: AWS's default applies
	// TokenVersion is the version of session tokens that the global endpoint of STS issues for the account: 1, 2, or 0
	// when the account never chose.
	TokenVersion int32 `cbor:"3,keyasint,omitempty"`
}

// PasswordPolicy holds the rules for the passwords of an account's users.
type PasswordPolicy struct {
	MinLength   int32 `cbor:"1,keyasint,omitempty"`
	Symbols     bool  `cbor:"2,keyasint,omitempty"`
	Numbers     bool  `cbor:"3,keyasint,omitempty"`
	Uppercase   bool  `cbor:"4,keyasint,omitempty"`
	Lowercase   bool  `cbor:"5,keyasint,omitempty"`
	AllowChange bool  `cbor:"6,keyasint,omitempty"` // users may change their own password without a permission for it
	MaxAge      int32 `cbor:"7,keyasint,omitempty"` // days; 0: passwords do not expire
	Reuse       int32 `cbor:"8,keyasint,omitempty"` // number of previous passwords that may not be used again
	HardExpiry  *bool `cbor:"9,keyasint,omitempty"` // users cannot change an expired password; nil: never specified
}

var (
	accountSettings = NewTable(Schema[AccountID, AccountSettings]{Name: "iam-account-settings", Watch: watchSettings})
	accountAliases  = NewTable(Schema[string, aliasOwner]{Name: "iam-account-alias"})
)

// aliasOwner maps an alias to its account.
type aliasOwner struct {
	Account AccountID `cbor:"1,keyasint"`
}

// SettingsOf returns an account's settings, which are empty when there is no record.
func SettingsOf(v *View, account AccountID) AccountSettings {
	s, _ := accountSettings.Get(v, account)
	return s
}

// AccountOfAlias returns the account that has an alias.
func AccountOfAlias(v *View, alias string) (AccountID, bool) {
	owner, ok := accountAliases.Get(v, alias)
	return owner.Account, ok
}

// SetAccountAlias replaces an account's alias, or removes it when Take is set.
type SetAccountAlias struct {
	Account AccountID `cbor:"1,keyasint"`
	Alias   string    `cbor:"2,keyasint"`
	Take    bool      `cbor:"3,keyasint,omitempty"`
}

// Check refuses an unknown account (ErrNotFound), an alias that any account has (ErrExists), and the removal of an
// alias that this account does not have (ErrNotFound).
func (c *SetAccountAlias) Check(v *View) error {
	refuse := func(cause error) error { return Refuse(cause, "account-alias", c.Alias) }
	if !ValidAlias(c.Alias) {
		return refuse(ErrInvalid)
	}
	if !accounts.Has(v, c.Account) {
		return Refuse(ErrNotFound, "account", string(c.Account))
	}
	owner, taken := AccountOfAlias(v, c.Alias)
	switch {
	case c.Take && owner != c.Account:
		return refuse(ErrNotFound)
	case !c.Take && taken:
		return refuse(ErrExists)
	}
	return nil
}

// ValidAlias reports whether an alias has 3 to 63 lower-case letters, digits and single hyphens, with no hyphen at
// either end.
func ValidAlias(alias string) bool {
	return len(alias) >= 3 && len(alias) <= 63 && strings.Trim(alias, "abcdefghijklmnopqrstuvwxyz0123456789-") == "" &&
		!strings.HasPrefix(alias, "-") && !strings.HasSuffix(alias, "-") && !strings.Contains(alias, "--")
}

func (c *SetAccountAlias) Record(w *Writer) {
	s := SettingsOf(&w.View, c.Account)
	if s.Alias != "" {
		accountAliases.Delete(w, s.Alias)
	}
	s.Alias = ""
	if !c.Take {
		s.Alias = c.Alias
		accountAliases.Put(w, c.Alias, aliasOwner{c.Account})
	}
	accountSettings.Put(w, c.Account, s)
}

// SetPasswordPolicy replaces an account's password policy, or removes it when Policy is nil.
type SetPasswordPolicy struct {
	Account AccountID       `cbor:"1,keyasint"`
	Policy  *PasswordPolicy `cbor:"2,keyasint,omitempty"`
}

// Check refuses an unknown account (ErrNotFound), values outside of AWS's ranges (ErrInvalid), and the removal of a
// policy that does not exist (ErrNotFound).
func (c *SetPasswordPolicy) Check(v *View) error {
	if !accounts.Has(v, c.Account) {
		return Refuse(ErrNotFound, "account", string(c.Account))
	}
	p := c.Policy
	if p == nil && SettingsOf(v, c.Account).Password == nil {
		return Refuse(ErrNotFound, "password-policy", string(c.Account))
	}
	if p != nil && (p.MinLength < 6 || p.MinLength > 128 || p.MaxAge < 0 || p.MaxAge > 1095 || p.Reuse < 0 || p.Reuse > MaxPreviousPasswords) {
		return Refuse(ErrInvalid, "password-policy", string(c.Account))
	}
	return nil
}

func (c *SetPasswordPolicy) Record(w *Writer) {
	s := SettingsOf(&w.View, c.Account)
	s.Password = c.Policy
	accountSettings.Put(w, c.Account, s)
}

// SetTokenVersion chooses the version of the session tokens that the global endpoint of STS issues for an account.
type SetTokenVersion struct {
	Account AccountID `cbor:"1,keyasint"`
	Version int32     `cbor:"2,keyasint"` // 1 or 2
}

// Check refuses an unknown account (ErrNotFound) and an unknown version (ErrInvalid).
func (c *SetTokenVersion) Check(v *View) error {
	if !accounts.Has(v, c.Account) {
		return Refuse(ErrNotFound, "account", string(c.Account))
	}
	if c.Version != 1 && c.Version != 2 {
		return Refuse(ErrInvalid, "token-version", number(c.Version))
	}
	return nil
}

func (c *SetTokenVersion) Record(w *Writer) {
	s := SettingsOf(&w.View, c.Account)
	s.TokenVersion = c.Version
	accountSettings.Put(w, c.Account, s)
}
