package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
)

// Issuers lists the allowed issuers.
func (o *Operator) Issuers() ([]admin.Issuer, error) {
	out := []admin.Issuer{}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for url := range fsm.AllowedIssuers.Scan(v, "") {
			out = append(out, admin.Issuer{URL: url})
		}
		return nil
	})
	return out, err
}

// AllowIssuer lets nodes fetch an issuer's keys, after checking that this one can.
func (o *Operator) AllowIssuer(ctx context.Context, in admin.Issuer) ([]admin.Issuer, error) {
	if !strings.HasPrefix(in.URL, "https://") || len(in.URL) > 255 {
		return nil, errors.New("invalid issuer: expected the https URL in its tokens' iss claim, of up to 255 characters")
	}
	ca, err := pki.CleanCAs(in.CA)
	if err != nil {
		return nil, err
	}
	if err := o.cfg.ProbeIssuer(ctx, in.URL, ca); err != nil {
		return nil, err
	}
	return o.changeIssuer(ctx, "AllowIssuer", in.URL, func(d *fsm.Draft) error {
		fsm.AllowedIssuers.Save(d, in.URL, fsm.AllowedIssuer{CA: ca})
		return nil
	})
}

// RemoveIssuer returns an issuer's providers to their uploaded keys.
func (o *Operator) RemoveIssuer(ctx context.Context, url string) ([]admin.Issuer, error) {
	return o.changeIssuer(ctx, "RemoveIssuer", url, func(d *fsm.Draft) error {
		if _, ok := fsm.AllowedIssuers.Read(d, url); !ok {
			return fmt.Errorf("issuer %q not found: see `hive issuer list`", url)
		}
		fsm.AllowedIssuers.Remove(d, url)
		return nil
	})
}

func (o *Operator) changeIssuer(ctx context.Context, name, url string, choose func(*fsm.Draft) error) ([]admin.Issuer, error) {
	if err := o.decided(ctx, name, map[string]any{"issuer": url}, choose); err != nil {
		return nil, err
	}
	return o.Issuers()
}
