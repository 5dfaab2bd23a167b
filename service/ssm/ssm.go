// Package ssm answers the operations of Systems Manager's Parameter Store: parameters of accounts with their versions, and the public
// parameters that lead to images. It never keeps the value of a SecureString in the clear.
package ssm

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/api/ssmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/budget"
	"hive/service"
	"hive/service/ssm/ssmfsm"
)

// Config is what a Service needs.
type Config struct {
	service.Env
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
	cores budget.Pool
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, steps: operation.NewSteps(cfg.Control, ssmapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: ssmapi.API(), Handlers: ssmapi.Bind(s), State: ssmfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"ssm": s},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.KindQuota, bad("ParameterLimitExceeded",
		"You have exceeded the number of parameters for this account: LIMIT. Contact your operator to request a "+
			"quota increase.")),
	operation.On(fsm.ErrConflict, "", bad("TooManyUpdates",
		"There are concurrent updates for a resource that supports one update at a time.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("ValidationException", format, args...)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

func (s *Service) newID() (ssmfsm.ParameterID, error) {
	raw := make([]byte, 9)
	if _, err := io.ReadFull(s.cfg.Rand, raw); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	return ssmfsm.ParameterID("param-" + hex.EncodeToString(raw)[:17]), nil
}

// found is a parameter with one of its versions.
type found struct {
	ssmfsm.Parameter
	version  ssmfsm.ParameterVersion
	selector string // as the request had it: ":3"
}

func notFound(name string) error {
	if strings.HasPrefix(name, fsm.PublicPath) {
		return bad("ParameterNotFound", "Parameter %s not found. An operator can add it with: hive image alias set NAME IMAGE", name)
	}
	return bad("ParameterNotFound", "Parameter %s not found.", name)
}

// foreign reports whether text is an ARN of another account or region.
func (s *Service) foreign(c *principal.Caller, text string) bool {
	a, ok := principal.ParseARN(strings.TrimSpace(text))
	return ssmfsm.ForeignParameter(account(c), text) || ok && a.Region != s.cfg.Region
}

// wholeName returns the name in a request that is about a whole parameter. It refuses a selector: "/app/db:password"
// must not change /app/db.
func (s *Service) wholeName(c *principal.Caller, text string) (string, error) {
	name, selector := ssmfsm.SplitParameter(text)
	if selector != "" || strings.HasSuffix(strings.TrimSpace(text), ":") {
		return "", invalid("Parameter name: can't contain a colon. Use slashes to build a hierarchy. " +
			"Only GetParameter and GetParameters take a version or a label after the name.")
	}
	if s.foreign(c, text) {
		return "", notFound(text)
	}
	return name, nil
}

// own reads a parameter of the caller for a decision.
func (s *Service) own(d *fsm.Draft, c *principal.Caller, text string) (ssmfsm.Parameter, error) {
	name, err := s.wholeName(c, text)
	if err != nil {
		return ssmfsm.Parameter{}, err
	}
	x, ok := ssmfsm.Parameters.Read(d, ssmfsm.ParameterKey(account(c), name))
	if !ok {
		return x, notFound(name)
	}
	return x, nil
}

// find returns the parameter that a request names: a public one, or one of the account.
func (s *Service) find(v *fsm.View, c *principal.Caller, text string) (out found, err error) {
	if s.foreign(c, text) {
		return out, notFound(text)
	}
	name, selector := ssmfsm.SplitParameter(text)
	var selected bool
	if x, ok := fsm.ImageAliases.Get(v, name); ok { // which keeps only its newest version
		out, selected = public(x), selector == "" || selector == strconv.FormatInt(x.Version, 10)
	} else if out.Parameter, ok = ssmfsm.Parameters.Get(v, ssmfsm.ParameterKey(account(c), name)); ok {
		out.version, selected = ssmfsm.SelectVersion(v, out.Parameter, selector)
	} else {
		return out, notFound(name)
	}
	if !selected {
		return out, bad("ParameterVersionNotFound",
			"Systems Manager could not find version %s of %s. Verify the version and try again.", selector, name)
	}
	if selector != "" {
		out.selector = ":" + selector
	}
	return out, nil
}

// public returns a public parameter in the form of an account's. It has no owner.
func public(x fsm.ImageAlias) found {
	return found{Parameter: ssmfsm.Parameter{Name: x.Name, Version: x.Version}, version: ssmfsm.ParameterVersion{
		Number: x.Version, Type: string(types.ParameterTypeString), Value: cmp.Or(x.Value, string(x.Image)),
		Tier: string(types.ParameterTierStandard), DataType: dataTypeText, Modified: x.Modified,
	}}
}

func (s *Service) arn(x ssmfsm.Parameter) *string {
	return aws.String("arn:aws:ssm:" + s.cfg.Region + ":" + string(x.Account) + ":parameter" + ssmfsm.ARNName(x.Name))
}

// value returns the value of a version. A SecureString that is not to be decrypted is answered as it is sealed.
func (s *Service) value(ctx context.Context, c *principal.Caller, of found, decrypt *bool) (*string, error) {
	x := of.version
	if x.Type != string(types.ParameterTypeSecureString) {
		return &x.Value, nil
	}
	if !aws.ToBool(decrypt) {
		return aws.String(base64.StdEncoding.EncodeToString(x.Sealed)), nil
	}
	plain, err := s.open(ctx, c, of)
	return aws.String(string(plain)), err
}

// out returns a parameter as the operations that read values answer it.
func (s *Service) out(ctx context.Context, c *principal.Caller, x found, decrypt *bool) (types.Parameter, error) {
	value, err := s.value(ctx, c, x, decrypt)
	out := types.Parameter{
		ARN: s.arn(x.Parameter), DataType: &x.version.DataType, LastModifiedDate: operation.Time(x.version.Modified), Name: &x.Name,
		Type: types.ParameterType(x.version.Type), Value: value, Version: x.version.Number,
	}
	if x.selector != "" {
		out.Selector = &x.selector
	}
	return out, err
}
