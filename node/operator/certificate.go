package operator

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
	"hive/node/cluster"
)

var errNoClusterName = errors.New("the cluster has no name: set one with `hive cluster settings endpoint.name=NAME`")

// Certificates describes the cluster's CA and the endpoint certificate. It needs no leader.
func (o *Operator) Certificates(context.Context) (out admin.Certificates, err error) {
	err = o.cfg.Control.View(func(v *fsm.View) error {
		out, err = CertificatesIn(v)
		return err
	})
	return out, err
}

// CertificatesIn describes the certificates in a state.
func CertificatesIn(v *fsm.View) (out admin.Certificates, err error) {
	c, ok := fsm.TheCluster(v)
	if !ok {
		return out, nil
	}
	ca, err := cluster.ParseCert(c.CA)
	if err != nil {
		return out, err
	}
	bundle, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey)
	if err != nil {
		return out, err
	}
	out = admin.Certificates{CAFingerprint: pki.Fingerprint(ca.Raw), Name: bundle.Tuning.EndpointName}
	if a, ok := fsm.ACMEAccounts.Get(v, fsm.Singleton); ok {
		out.ACME = &admin.ACME{
			Directory: a.Directory, Account: a.URL, Challenge: "dns-01", Pending: a.Request != "",
			Failures: a.Failures, Error: a.Cause,
		}
		if a.HTTPPort != 0 {
			out.ACME.Challenge = "http-01"
		}
	}
	if record, ok := fsm.EndpointCertificates.Get(v, fsm.Singleton); ok {
		leaf, err := x509.ParseCertificate(record.Chain[0])
		if err != nil {
			return out, err
		}
		out.Endpoint = &admin.Certificate{
			Names: leaf.DNSNames, Issuer: leaf.Issuer.String(), Fingerprint: pki.Fingerprint(leaf.Raw),
			NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter, CoversName: leaf.VerifyHostname(out.Name) == nil,
		}
	}
	return out, nil
}

// ImportCertificate validates and installs an endpoint certificate, and disables ACME.
func (o *Operator) ImportCertificate(ctx context.Context, in admin.CertificateImport) (admin.Certificates, error) {
	parameters := map[string]any{}
	return o.changeCertificate(ctx, "ImportCertificate", parameters, func(d *fsm.Draft) error {
		name, err := nameToCertify(d.View())
		if err != nil {
			return err
		}
		cert, err := pki.Bundle(in).Verify(name, o.cfg.Clock())
		if err != nil {
			return err
		}
		record := fsm.EndpointCertificate{Chain: cert.Chain, Root: cert.Root}
		if record.Key, err = o.cfg.Sealer.Seal(cert.Key, fsm.SealedEndpointKey); err != nil {
			return err
		}
		parameters["names"], parameters["fingerprint"] = cert.Leaf.DNSNames, pki.Fingerprint(cert.Leaf.Raw)
		fsm.EndpointCertificates.Read(d, fsm.Singleton)
		fsm.EndpointCertificates.Save(d, fsm.Singleton, record)
		removeSingleton(d, fsm.ACMEAccounts)
		return nil
	})
}

// RemoveCertificate returns to certificates from the cluster's CA, and disables ACME.
func (o *Operator) RemoveCertificate(ctx context.Context) (admin.Certificates, error) {
	return o.changeCertificate(ctx, "RemoveCertificate", nil, func(d *fsm.Draft) error {
		removeSingleton(d, fsm.EndpointCertificates)
		removeSingleton(d, fsm.ACMEAccounts)
		return nil
	})
}

// EnableACME registers an account and requests a certificate. The current one is served until that is issued.
func (o *Operator) EnableACME(ctx context.Context, in admin.ACMERequest) (admin.Certificates, error) {
	if _, err := o.decide(ctx, mayOrder); err != nil {
		return admin.Certificates{}, err
	}
	account, err := o.cfg.RegisterACME(ctx, in)
	if err != nil {
		return admin.Certificates{}, err
	}
	account.Request = rand.Text()
	parameters := map[string]any{"directory": in.Directory, "account": account.URL}
	return o.changeCertificate(ctx, "EnableACME", parameters, func(d *fsm.Draft) error {
		fsm.ACMEAccounts.Read(d, fsm.Singleton)
		fsm.ACMEAccounts.Save(d, fsm.Singleton, account)
		return nil
	})
}

// DisableACME stops renewal and keeps the current certificate.
func (o *Operator) DisableACME(ctx context.Context) (admin.Certificates, error) {
	return o.changeCertificate(ctx, "DisableACME", nil, func(d *fsm.Draft) error {
		removeSingleton(d, fsm.ACMEAccounts)
		return nil
	})
}

// RenewCertificate requests a new certificate from the ACME CA at once.
func (o *Operator) RenewCertificate(ctx context.Context) (admin.Certificates, error) {
	return o.changeCertificate(ctx, "RenewCertificate", nil, func(d *fsm.Draft) error {
		a, ok := fsm.ACMEAccounts.Read(d, fsm.Singleton)
		if !ok {
			return errors.New("renewal requires ACME: see `hive certificate acme --help`, or import a new certificate")
		}
		a.Request, a.Failures, a.FailedAt, a.Cause = rand.Text(), 0, 0, ""
		fsm.ACMEAccounts.Save(d, fsm.Singleton, a)
		return mayOrder(d)
	})
}

func mayOrder(d *fsm.Draft) error {
	if fsm.InStandby(d.View()) {
		return errors.New("a cluster in standby orders no certificates: see `hive backup promote --help`")
	}
	_, err := nameToCertify(d.View())
	return err
}

func nameToCertify(v *fsm.View) (string, error) {
	current, err := CertificatesIn(v)
	if err == nil && current.Name == "" {
		err = errNoClusterName
	}
	return current.Name, err
}

func (o *Operator) changeCertificate(
	ctx context.Context, event string, parameters map[string]any, change func(*fsm.Draft) error,
) (admin.Certificates, error) {
	if err := o.decided(ctx, event, parameters, change); err != nil {
		return admin.Certificates{}, err
	}
	return o.Certificates(ctx)
}

func removeSingleton[V any](d *fsm.Draft, table *fsm.Table[string, V]) {
	if _, ok := table.Read(d, fsm.Singleton); ok {
		table.Remove(d, fsm.Singleton)
	}
}
