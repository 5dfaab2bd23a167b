package login

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"hive/internal/awsprofile"
)

func (c Cluster) sts(keys aws.CredentialsProvider) *sts.Client {
	return sts.New(sts.Options{
		BaseEndpoint: &c.Endpoint, Region: c.Region, Credentials: keys, HTTPClient: httpClient(trusting(c.Bundle)),
	})
}

// Identify returns the ARN of the keys' owner.
func (c Cluster) Identify(ctx context.Context, keys aws.Credentials) (string, error) {
	out, err := c.sts(credentials.StaticCredentialsProvider{Value: keys}).GetCallerIdentity(ctx, nil)
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && refusal.ErrorCode() == "SignatureDoesNotMatch" {
		// The server's message may quote the request with its session token.
		return "", errors.New("the cluster rejected the signature (SignatureDoesNotMatch): " +
			"check the secret access key and this computer's clock")
	}
	if err != nil {
		return "", fmt.Errorf("cannot verify the access key: %w", shorten(err))
	}
	return aws.ToString(out.Arn), nil
}

// shorten removes the SDK's wrappers from an API error.
func shorten(err error) error {
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		return fmt.Errorf("%s (%s)", refusal.ErrorMessage(), refusal.ErrorCode())
	}
	return err
}

// SaveKeys writes a profile with an access key.
func (c Cluster) SaveKeys(p awsprofile.Profile, keys aws.Credentials) error {
	err := c.save(p, awsprofile.Settings{
		"aws_access_key_id": keys.AccessKeyID, "aws_secret_access_key": keys.SecretAccessKey,
		"aws_session_token": keys.SessionToken,
	})
	if err != nil {
		return err
	}
	return RemoveSession(p)
}

// save writes the CA bundle, further files, and a profile that has no source of credentials but the given one.
func (c Cluster) save(p awsprofile.Profile, source awsprofile.Settings, files ...awsprofile.File) error {
	bundle, err := fileOf(p, ".pem")
	if err != nil {
		return err
	}
	settings := awsprofile.Settings{"endpoint_url": c.Endpoint, "region": c.Region, "ca_bundle": bundle}
	for _, key := range []string{
		"aws_access_key_id", "aws_secret_access_key", "aws_session_token", "aws_security_token", "credential_process",
		"role_arn", "source_profile", "credential_source", "web_identity_token_file", "login_session",
		"sso_session", "sso_start_url", "sso_region", "sso_account_id", "sso_role_name",
	} {
		settings[key] = ""
	}
	maps.Copy(settings, source)
	shared, err := p.Edit(settings)
	if err != nil {
		return err
	}
	files = append(files, awsprofile.File{Path: bundle, Content: []byte(c.Bundle)})
	return awsprofile.Write(append(files, shared...)...)
}

// fileOf returns the absolute path of one of Hive's own files for a profile.
func fileOf(p awsprofile.Profile, extension string) (string, error) {
	return filepath.Abs(filepath.Join(filepath.Dir(p.ConfigFile), "hive", p.Name+extension))
}
