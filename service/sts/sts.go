// Package sts answers the operations of STS. It issues temporary credentials to users, assumed roles and instances, and signs
// identity tokens.
//
// It stores no sessions: the session token contains all attributes of its session.
package sts

import (
	"github.com/go-jose/go-jose/v4"

	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/auth/session"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Config holds the dependencies of a Service.
type Config struct {
	Region     string
	Group      access.Group
	Sealer     access.Sealer
	Authorizer *access.Authorizer
	// SSO verifies a token of the cluster's single sign-on provider, and returns nil for any other. It is optional.
	SSO func(ctx context.Context, token, roleARN string) (*SSOUser, error)
	// MFA verifies and uses up a code of a user's device. The user is "" for the root user. Errors: access.ErrMFA.
	MFA   func(ctx context.Context, account fsm.AccountID, user fsm.EntityID, serial, code string) error
	Clock func() time.Time
	Rand  io.Reader
	Log   *slog.Logger
	// IssuerKeys returns the keys that an issuer publishes, or nil if the uploaded ones apply. It may be nil.
	IssuerKeys func(ctx context.Context, issuer, keyID string) ([]jose.JSONWebKey, error)
}

// Service answers the operations of STS. Its only state is a cache of the credentials of this node's instances.
type Service struct {
	cfg       Config
	codec     *session.Codec
	instances instanceSessions

	mu sync.Mutex // guards cfg.Rand, which need not be safe for concurrent use
}

// New returns a Service.
func New(cfg Config) *Service {
	cfg.Group = operation.InTime(cfg.Group, protocol.InDoubt())
	return &Service{cfg: cfg, codec: session.New(cfg.Sealer)}
}

// GetCallerIdentity returns the caller's account, ARN and id. It needs no permission.
func (s *Service) GetCallerIdentity(_ context.Context, c *principal.Caller, _ *awssts.GetCallerIdentityInput) (*awssts.GetCallerIdentityOutput, error) {
	return &awssts.GetCallerIdentityOutput{
		Account: aws.String(c.Account), Arn: aws.String(c.ARN), UserId: aws.String(c.UserID),
	}, nil
}

// GetAccessKeyInfo returns the account of an access key. The id of a temporary key contains the account; other keys are looked up.
func (s *Service) GetAccessKeyInfo(ctx context.Context, c *principal.Caller, in *awssts.GetAccessKeyInfoInput) (*awssts.GetAccessKeyInfoOutput, error) {
	if err := usersSessionMayNot(c, "GetAccessKeyInfo"); err != nil {
		return nil, err
	}
	id, err := param.KeyID(in.AccessKeyId)
	if err != nil {
		return nil, err
	}
	if account, ok := session.AccountOf(string(id)); ok {
		return &awssts.GetAccessKeyInfoOutput{Account: &account}, nil
	}
	var key fsm.AccessKey
	var ok bool
	err = s.read(ctx, func(v *fsm.View) error {
		key, ok = fsm.AccessKeyByID(v, id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, param.Invalid("Invalid AccessKeyId: %s", id)
	}
	return &awssts.GetAccessKeyInfoOutput{Account: aws.String(string(key.Account))}, nil
}

// DecodeAuthorizationMessage decodes the message of a denial for the account that received it. Errors:
// InvalidAuthorizationMessageException.
func (s *Service) DecodeAuthorizationMessage(_ context.Context, c *principal.Caller, in *awssts.DecodeAuthorizationMessageInput) (*awssts.DecodeAuthorizationMessageOutput, error) {
	if err := usersSessionMayNot(c, "DecodeAuthorizationMessage"); err != nil {
		return nil, err
	}
	encoded, err := param.Required(in.EncodedMessage, "encodedMessage", access.MaxEncoded)
	if err != nil {
		return nil, err
	}
	text, err := s.cfg.Authorizer.DecodeMessage(encoded, c.Account)
	if errors.Is(err, access.ErrMessage) {
		return nil, protocol.Errorf(http.StatusBadRequest, "InvalidAuthorizationMessageException", "Message is not valid")
	}
	if err != nil {
		return nil, err
	}
	return &awssts.DecodeAuthorizationMessageOutput{DecodedMessage: &text}, nil
}

// read runs fn on a View that contains every write that was acknowledged on any node.
func (s *Service) read(ctx context.Context, fn func(*fsm.View) error) error {
	if err := s.cfg.Group.ReadIndex(ctx); err != nil {
		return fmt.Errorf("read IAM: %w", err)
	}
	return s.cfg.Group.View(fn)
}

func accessDenied(format string, args ...any) error {
	return protocol.Errorf(http.StatusForbidden, access.CodeDenied, format, args...)
}

// unauthorized returns STS's denial. It gives no reason, so that it does not reveal whether a role exists.
func unauthorized(c *principal.Caller, action, resource string) error {
	return accessDenied("User: %s is not authorized to perform: %s on resource: %s", c.ARN, action, resource)
}

// usersSessionMayNot refuses an operation to sessions of users, which can call only AssumeRole and GetCallerIdentity.
func usersSessionMayNot(c *principal.Caller, op string) error {
	if c.Session != nil && c.Session.Kind != principal.RoleSession {
		return accessDenied("Cannot call %s with session credentials", op)
	}
	return nil
}

// sessionsMayNot refuses an operation to all temporary credentials.
func sessionsMayNot(c *principal.Caller, op string) error {
	if c.Session != nil {
		return accessDenied("Cannot call %s with session credentials", op)
	}
	return nil
}

// Durations of sessions in seconds. Source: the reference of each operation.
const (
	minLife          = 900
	maxLife          = 129_600 // for GetSessionToken and GetFederationToken
	maxRoleLife      = 43_200
	defaultUserLife  = 43_200
	defaultRoleLife  = 3_600
	maxRootLife      = 3_600 // longer requests are shortened
	maxChainLife     = 3_600
	instanceLife     = 6 * time.Hour
	maxTokenCode     = 6
	maxSerial        = 256
	maxSessionName   = 64
	maxSessionPolicy = 2048
	maxPolicyARNs    = 10
)

// life returns the requested duration of a session in seconds.
func life(value *int32, fallback, longest int32) (int32, error) {
	if value == nil {
		return fallback, nil
	}
	if *value < minLife {
		return 0, param.Constraint(fmt.Sprintf("'%d'", *value), "durationSeconds", fmt.Sprintf("Member must have value greater than or equal to %d", minLife))
	}
	if *value > longest {
		return 0, param.Constraint(fmt.Sprintf("'%d'", *value), "durationSeconds", fmt.Sprintf("Member must have value less than or equal to %d", longest))
	}
	return *value, nil
}

// userLife returns the duration of a session of the caller itself. The root user gets one hour at most.
func userLife(c *principal.Caller, value *int32) (int32, error) {
	seconds, err := life(value, defaultUserLife, maxLife)
	if c.Root {
		seconds = min(seconds, maxRootLife)
	}
	return seconds, err
}

// issued holds new credentials and what answers report about them.
type issued struct {
	credentials *types.Credentials
	packed      *int32 // percent; nil if the session has neither policies nor tags
	size        *int32 // length of the token
	utilization *int32 // percent
}

// issue creates the credentials of a session that begins now. least is the minimum length of the token. Errors:
// PackedPolicyTooLarge.
func (s *Service) issue(account string, sess *principal.Session, seconds int32, least *int32) (*issued, error) {
	percent, err := s.codec.Percent(sess)
	if err == nil && percent > 100 {
		return nil, protocol.Errorf(http.StatusBadRequest, codeTooLarge, "%s", packedTooLarge(sess, percent))
	}
	if err != nil {
		return nil, tooLarge(err)
	}
	out := &issued{}
	if percent > 0 {
		out.packed = aws.Int32(int32(percent))
	}
	s.mu.Lock()
	id, secret, err := session.Draw(account, s.cfg.Rand)
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	sess.Issued = s.cfg.Clock().UTC().Truncate(time.Second)
	sess.Expires = sess.Issued.Add(time.Duration(seconds) * time.Second)
	token, err := s.codec.Seal(session.Credentials{Account: account, AccessKey: id, Secret: secret, Session: *sess}, int(aws.ToInt32(least)))
	if err != nil {
		return nil, tooLarge(err)
	}
	out.credentials = &types.Credentials{AccessKeyId: &id, SecretAccessKey: &secret, SessionToken: &token, Expiration: aws.Time(sess.Expires)}
	if least != nil {
		out.size, out.utilization = aws.Int32(int32(len(token))), aws.Int32(int32((len(token)*100+session.MaxToken-1)/session.MaxToken))
	}
	return out, nil
}

const codeTooLarge = "PackedPolicyTooLarge"

// packedTooLarge returns the message that says which part of a session is too large.
func packedTooLarge(sess *principal.Session, percent int) string {
	switch {
	case len(sess.Tags) == 0:
		return fmt.Sprintf("Packed policy consumes %d%% of allotted space, please use smaller policy.", percent)
	case len(sess.Policies)+len(sess.PolicyARNs) == 0:
		return fmt.Sprintf("Packed size of session tags consumes %d%% of allotted space.", percent)
	}
	return fmt.Sprintf("Packed size of session policies and session tags consumes %d%% of allotted space.", percent)
}

func tooLarge(err error) error {
	if errors.Is(err, session.ErrTooLarge) {
		return protocol.Errorf(http.StatusBadRequest, codeTooLarge, "Serialized token too large for session")
	}
	return err
}

// checkLeast checks the parameter MinimumSessionTokenSize.
func checkLeast(least *int32) error {
	if least != nil && *least < 0 {
		return param.Constraint(fmt.Sprintf("'%d'", *least), "minimumSessionTokenSize", "Member must have value greater than or equal to 0")
	}
	if least != nil && *least > session.MaxToken {
		return param.Constraint(fmt.Sprintf("'%d'", *least), "minimumSessionTokenSize", fmt.Sprintf("Member must have value less than or equal to %d", session.MaxToken))
	}
	return nil
}
