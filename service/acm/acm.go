// Package acm implements AWS Certificate Manager. It stores imported certificates, and issues requested ones from a CA
// per account or through ACME. It never uses the cluster's CA, and validates domains without any network request.
package acm

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"

	"github.com/google/uuid"
	"golang.org/x/time/rate"

	"hive/awsd/api/acmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/pki"
	"hive/service"
)

// Policy is the operator's policy for domains. Names are in lower case, have no trailing dot, and may be wildcards.
type Policy interface {
	// Reserves reports whether a certificate for the name would cover the cluster or another account's domain.
	Reserves(account fsm.AccountID, name string) bool
	// UsesACME reports whether the ACME CA issues the account's certificates for the name.
	UsesACME(account fsm.AccountID, name string) bool
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Policy func(*fsm.View) Policy
	// Order returns a certificate of the ACME CA with its chain, in PEM.
	Order func(ctx context.Context, x *fsm.Certificate, names []string, key crypto.Signer) (string, error)
	// RenewalAdvised reports whether that CA wants a certificate renewed now. It may be nil.
	RenewalAdvised func(context.Context, *x509.Certificate) bool
}

// Service answers the operations of ACM.
type Service struct {
	cfg    Config
	steps  *operation.Steps
	orders map[fsm.AccountID]*rate.Limiter // used only by the ACME controller
}

// New returns a Service.
func New(cfg Config) *Service {
	steps := operation.NewSteps(cfg.Control, acmapi.API().Service, refusals)
	return &Service{cfg: cfg, steps: steps, orders: map[fsm.AccountID]*rate.Limiter{}}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: acmapi.API(), Handlers: acmapi.Bind(s), Permissions: permissions,
		Tags: service.TagSources{"acm": s}, Controllers: s.Controllers(),
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, "", bad("LimitExceededException",
		"The account has reached its quota of LIMIT certificates. Delete some, or ask your operator for an increase.")),
	operation.On(fsm.ErrConflict, "", bad("ThrottlingException", "Rate exceeded")), // clients retry this code
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) error { return bad("ValidationException", format, args...) }

func find(v *fsm.View, c *principal.Caller, arn string) (fsm.Certificate, error) {
	x, ok := fsm.CertificateByARN(v, fsm.AccountID(c.Account), arn)
	if !ok {
		return x, bad("ResourceNotFoundException", "Could not find certificate %s.", arn)
	}
	return x, nil
}

func (s *Service) read(ctx context.Context, c *principal.Caller, arn string) (x fsm.Certificate, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		x, err = find(v, c, arn)
		return err
	})
	return x, err
}

func (s *Service) update(
	ctx context.Context, c *principal.Caller, arn string, change func(*fsm.Certificate) error,
) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := find(d.View(), c, arn)
		if err != nil {
			return err
		}
		if err := change(&x); err != nil {
			return err
		}
		fsm.Certificates.Save(d, x.ID, x)
		return nil
	})
}

func (s *Service) newCertificate(c *principal.Caller, tags operation.TagChange) (x fsm.Certificate, err error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	if err != nil {
		return x, fmt.Errorf("generate an ID: %w", err)
	}
	x.ARN = fmt.Sprintf("arn:aws:acm:%s:%s:certificate/%s", s.cfg.Region, c.Account, id)
	x.ID, x.Account, x.Created = fsm.CertificateIDOf(x.ARN), fsm.AccountID(c.Account), s.cfg.Clock().Unix()
	x.Tags, err = s.steps.Retag(nil, tags)
	return x, err
}

// install makes a pair the current version of a certificate.
func (s *Service) install(x *fsm.Certificate, p pki.Pair) (err error) {
	x.Status, x.Issued = fsm.CertificateIssued, s.cfg.Clock().Unix()
	x.Body, x.Chain = pki.Encode(p.Leaf.Raw), p.Chain
	x.NotBefore, x.NotAfter = p.Leaf.NotBefore.Unix(), p.Leaf.NotAfter.Unix()
	x.Key, err = s.cfg.Sealer.Seal([]byte(p.Key), x.SealContext())
	return err
}

func (s *Service) openKey(sealed []byte, sealContext string) (crypto.PrivateKey, error) {
	text, err := s.cfg.Sealer.Open(sealed, sealContext)
	if err != nil {
		return nil, fmt.Errorf("open the key of %s: %w", sealContext, err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the stored key is not in PEM")
	}
	return x509.ParsePKCS8PrivateKey(block.Bytes)
}
