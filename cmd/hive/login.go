package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"hive/internal/awsprofile"
	"hive/internal/login"
	"hive/internal/textfile"
)

func loginCommand() *cli.Command {
	return &cli.Command{
		Name: "login", Category: categoryAccess, Usage: "write an AWS profile for a cluster", ArgsUsage: "[URL]",
		Description: `Run this on your workstation. It verifies the cluster and your credentials, and then writes a
profile with the endpoint, region and CA bundle. Other profiles are preserved. Without a URL, it
updates the profile's CA bundle and signs in as before.

The cluster is verified by --ca-fingerprint or by a CA that you already trust. Otherwise you are
asked to confirm its fingerprint. The access key is read from AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, or from a prompt. With --sso, you sign in at your identity provider instead.

Examples:
  hive login https://cloud.example.com:9999 --ca-fingerprint sha256:HEX
  hive login https://cloud.example.com:9999 --sso
  aws --profile hive s3 ls`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "profile", Value: "hive", Usage: "`NAME` of the profile"},
			&cli.StringFlag{Name: "ca-fingerprint", Usage: "SHA-256 `FINGERPRINT` of the cluster's CA"},
			&cli.BoolFlag{Name: "sso", Usage: "use single sign-on instead of an access key"},
			&cli.StringFlag{Name: "role", Usage: "name or ARN of the `ROLE` for single sign-on"},
			&cli.BoolFlag{Name: "use-device-code", Usage: "sign in with a browser on another device"},
			&cli.IntFlag{Name: "redirect-port", DefaultText: "random", Usage: "local `PORT` for the browser's redirect"},
			&cli.BoolFlag{Name: "force", Usage: "overwrite a profile that belongs to another endpoint"},
		},
		Action: runLogin,
	}
}

func runLogin(c *cli.Context) error {
	if err := arguments(c, 0, 1); err != nil {
		return err
	}
	profile, err := locateProfile(c.String("profile"))
	if err != nil {
		return err
	}
	current, err := profile.Read()
	if err != nil {
		return err
	}
	target, err := verifyCluster(c, current)
	if err != nil {
		return err
	}
	if c.Args().Present() {
		current = nil // its credentials may be outdated or another cluster's
	}
	var arn string
	if wantsSSO(c, current) {
		arn, err = loginWithSSO(c, target, profile)
	} else {
		arn, err = loginWithKeys(c, target, profile, current)
	}
	if err != nil {
		return err
	}
	out := outputOf(c)
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_CA_BUNDLE", "AWS_REGION", "AWS_DEFAULT_REGION"} {
		if v := os.Getenv(name); v != "" && v != target.Endpoint && v != target.Region {
			out.say("hive: %s overrides the profile: run `unset %[1]s`", name)
		}
	}
	warnClients(c.Context, out, target.Endpoint)
	result := map[string]string{
		"profile": profile.Name, "endpoint": target.Endpoint, "region": target.Region, "arn": arn,
		"config_file": profile.ConfigFile,
	}
	return out.answer(result, func(w io.Writer) {
		fmt.Fprintf(w, "Signed in to %s (%s) as %s.\n", target.Endpoint, target.Region, arn)
		fmt.Fprintf(w, "Saved the profile %s in %s. Try:\n  aws --profile %[1]s s3 ls\n", profile.Name, profile.ConfigFile)
	})
}

var validProfile = regexp.MustCompile(`^\w[\w.@+-]{0,63}$`)

func locateProfile(name string) (awsprofile.Profile, error) {
	if !validProfile.MatchString(name) {
		return awsprofile.Profile{}, usagef("invalid profile name %q: use up to 64 letters, digits and _.@+-", name)
	}
	home, err := os.UserHomeDir()
	return awsprofile.Locate(name, os.Getenv, home), err
}

// verifyCluster verifies the cluster that the command line or the profile names.
func verifyCluster(c *cli.Context, current awsprofile.Settings) (none login.Cluster, err error) {
	endpoint := cmp.Or(c.Args().First(), current["endpoint_url"])
	if endpoint == "" {
		return none, usagef("`hive login` requires the cluster's URL, such as https://cloud.example.com:9999")
	}
	if endpoint, err = login.ParseEndpoint(endpoint, apiPort); err != nil {
		return none, usagef("%v", err)
	}
	known := os.Getenv("AWS_CA_BUNDLE")
	if strings.TrimSuffix(current["endpoint_url"], "/") == endpoint {
		known = cmp.Or(known, current["ca_bundle"])
	} else if len(current) > 0 && !c.Bool("force") {
		return none, fmt.Errorf("the profile %s already exists for %s: choose another with --profile, or use --force",
			c.String("profile"), cmp.Or(current["endpoint_url"], "AWS"))
	}
	bundle, err := textfile.Read(known)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return none, err
	}
	trust := login.Trust{Known: string(bundle), Confirm: func(sum string) error { return confirmCA(c, sum) }}
	if c.IsSet("ca-fingerprint") {
		if trust.Fingerprint, err = login.ParseFingerprint(c.String("ca-fingerprint")); err != nil {
			return none, usagef("%v", err)
		}
	}
	return login.Verify(c.Context, endpoint, trust)
}

func confirmCA(c *cli.Context, fingerprint string) error {
	if !isTerminal(c.App.Reader) {
		return usagef("the cluster's CA is not trusted: " +
			"specify --ca-fingerprint with the value that `hive certificate show` prints on a node")
	}
	fmt.Fprintf(c.App.ErrWriter, "The cluster's CA is not trusted yet. Its fingerprint is\n  %s\n"+
		"Continue only if `hive certificate show` on a node prints the same.\n", fingerprint)
	return confirm(c, false)
}

func loginWithKeys(
	c *cli.Context, target login.Cluster, profile awsprofile.Profile, current awsprofile.Settings,
) (arn string, err error) {
	get := func(name string) string {
		if current["aws_access_key_id"] != "" {
			return current[name]
		}
		return strings.TrimSpace(os.Getenv(strings.ToUpper(name)))
	}
	keys := aws.Credentials{
		AccessKeyID: get("aws_access_key_id"), SecretAccessKey: get("aws_secret_access_key"),
		SessionToken: get("aws_session_token"),
	}
	if !keys.HasKeys() {
		if keys, err = promptForKeys(c); err != nil {
			return "", err
		}
	}
	if arn, err = target.Identify(c.Context, keys); err != nil {
		return "", err
	}
	return arn, target.SaveKeys(profile, keys)
}

// promptForKeys uses raw mode, in which Ctrl-C ends the prompt and cannot leave the echo turned off.
func promptForKeys(c *cli.Context) (keys aws.Credentials, err error) {
	tty, ok := c.App.Reader.(*os.File)
	if !ok || !isTerminal(tty) {
		return keys, usagef("no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a terminal")
	}
	state, err := term.MakeRaw(int(tty.Fd()))
	if err != nil {
		return keys, err
	}
	defer func() { err = errors.Join(err, term.Restore(int(tty.Fd()), state)) }()
	prompt := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{tty, c.App.ErrWriter}, "Access key ID: ")
	var id, secret string
	if id, err = prompt.ReadLine(); err == nil {
		secret, err = prompt.ReadPassword("Secret access key: ")
	}
	keys.AccessKeyID, keys.SecretAccessKey = strings.TrimSpace(id), strings.TrimSpace(secret)
	if err != nil || !keys.HasKeys() {
		return keys, errors.New("no access key entered, nothing was changed")
	}
	return keys, nil
}
