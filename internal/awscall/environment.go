package awscall

import (
	"cmp"
	"errors"
	"fmt"

	"hive/internal/awsprofile"
)

// ErrNoKeys means that the environment has no AWS keys.
var ErrNoKeys = errors.New("no AWS credentials found in the environment")

// FromEnvironment reads the same settings as AWS's tools: AWS_ACCESS_KEY_ID and similar variables, or the profile
// AWS_PROFILE of the shared files, and AWS_ENDPOINT_URL, AWS_REGION, AWS_CA_BUNDLE. home is the home directory.
// Source: "Configuration and credential file settings", AWS CLI User Guide.
func FromEnvironment(getenv func(string) string, home string) (Config, error) {
	cfg := Config{
		Endpoint: getenv("AWS_ENDPOINT_URL"), Region: cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")),
		AccessKey: getenv("AWS_ACCESS_KEY_ID"), SecretKey: getenv("AWS_SECRET_ACCESS_KEY"), Token: getenv("AWS_SESSION_TOKEN"),
		CAFile: getenv("AWS_CA_BUNDLE"),
	}
	profile := getenv("AWS_PROFILE")
	own := cfg.AccessKey != "" && cfg.SecretKey != "" // keys in the environment take precedence over the profile's
	switch {
	case profile == "" && own:
		return cfg, nil
	case profile == "":
		return cfg, ErrNoKeys
	}
	shared := awsprofile.Locate(profile, getenv, home)
	settings, err := shared.Read()
	if err != nil {
		return cfg, err
	}
	if !own {
		cfg.AccessKey, cfg.SecretKey = settings["aws_access_key_id"], settings["aws_secret_access_key"]
		cfg.Token, cfg.Process = settings["aws_session_token"], settings["credential_process"]
	}
	cfg.Region, cfg.Endpoint = cmp.Or(cfg.Region, settings["region"]), cmp.Or(cfg.Endpoint, settings["endpoint_url"])
	cfg.CAFile = cmp.Or(cfg.CAFile, settings["ca_bundle"])
	if (cfg.AccessKey == "" || cfg.SecretKey == "") && cfg.Process == "" {
		return cfg, fmt.Errorf("the profile %q has no aws_access_key_id and aws_secret_access_key in %s",
			profile, shared.CredentialsFile)
	}
	return cfg, nil
}
