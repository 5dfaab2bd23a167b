package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"golang.org/x/oauth2"

	"hive/internal/awsprofile"
)

// refreshBefore exceeds the 15 minutes before expiration in which botocore runs the process for every request.
const refreshBefore = 16 * time.Minute

// Credentials is the output of a credential_process.
type Credentials struct {
	Version         int
	AccessKeyID     string `json:"AccessKeyId"`
	SecretAccessKey string
	SessionToken    string
	Expiration      time.Time
}

// Session is a profile's single sign-on session. It is kept in a file that only the user can read.
type Session struct {
	Profile     string      `json:"profile"`
	Endpoint    string      `json:"endpoint"`
	Region      string      `json:"region"`
	BundleFile  string      `json:"ca_bundle"`
	Provider    Provider    `json:"provider"`
	Role        string      `json:"role"`
	ARN         string      `json:"arn"`
	Tokens      Tokens      `json:"tokens"`
	Credentials Credentials `json:"credentials"`
}

// SessionFile returns the path of a profile's session.
func SessionFile(p awsprofile.Profile) (string, error) { return fileOf(p, ".json") }

// Assume starts a session of a role.
func (c Cluster) Assume(ctx context.Context, tokens Tokens, role string) (*Session, error) {
	s := &Session{Endpoint: c.Endpoint, Region: c.Region, Provider: *c.SSO, Role: role, Tokens: tokens}
	return s, s.assume(ctx, c.Bundle)
}

func (s *Session) assume(ctx context.Context, bundle string) error {
	c := Cluster{Info: Info{Region: s.Region}, Endpoint: s.Endpoint, Bundle: bundle}
	out, err := c.sts(nil).AssumeRoleWithWebIdentity(ctx, &sts.AssumeRoleWithWebIdentityInput{
		RoleArn: &s.Role, WebIdentityToken: new(s.Tokens.Proof(s.Provider.GroupsClaim)),
		RoleSessionName: aws.String("hive-login"),
	})
	if err != nil {
		return fmt.Errorf("cannot assume %s: %w", s.Role, shorten(err))
	}
	keys := out.Credentials
	if keys == nil || out.AssumedRoleUser == nil {
		return errors.New("the cluster returned no credentials")
	}
	s.ARN = aws.ToString(out.AssumedRoleUser.Arn)
	s.Credentials = Credentials{
		Version: 1, AccessKeyID: aws.ToString(keys.AccessKeyId), SecretAccessKey: aws.ToString(keys.SecretAccessKey),
		SessionToken: aws.ToString(keys.SessionToken), Expiration: aws.ToTime(keys.Expiration),
	}
	return nil
}

// SaveSession writes a session and a profile whose credential_process is the given command line.
func (c Cluster) SaveSession(p awsprofile.Profile, s *Session, process string) error {
	path, err := SessionFile(p)
	if err != nil {
		return err
	}
	s.Profile = p.Name
	if s.BundleFile, err = fileOf(p, ".pem"); err != nil {
		return err
	}
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return locked(path, func() error {
		file := awsprofile.File{Path: path, Content: content, Secret: true}
		return c.save(p, awsprofile.Settings{"credential_process": process}, file)
	})
}

// ReadSession reads a session's file.
func ReadSession(path string) (*Session, error) {
	content, err := os.ReadFile(path)
	s := new(Session)
	if err == nil {
		err = json.Unmarshal(content, s)
	}
	if err != nil {
		return nil, fmt.Errorf("no single sign-on session, run `hive login --sso`: %w", err)
	}
	return s, nil
}

// RemoveSession deletes a profile's session, if it has one.
func RemoveSession(p awsprofile.Profile) error {
	path, err := SessionFile(p)
	if err != nil {
		return err
	}
	if err := locked(path, func() error { return os.Remove(path) }); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// CurrentCredentials returns the credentials of the session in a file, and refreshes them if they expire soon. While
// they are still valid, a failed refresh is only passed to warn.
func CurrentCredentials(ctx context.Context, path string, warn func(error)) (keys Credentials, err error) {
	err = locked(path, func() error {
		s, err := ReadSession(path)
		if err != nil {
			return err
		}
		if time.Until(s.Credentials.Expiration) < refreshBefore {
			if err := s.refresh(ctx, path); err != nil {
				err = fmt.Errorf("cannot refresh the session, run `hive login --profile %s`: %w", s.Profile, err)
				if time.Until(s.Credentials.Expiration) < time.Minute {
					return err
				}
				warn(err)
			}
		}
		keys = s.Credentials
		return nil
	})
	return keys, err
}

// refresh asks the provider even if the ID token is still valid, so that changes of the user's groups take effect.
func (s *Session) refresh(ctx context.Context, path string) error {
	if s.Tokens.Refresh != "" {
		ctx, c, err := s.Provider.discover(ctx)
		if err != nil {
			return err
		}
		if s.Tokens, err = tokensOf(c.TokenSource(ctx, &oauth2.Token{RefreshToken: s.Tokens.Refresh}).Token()); err != nil {
			return err
		}
		// The old refresh token is spent, so the new one must survive a failure of the next step.
		if err := s.write(path); err != nil {
			return err
		}
	}
	bundle, err := os.ReadFile(s.BundleFile)
	if err != nil {
		return err
	}
	if err := s.assume(ctx, string(bundle)); err != nil {
		return err
	}
	return s.write(path)
}

func (s *Session) write(path string) error {
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return awsprofile.Write(awsprofile.File{Path: path, Content: content, Secret: true})
}

// locked runs fn with the session's directory locked. Providers revoke a refresh token that two processes use.
func locked(path string, fn func() error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	lock, err := lockDirectory(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("cannot lock %s: %w", filepath.Dir(path), err)
	}
	defer lock.Close()
	return fn()
}
