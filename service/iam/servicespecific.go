package iam

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

const (
	minCredentialID   = 20
	maxCredentialDays = 36_600
)

// bearerPrefix returns the prefix of a service's API keys, "" for a service that uses a name and a password. Hive stores these
// credentials for services that it does not have. For other services the error is NoSuchEntity. That is what IAM returns, although
// its reference says NotSupportedService.
func bearerPrefix(service string) (string, error) {
	switch service {
	case "cassandra.amazonaws.com", "codecommit.amazonaws.com":
		return "", nil
	case "bedrock.amazonaws.com":
		return "ABSK", nil
	case "logs.amazonaws.com":
		return "ACWL", nil
	}
	return "", protocol.Errorf(http.StatusNotFound, "NoSuchEntity", "No such service %s is supported for Service Specific Credentials", service)
}

// CreateServiceSpecificCredential creates a user's name and password or API key for a service. Only this answer contains the
// secret. Errors: NoSuchEntity, also for an unknown service, LimitExceeded.
func (s *Service) CreateServiceSpecificCredential(ctx context.Context, c *principal.Caller, in *awsiam.CreateServiceSpecificCredentialInput) (*awsiam.CreateServiceSpecificCredentialOutput, error) {
	if _, err := param.Name(in.UserName, "userName", maxNewUserName); err != nil {
		return nil, err
	}
	service, err := param.Required(in.ServiceName, "serviceName", 128)
	if err != nil {
		return nil, err
	}
	k := fsm.UserCredential{Type: fsm.ServiceSpecific, Body: service, Created: s.cfg.Clock().Unix()}
	if days := in.CredentialAgeDays; days != nil {
		if *days < 1 || *days > maxCredentialDays {
			return nil, param.Broken("credentialAgeDays", "Member must have value from 1 to 36600")
		}
		k.Expires = k.Created + int64(*days)*secondsPerDay
	}
	if k.ID, err = s.newID("ACCA", entityIDLength); err != nil {
		return nil, err
	}
	password, err := s.newSecret()
	if err != nil {
		return nil, err
	}
	if k.Secret, err = s.cfg.Sealer.Seal([]byte(password), k.SealContext()); err != nil {
		return nil, err
	}
	var user fsm.User
	err = s.decide(ctx, c, *in.UserName, func(v *fsm.View) (fsm.Command, error) {
		if user, err = loginOwner(v, c, in.UserName); err != nil {
			return nil, err
		}
		if _, err := bearerPrefix(service); err != nil {
			return nil, err
		}
		k.Account, k.User = user.Account, user.ID
		k.Name = serviceUserName(v, user, service)
		return &fsm.CreateCredential{Credential: k}, nil
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.CreateServiceSpecificCredentialOutput{ServiceSpecificCredential: s.secretOut(user.Name, k, password)}, nil
}

// serviceUserName returns NAME-at-ACCOUNT, with the suffix +1, +2, … if the user has that name at the service already.
func serviceUserName(v *fsm.View, user fsm.User, service string) string {
	have := fsm.CredentialsOf(v, user.Account, user.ID)
	for n := 0; ; n++ {
		suffix := ""
		if n > 0 {
			suffix = fmt.Sprintf("+%d", n)
		}
		name := user.Name + suffix + "-at-" + string(user.Account)
		taken := func(k fsm.UserCredential) bool {
			return k.Type == fsm.ServiceSpecific && k.Body == service && k.Name == name
		}
		if !slices.ContainsFunc(have, taken) {
			return name
		}
	}
}

// secretOut converts a credential with its secret.
func (s *Service) secretOut(user string, k fsm.UserCredential, password string) *types.ServiceSpecificCredential {
	m := s.secretListed(user, k)
	out := &types.ServiceSpecificCredential{
		UserName: m.UserName, ServiceName: m.ServiceName, ServiceSpecificCredentialId: m.ServiceSpecificCredentialId, Status: m.Status,
		ServiceUserName: m.ServiceUserName, ServiceCredentialAlias: m.ServiceCredentialAlias, CreateDate: m.CreateDate, ExpirationDate: m.ExpirationDate,
	}
	if prefix, err := bearerPrefix(k.Body); err == nil && prefix != "" {
		out.ServiceCredentialSecret = aws.String(prefix + base64.StdEncoding.EncodeToString([]byte(k.Name+":"+password)))
	} else {
		out.ServicePassword = aws.String(password)
	}
	return out
}

// secretListed converts a credential without its secret.
func (s *Service) secretListed(user string, k fsm.UserCredential) types.ServiceSpecificCredentialMetadata {
	out := types.ServiceSpecificCredentialMetadata{
		UserName: aws.String(user), ServiceName: aws.String(k.Body), ServiceSpecificCredentialId: aws.String(k.ID), Status: status(k.Inactive), CreateDate: date(k.Created),
	}
	if prefix, err := bearerPrefix(k.Body); err == nil && prefix != "" {
		out.ServiceCredentialAlias = aws.String(k.Name)
	} else {
		out.ServiceUserName = aws.String(k.Name)
	}
	if k.Expires != 0 {
		out.ExpirationDate = date(k.Expires)
		if s.cfg.Clock().Unix() >= k.Expires {
			out.Status = types.StatusTypeExpired
		}
	}
	return out
}

// ListServiceSpecificCredentials lists credentials without their secrets: those of a user, of the caller, or with AllUsers of the
// whole account. Errors: NoSuchEntity, also for an unknown service.
func (s *Service) ListServiceSpecificCredentials(ctx context.Context, c *principal.Caller, in *awsiam.ListServiceSpecificCredentialsInput) (*awsiam.ListServiceSpecificCredentialsOutput, error) {
	p, err := newPage(in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	found := []types.ServiceSpecificCredentialMetadata{}
	err = s.read(ctx, func(v *fsm.View) error {
		users, err := whose(v, c, in)
		if err == nil && in.ServiceName != nil {
			_, err = bearerPrefix(*in.ServiceName)
		}
		if err != nil {
			return err
		}
		for _, user := range users {
			for _, k := range fsm.CredentialsOf(v, user.Account, user.ID) {
				if k.Type == fsm.ServiceSpecific && (in.ServiceName == nil || *in.ServiceName == k.Body) {
					found = append(found, s.secretListed(user.Name, k))
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	key := func(m types.ServiceSpecificCredentialMetadata) string { return *m.ServiceSpecificCredentialId }
	slices.SortFunc(found, func(a, b types.ServiceSpecificCredentialMetadata) int { return strings.Compare(key(a), key(b)) })
	found, next := operation.Cut(p, found, key)
	return &awsiam.ListServiceSpecificCredentialsOutput{ServiceSpecificCredentials: found, IsTruncated: next != nil, Marker: next}, nil
}

// whose returns the users whose credentials a request lists.
func whose(v *fsm.View, c *principal.Caller, in *awsiam.ListServiceSpecificCredentialsInput) (users []fsm.User, err error) {
	if aws.ToBool(in.AllUsers) {
		if in.UserName != nil {
			return nil, param.InvalidInput("UserName and AllUsers cannot be specified together.")
		}
		fsm.UsersFrom(v, fsm.AccountID(c.Account), "", func(u fsm.User) bool {
			users = append(users, u)
			return true
		})
		return users, nil
	}
	user, err := loginOwner(v, c, in.UserName)
	return []fsm.User{user}, err
}

// ResetServiceSpecificCredential creates a new secret for a credential. Only this answer contains it. Errors: NoSuchEntity.
func (s *Service) ResetServiceSpecificCredential(ctx context.Context, c *principal.Caller, in *awsiam.ResetServiceSpecificCredentialInput) (*awsiam.ResetServiceSpecificCredentialOutput, error) {
	id, err := validID(in.ServiceSpecificCredentialId, "serviceSpecificCredentialId", minCredentialID)
	if err != nil {
		return nil, err
	}
	password, err := s.newSecret()
	if err != nil {
		return nil, err
	}
	var user fsm.User
	var k fsm.UserCredential
	err = s.decide(ctx, c, text(in.UserName), func(v *fsm.View) (fsm.Command, error) {
		if user, k, err = credentialOf(v, c, in.UserName, fsm.ServiceSpecific, id); err != nil {
			return nil, err
		}
		secret, err := s.cfg.Sealer.Seal([]byte(password), k.SealContext())
		return &fsm.UpdateCredential{Account: user.Account, User: user.ID, Type: fsm.ServiceSpecific, ID: id, Secret: secret}, err
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.ResetServiceSpecificCredentialOutput{ServiceSpecificCredential: s.secretOut(user.Name, k, password)}, nil
}

// UpdateServiceSpecificCredential activates or deactivates a credential. Errors: NoSuchEntity.
func (s *Service) UpdateServiceSpecificCredential(ctx context.Context, c *principal.Caller, in *awsiam.UpdateServiceSpecificCredentialInput) (*awsiam.UpdateServiceSpecificCredentialOutput, error) {
	id, err := validID(in.ServiceSpecificCredentialId, "serviceSpecificCredentialId", minCredentialID)
	if err != nil {
		return nil, err
	}
	return done[awsiam.UpdateServiceSpecificCredentialOutput](s.switchCredential(ctx, c, in.UserName, fsm.ServiceSpecific, id, in.Status))
}

// DeleteServiceSpecificCredential deletes a user's credential. Errors: NoSuchEntity.
func (s *Service) DeleteServiceSpecificCredential(ctx context.Context, c *principal.Caller, in *awsiam.DeleteServiceSpecificCredentialInput) (*awsiam.DeleteServiceSpecificCredentialOutput, error) {
	id, err := validID(in.ServiceSpecificCredentialId, "serviceSpecificCredentialId", minCredentialID)
	if err != nil {
		return nil, err
	}
	return done[awsiam.DeleteServiceSpecificCredentialOutput](s.dropCredential(ctx, c, in.UserName, fsm.ServiceSpecific, id))
}
