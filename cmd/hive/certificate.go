package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/pki"
	"hive/internal/textfile"
	"hive/node/admin"
)

// certificateOptions has the flags that the certificate commands share.
type certificateOptions struct {
	dir string
	yes bool
}

func certificateCommand() *cli.Command {
	o := new(certificateOptions)
	return &cli.Command{
		Name: "certificate", Category: categoryAccess, Usage: "manage the TLS certificate of the cluster's name",
		Subcommands: []*cli.Command{{
			Name: "show", Usage: "show the certificate and the fingerprint of the cluster's CA",
			Description: "Examples:\n  hive certificate show",
			Flags:       []cli.Flag{dirFlag(&o.dir)}, Before: exactArguments(0),
			Action: func(c *cli.Context) error { return o.call(c, "GET", "", nil) },
		}, o.importCommand(), o.acmeCommand(), {
			Name: "renew", Usage: "order a new certificate from the ACME CA now",
			Description: "Examples:\n  hive certificate renew",
			Flags:       []cli.Flag{dirFlag(&o.dir)}, Before: exactArguments(0),
			Action: func(c *cli.Context) error { return o.order(c, "POST", "/renew", nil) },
		}, {
			Name: "remove", Usage: "return to certificates from the cluster's CA",
			Description: "Examples:\n  hive certificate remove --yes",
			Flags:       []cli.Flag{yesFlag(&o.yes), dirFlag(&o.dir)}, Before: exactArguments(0),
			Action: func(c *cli.Context) error {
				outputOf(c).say("This deletes the certificate and disables ACME. Clients must then trust the cluster's CA.")
				if err := confirm(c, o.yes); err != nil {
					return err
				}
				return o.call(c, "DELETE", "", nil)
			},
		}},
	}
}

func (o *certificateOptions) importCommand() *cli.Command {
	return &cli.Command{
		Name: "import", Usage: "install your own certificate on all nodes",
		Description: `Checks the key, chain, names and dates, and replaces the current certificate without a restart.
The certificate must cover the setting endpoint.name. Files are in PEM. An import disables ACME.

Examples:
  hive certificate import --cert fullchain.pem --key privkey.pem
  hive certificate import --cert cloud.pem --key cloud.key --ca-file company-root.pem`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "cert", Usage: "`FILE` with the certificate and its intermediates"},
			&cli.StringFlag{Name: "key", Usage: "`FILE` with the private key (default: the certificate's file)"},
			&cli.StringFlag{Name: "ca-file", Usage: "`FILE` with the root of a private CA"},
			dirFlag(&o.dir),
		},
		Before: exactArguments(0),
		Action: func(c *cli.Context) error {
			if !c.IsSet("cert") {
				return usagef("--cert is required: see `hive certificate import --help`")
			}
			var in admin.CertificateImport
			if err := readFlagFiles(c, map[string]*string{"cert": &in.Chain, "key": &in.Key, "ca-file": &in.CA}); err != nil {
				return err
			}
			in.Key = cmp.Or(in.Key, in.Chain)
			return o.call(c, "PUT", "", in)
		},
	}
}

func (o *certificateOptions) acmeCommand() *cli.Command {
	return &cli.Command{
		Name: "acme", Usage: "obtain and renew the certificate automatically",
		Description: `With dns-01, the cluster's name must be delegated to Hive's name server, and the certificate also
covers bucket subdomains. With http-01, the CA must reach port 80, and it covers only the name.
While the directory stays the same, omitted flags keep their settings.

Examples:
  hive certificate acme --directory https://acme-v02.api.letsencrypt.org/directory --agree-tos
  hive certificate acme --directory https://ca.example.com/directory --ca-file root.pem --challenge http-01
  hive certificate acme --disable`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "directory", Usage: "directory `URL` of the CA"},
			&cli.BoolFlag{Name: "agree-tos", Usage: "agree to the CA's terms of service"},
			&cli.StringFlag{Name: "email", Usage: "contact `ADDRESS` of a new account"},
			&cli.StringFlag{Name: "challenge", Value: "dns-01", Usage: "challenge `TYPE`: dns-01 or http-01"},
			&cli.UintFlag{Name: "http-port", Value: 80, Usage: "`PORT` on which nodes answer http-01"},
			&cli.StringFlag{Name: "ca-file", Usage: "`FILE` with the roots of a private CA and of its directory"},
			&cli.StringFlag{Name: "eab-key-id", Usage: "key `ID` for external account binding"},
			&cli.StringFlag{Name: "eab-key-file", Usage: "`FILE` with the HMAC key for external account binding"},
			&cli.BoolFlag{Name: "disable", Usage: "stop renewal and keep the current certificate"},
			dirFlag(&o.dir),
		},
		Before: exactArguments(0), Action: o.configureACME,
	}
}

func (o *certificateOptions) configureACME(c *cli.Context) error {
	in := admin.ACMERequest{
		Directory: c.String("directory"), Email: c.String("email"), AgreeToTerms: c.Bool("agree-tos"),
		EABKeyID: c.String("eab-key-id"), KeepCA: !c.IsSet("ca-file"), KeepChallenge: !c.IsSet("challenge"),
		KeepPort: !c.IsSet("http-port"),
	}
	switch challenge, port := c.String("challenge"), c.Uint("http-port"); {
	case c.Bool("disable") == (in.Directory != ""):
		return usagef("specify either --directory or --disable: see `hive certificate acme --help`")
	case c.Bool("disable"):
		return o.call(c, "DELETE", "/acme", nil)
	case c.IsSet("eab-key-id") != c.IsSet("eab-key-file"):
		return usagef("--eab-key-id and --eab-key-file must be used together")
	case port == 0 || port > math.MaxUint16:
		return usagef("invalid --http-port %d: expected 1 to 65535", port)
	case challenge == "http-01":
		in.HTTPPort = uint16(port)
	case challenge != "dns-01":
		return usagef("invalid --challenge %q: expected dns-01 or http-01", challenge)
	case c.IsSet("http-port"):
		return usagef("--http-port requires --challenge http-01")
	}
	if err := readFlagFiles(c, map[string]*string{"ca-file": &in.CA, "eab-key-file": &in.EABKey}); err != nil {
		return err
	}
	return o.order(c, "PUT", "/acme", in)
}

// orderWait exceeds the time that the leader allows an order.
const orderWait = 6 * time.Minute

// order sends a request that starts an ACME order, and waits for the outcome.
func (o *certificateOptions) order(c *cli.Context, method, path string, in any) error {
	if err := ask(c, o.dir, method, "/v1/certificate"+path, in, new(admin.Certificates)); err != nil {
		return err
	}
	outputOf(c).say("Waiting for the CA to validate the names and issue the certificate...")
	for deadline := time.Now().Add(orderWait); time.Now().Before(deadline); time.Sleep(250 * time.Millisecond) {
		var s admin.Certificates
		switch err := ask(c, o.dir, "GET", "/v1/certificate", nil, &s); {
		case err != nil:
			return err
		case s.ACME == nil:
			return errors.New("another command disabled ACME")
		case s.ACME.Failures > 0:
			return fmt.Errorf("the order failed: %s\nThe current certificate stays in use, and Hive will retry. "+
				"To retry now, run `hive certificate renew`; to stop, run `hive certificate acme --disable`", s.ACME.Error)
		case !s.ACME.Pending:
			return showCertificates(c, s)
		}
	}
	return errors.New("the order is still pending: see `hive status`")
}

func (o *certificateOptions) call(c *cli.Context, method, path string, in any) error {
	var s admin.Certificates
	if err := ask(c, o.dir, method, "/v1/certificate"+path, in, &s); err != nil {
		return err
	}
	return showCertificates(c, s)
}

func showCertificates(c *cli.Context, s admin.Certificates) error {
	if c.IsSet("ca-file") {
		defer outputOf(c).say("Workstations that do not trust this CA must run `hive login` again.")
	}
	return outputOf(c).answer(s, func(w io.Writer) {
		row(w, "Cluster CA:", s.CAFingerprint)
		row(w, "Cluster name:", orDash(s.Name))
		row(w, "Certificate:", certificateSummary(s))
		if s.Endpoint != nil {
			row(w, "Names:", strings.Join(s.Endpoint.Names, ", "))
		}
		if a := s.ACME; a != nil {
			row(w, "ACME directory:", a.Directory+" ("+a.Challenge+")")
			row(w, "ACME account:", a.Account)
			row(w, "Last error:", orDash(a.Error))
		}
	})
}

func certificateSummary(s admin.Certificates) string {
	if s.Endpoint == nil {
		return "issued by the cluster's CA, renewed automatically"
	}
	renewal := "not renewed automatically"
	if s.ACME != nil {
		renewal = "renewed by ACME"
	}
	return fmt.Sprintf("issued by %s, expires %s, %s",
		s.Endpoint.Issuer, s.Endpoint.NotAfter.Format(time.RFC3339), renewal)
}

func exactArguments(n int) cli.BeforeFunc {
	return func(c *cli.Context) error { return arguments(c, n, n) }
}

// readFlagFiles reads the certificates and secrets in the files that flags name. It skips flags that are not set.
func readFlagFiles(c *cli.Context, into map[string]*string) (err error) {
	for flag, text := range into {
		if c.IsSet(flag) && c.String(flag) == "" {
			*text = ""
		} else if c.IsSet(flag) {
			if *text, err = readSmallText(c.String(flag)); err != nil {
				return fmt.Errorf("--%s: %w", flag, err)
			}
		}
	}
	return nil
}

func readSmallText(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, pki.MaxBundle+1))
	if err != nil {
		return "", err
	}
	if len(raw) > pki.MaxBundle {
		return "", fmt.Errorf("%s is larger than %d KiB", path, pki.MaxBundle>>10)
	}
	raw, err = textfile.Decode(raw)
	text := strings.TrimSpace(string(raw))
	if err == nil && text == "" {
		err = fmt.Errorf("%s is empty", path)
	}
	return text, err
}
