package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"hive/node/nodedir"
)

// awsEnv has the settings that an AWS client needs for a node.
type awsEnv struct {
	endpoint, accessKey, secretKey, region, ca string
}

// envNames lists the environment variables of an awsEnv in the order in which they are printed. Most SDKs read
// only AWS_REGION, and botocore only AWS_DEFAULT_REGION.
var envNames = [...]string{
	"AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_CA_BUNDLE",
}

func (e awsEnv) vars() map[string]string {
	m := map[string]string{}
	for i, v := range [...]string{e.endpoint, e.accessKey, e.secretKey, e.region, e.region, e.ca} {
		m[envNames[i]] = v
	}
	return m
}

// exports returns the variables as lines for a POSIX shell.
func (e awsEnv) exports(indent string) string {
	var b strings.Builder
	vars := e.vars()
	for _, n := range envNames {
		fmt.Fprintf(&b, "%sexport %s=%s\n", indent, n, shellQuote(vars[n]))
	}
	return b.String()
}

// holdsNode returns an error if the directory was not made by init or join.
func holdsNode(dir string) error {
	_, err := nodedir.Dir(dir).LoadConfig()
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s contains no node (no node.json): create one with `hive init` or `hive join`, "+
			"or specify another directory with --hive-dir", dir)
	}
	return err
}

// nodeEnv returns the environment for the node in dir. Only the node that ran init has a key.
func nodeEnv(dir string) (awsEnv, error) {
	e, err := nodeEndpoint(dir)
	if err != nil {
		return e, err
	}
	e.accessKey, e.secretKey, err = readCredentials(filepath.Join(dir, "credentials"))
	if errors.Is(err, os.ErrNotExist) {
		return e, fmt.Errorf("no credentials found in %s: only the node that ran `hive init` has the root access key; "+
			"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", dir)
	}
	return e, err
}

// nodeEndpoint is like nodeEnv without a key.
func nodeEndpoint(dir string) (awsEnv, error) {
	if err := holdsNode(dir); err != nil {
		return awsEnv{}, err
	}
	cfg, err := nodedir.Dir(dir).LoadConfig()
	return awsEnv{
		endpoint: nodedir.Dir(dir).Endpoint(cfg),
		region:   cfg.Region,
		ca:       filepath.Join(dir, "ca.pem"),
	}, err
}

// readCredentials reads the first profile of an AWS credentials file.
func readCredentials(path string) (accessKey, secretKey string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", "", err
	}
	defer f.Close()
	sc := bufio.NewScanner(f)
	for sc.Scan() {
		name, value, _ := strings.Cut(sc.Text(), "=")
		switch value = strings.TrimSpace(value); strings.TrimSpace(name) {
		case "aws_access_key_id":
			accessKey = value
		case "aws_secret_access_key":
			secretKey = value
		}
	}
	if err := sc.Err(); err != nil {
		return "", "", err
	}
	if accessKey == "" || secretKey == "" {
		return "", "", fmt.Errorf("%s is invalid: aws_access_key_id or aws_secret_access_key is missing", path)
	}
	return accessKey, secretKey, nil
}
