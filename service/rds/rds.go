// Package rds implements Amazon RDS for PostgreSQL. Operations only change records. A controller runs each DB instance
// as a guest of rdsfsm.Account, and directs the agent inside it.
package rds

import (
	"context"
	"crypto"
	"encoding/base32"
	"fmt"
	"io"
	"net/http"

	"hive/awsd/api/rdsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/blockdevice"
	"hive/fsm"
	"hive/service"
	"hive/service/cloudwatch/points"
	"hive/service/managed"
	"hive/service/rds/rdsfsm"
)

// EC2 has what a decision needs of EC2.
type EC2 interface {
	ManagedInterface(d *fsm.Draft, c *principal.Caller, asked fsm.Interface) (fsm.Interface, error)
	PutManaged(d *fsm.Draft, c *principal.Caller, nics []fsm.Interface, allocations []string) error
	CheckHosts(v *fsm.View, instanceType, zone string) error
	CheckVolume(blockdevice.Shape) error
}

// Secrets rotates the secrets that have master passwords.
type Secrets interface {
	// Credential returns the version to apply. It calls generate if that is a new one.
	Credential(ctx context.Context, account fsm.AccountID, name string, generate func() (string, error)) (version, value string, err error)
	// Confirm makes a version the current one.
	Confirm(ctx context.Context, account fsm.AccountID, name, version string) error
}

// Certificates is an account's certificate authority.
type Certificates interface {
	CreateAuthority(ctx context.Context, account fsm.AccountID) error
	Certify(ctx context.Context, account fsm.AccountID, name string, key crypto.PublicKey) (chain string, err error)
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	managed.Host
	EC2          EC2
	Secrets      Secrets
	Certificates Certificates

	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey  func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	WriteLogs  func(ctx context.Context, c *principal.Caller, group, stream string, at int64, messages []string) error
	PutMetrics func(context.Context, []points.Point) error
}

// Service answers the operations of RDS.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, rdsapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: rdsapi.API(), Handlers: rdsapi.Bind(s), State: rdsfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"rds": s}, Controllers: s.Controllers(),
		Pages: s, Secrets: []string{"MasterUserPassword", "TdeCredentialPassword"},
		Growth: service.NoGrowth("StartDBInstance"),
	}
}

func overQuota(name, code string) operation.Refusal {
	return operation.On(fsm.ErrLimit, name, bad(code,
		"The account has reached its quota NAME of LIMIT. Delete resources, or ask your operator for an increase."))
}

var refusals = operation.Refusals{
	overQuota(fsm.QuotaVolumeGiB, "StorageQuotaExceeded"),
	overQuota(rdsfsm.DBSnapshots.Is.Quota, "SnapshotQuotaExceeded"),
	overQuota(rdsfsm.DBBackups.Is.Quota, "DBInstanceAutomatedBackupQuotaExceeded"),
	overQuota(rdsfsm.DBSubnetGroups.Is.Quota, "DBSubnetGroupQuotaExceeded"),
	overQuota(rdsfsm.DBParameterGroups.Is.Quota, "DBParameterGroupQuotaExceeded"),
	overQuota("", "InstanceQuotaExceeded"),
	operation.On(fsm.ErrConflict, "", bad("Throttling", "Rate exceeded")), // clients retry this code
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) error { return bad("InvalidParameterValue", format, args...) }

func invalidCombination(format string, args ...any) error {
	return bad("InvalidParameterCombination", format, args...)
}

func (s *Service) account() managed.Account {
	return managed.Account{Host: s.cfg.Host, ID: rdsfsm.Account, Region: s.cfg.Region}
}

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Service) scope(c *principal.Caller) rdsfsm.DBScope {
	return s.scopeOf(fsm.AccountID(c.Account))
}

func (s *Service) scopeOf(account fsm.AccountID) rdsfsm.DBScope {
	return rdsfsm.DBScope{Region: s.cfg.Region, Account: account}
}

// random returns 26 random capital letters and digits.
func (s *Service) random() (string, error) {
	raw := make([]byte, 17)
	if _, err := io.ReadFull(s.cfg.Rand, raw); err != nil {
		return "", fmt.Errorf("generate a random text: %w", err)
	}
	return base32.StdEncoding.EncodeToString(raw)[:26], nil
}

// set copies an optional member of a request.
func set[T any](to, given *T) {
	if given != nil {
		*to = *given
	}
}

// nonZero returns nil for the zero value, so that a response omits the member.
func nonZero[T comparable](x T) *T {
	if x == *new(T) {
		return nil
	}
	return &x
}
