package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
	"hive/service/iam"
)

const (
	maxSSOMappings = 1000
	maxSSOGroup    = 256  // bytes
	maxSSOSettings = 4096 // bytes of all settings but the CA
)

// SSO returns the configuration of single sign-on, without the client secret.
func (o *Operator) SSO(ctx context.Context) (out admin.SSO, err error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return out, err
	}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		p, _ := fsm.SSOProviders.Get(v, fsm.Singleton)
		out = admin.SSO{
			Issuer: p.Issuer, ClientID: p.ClientID, CLIClientID: p.CLIClientID, CLISecret: p.CLISecret,
			Scopes: p.Scopes, CA: p.CA,
			GroupsClaim: p.GroupsClaim, RedirectURI: o.cfg.SSORedirect(), Mappings: []admin.SSOMapping{},
		}
		for _, m := range p.Mappings {
			if role, ok := fsm.RoleByID(v, m.Account, m.Role); ok {
				out.Mappings = append(out.Mappings, admin.SSOMapping{Group: m.Group, Account: string(m.Account), Role: role.Name})
			}
		}
		return nil
	})
	return out, err
}

// ConfigureSSO checks a provider and enables single sign-on with it. The mappings are kept.
func (o *Operator) ConfigureSSO(ctx context.Context, in admin.SSO) (none admin.SSO, err error) {
	p := fsm.SSOProvider{
		Issuer: in.Issuer, ClientID: in.ClientID, CLIClientID: in.CLIClientID, Scopes: in.Scopes,
		GroupsClaim: cmp.Or(in.GroupsClaim, "groups"), CLISecret: in.CLISecret,
	}
	if p.Issuer == "" || p.ClientID == "" {
		return none, errors.New("an issuer and a client ID are required")
	}
	if len(p.Issuer+p.ClientID+p.CLIClientID+p.GroupsClaim+p.CLISecret+in.ClientSecret+strings.Join(p.Scopes, " ")) > maxSSOSettings {
		return none, fmt.Errorf("the provider's settings exceed %d bytes", maxSSOSettings)
	}
	if p.CA, err = pki.CleanCAs(in.CA); err != nil {
		return none, err
	}
	if p.Scopes, err = o.cfg.ProbeSSO(ctx, p); err != nil {
		return none, err
	}
	if in.ClientSecret != "" {
		if p.ClientSecret, err = o.cfg.Sealer.Seal([]byte(in.ClientSecret), fsm.SealedSSOSecret); err != nil {
			return none, err
		}
	}
	parameters := map[string]any{
		"issuer": p.Issuer, "clientId": p.ClientID, "cliClientId": p.CLIClientID, "groupsClaim": p.GroupsClaim,
	}
	return o.changeSSO(ctx, "ConfigureSSO", parameters, func(d *fsm.Draft) error {
		old, _ := fsm.SSOProviders.Read(d, fsm.Singleton)
		if p.Mappings = old.Mappings; len(p.Mappings) > 0 && old.Issuer != p.Issuer {
			return fmt.Errorf("groups of %s are mapped to roles: run `hive sso disable` to change the issuer", old.Issuer)
		}
		if in.KeepSecret && in.ClientSecret == "" && old.Issuer == p.Issuer && old.ClientID == p.ClientID {
			p.ClientSecret = old.ClientSecret
		}
		if len(p.ClientSecret) == 0 {
			p.CLIClientID = cmp.Or(p.CLIClientID, p.ClientID)
		} else if p.CLISecret != "" && (cmp.Or(p.CLIClientID, p.ClientID) == p.ClientID || p.CLISecret == in.ClientSecret) {
			return errors.New("the CLI's secret is public, so the CLI needs a client of its own: specify --cli-client-id")
		}
		fsm.SSOProviders.Save(d, fsm.Singleton, p)
		return nil
	})
}

// DisableSSO removes the provider and its mappings.
func (o *Operator) DisableSSO(ctx context.Context) (admin.SSO, error) {
	return o.changeSSO(ctx, "DisableSSO", nil, func(d *fsm.Draft) error {
		removeSingleton(d, fsm.SSOProviders)
		return nil
	})
}

// MapGroup lets a group's members assume a role. With a policy, it creates the role first.
func (o *Operator) MapGroup(ctx context.Context, in admin.SSOMapping) (none admin.SSO, err error) {
	if in.Group == "" || len(in.Group) > maxSSOGroup {
		return none, fmt.Errorf("a group name of 1 to %d bytes is required", maxSSOGroup)
	}
	account, err := o.mappedAccount(ctx, in)
	if err != nil {
		return none, err
	}
	parameters := map[string]any{"group": in.Group, "account": account, "role": in.Role}
	if in.Policy != "" {
		if err := o.createSSORole(ctx, account, in); err != nil {
			return none, err
		}
	}
	return o.changeSSO(ctx, "MapSSOGroup", parameters, func(d *fsm.Draft) error {
		p, err := readForMapping(d)
		if err != nil {
			return err
		}
		role, ok := fsm.RoleByName(d.View(), account, in.Role)
		if !ok {
			return fmt.Errorf("role %s not found in account %s: use --policy to create it", in.Role, account)
		}
		if !strings.Contains(role.Trust, fsm.SSOPrincipal(account).URL) { // only a hint: STS evaluates the policy
			return fmt.Errorf("role %s does not trust single sign-on: add this statement to its trust policy: %s",
				role.Name, iam.SSOTrustStatement(account))
		}
		if m := (fsm.SSOMapping{Group: in.Group, Account: account, Role: role.ID}); !slices.Contains(p.Mappings, m) {
			p.Mappings = append(p.Mappings, m)
			fsm.SSOProviders.Save(d, fsm.Singleton, p)
		}
		return nil
	})
}

// createSSORole creates a role only if it can be mapped.
func (o *Operator) createSSORole(ctx context.Context, account fsm.AccountID, in admin.SSOMapping) error {
	_, err := o.decide(ctx, func(d *fsm.Draft) error {
		if _, exists := fsm.RoleByName(d.View(), account, in.Role); exists {
			return fmt.Errorf("role %s already exists: omit --policy", in.Role)
		}
		_, err := readForMapping(d)
		return err
	})
	if err != nil {
		return err
	}
	return o.operate(ctx, account, "CreateSSORole", map[string]any{"role": in.Role, "policy": in.Policy},
		func(ctx context.Context) error {
			return o.cfg.Providers.CreateSSORole(ctx, account, in.Role, in.Policy)
		})
}

// readForMapping returns the provider, without the mappings of deleted roles, if it can take another mapping.
func readForMapping(d *fsm.Draft) (fsm.SSOProvider, error) {
	p, ok := fsm.SSOProviders.Read(d, fsm.Singleton)
	if !ok {
		return p, errors.New("single sign-on is not configured: see `hive sso configure --help`")
	}
	p.Mappings = slices.DeleteFunc(p.Mappings, func(m fsm.SSOMapping) bool {
		_, exists := fsm.RoleByID(d.View(), m.Account, m.Role)
		return !exists
	})
	if len(p.Mappings) >= maxSSOMappings {
		return p, fmt.Errorf("the limit of %d mappings is reached", maxSSOMappings)
	}
	return p, nil
}

// UnmapGroup removes a mapping. The role and its sessions remain.
func (o *Operator) UnmapGroup(ctx context.Context, in admin.SSOMapping) (admin.SSO, error) {
	account, err := o.mappedAccount(ctx, in)
	if err != nil {
		return admin.SSO{}, err
	}
	parameters := map[string]any{"group": in.Group, "account": account, "role": in.Role}
	return o.changeSSO(ctx, "UnmapSSOGroup", parameters, func(d *fsm.Draft) error {
		p, _ := fsm.SSOProviders.Read(d, fsm.Singleton)
		role, _ := fsm.RoleByName(d.View(), account, in.Role)
		i := slices.Index(p.Mappings, fsm.SSOMapping{Group: in.Group, Account: account, Role: role.ID})
		if i < 0 {
			return fmt.Errorf("group %q is not mapped to %s in account %s: see `hive sso show`", in.Group, in.Role, account)
		}
		p.Mappings = slices.Delete(p.Mappings, i, i+1)
		fsm.SSOProviders.Save(d, fsm.Singleton, p)
		return nil
	})
}

func (o *Operator) mappedAccount(ctx context.Context, in admin.SSOMapping) (fsm.AccountID, error) {
	if in.Account == "" {
		return o.FirstAccount()
	}
	account, err := o.account(ctx, in.Account)
	return account.ID, err
}

func (o *Operator) changeSSO(
	ctx context.Context, event string, parameters map[string]any, change func(*fsm.Draft) error,
) (admin.SSO, error) {
	if err := o.decided(ctx, event, parameters, change); err != nil {
		return admin.SSO{}, err
	}
	return o.SSO(ctx)
}
