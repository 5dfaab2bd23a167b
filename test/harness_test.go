//go:build system

// Package test runs the built program in clusters of real processes, with faults. It uses the aws CLI, boto3 and the
// Go SDK, as users do, and never links the program's implementations.
package test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"hive/awsd/catalogue"
	"hive/test/rig"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Geteuid() != 0 && flag.Lookup("test.run").Value.String() == "" {
		fmt.Fprintln(os.Stderr, "most whole-system tests need root, for guests, mounts and network namespaces")
		os.Exit(1)
	}
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patience is the time limit for steps that take moments on an idle host.
const patience = 90 * time.Second

// soon returns a context with the time limit for one step.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// shortDir returns a temporary directory whose path is short enough for the nodes' sockets.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "h")
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() && os.Getenv("HIVE_TEST_KEEP") != "" {
			t.Logf("kept %s", dir)
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// form forms a cluster of n nodes. When the test ends, the cluster is repaired, compared, scrubbed and stopped.
func form(t *testing.T, n int, change ...func(*rig.Options)) *rig.Cluster {
	t.Helper()
	o := rig.Options{Bin: program(t), Dir: shortDir(t), Nodes: n}
	for _, f := range change {
		f(&o)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	c, err := rig.Form(ctx, o)
	must(t, err)
	t.Cleanup(func() { end(t, c) })
	return c
}

// end checks and stops a cluster. If the test has already failed, it prints the nodes' logs instead.
func end(t *testing.T, c *rig.Cluster) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*(patience+c.ScanTime)) // digests and scrub
	defer cancel()
	var err error
	if !t.Failed() {
		err = c.Check(ctx)
	}
	if err != nil {
		t.Errorf("at the end: %v", err)
	}
	if t.Failed() {
		t.Log(c.Logs(40))
	}
	if err := errors.Join(c.Stop(ctx), c.ClearHost(ctx)); err != nil {
		t.Errorf("stopping: %v", err)
	}
}

// kept checks, at the end of a subtest, a cluster that later subtests use too.
func kept(t *testing.T, c *rig.Cluster) {
	t.Helper()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := c.Check(ctx); err != nil {
			t.Errorf("at the end: %v", err)
		}
	})
}

// hive runs the program and returns its combined output.
func hive(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return command(t, nil, append([]string{program(t)}, args...)...)
}

// command runs a command with additional environment variables and returns its combined output, which an error
// contains too.
func command(t *testing.T, env []string, argv ...string) (string, error) {
	t.Helper()
	return commandWithin(t, commandLimit, env, argv...)
}

const (
	commandLimit = 10 * patience // the demo takes nine minutes on a busy host
	buildLimit   = time.Hour     // a release has its own compiler flags, so nothing of it may be cached
)

func commandWithin(t *testing.T, limit time.Duration, env []string, argv ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(cleanEnv(), env...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	if err != nil {
		// The summary of a run shows only the first line, and a program's last line usually says why it failed.
		said := strings.TrimSpace(out.String())
		last := said[strings.LastIndexByte(said, '\n')+1:]
		err = fmt.Errorf("%w: %.200s\n$ %s\n%s", err, last, strings.Join(argv, " "), out.String())
	}
	return out.String(), err
}

// cleanEnv returns the environment without variables that affect AWS clients.
func cleanEnv() []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "AWS_") && !strings.HasPrefix(e, "HIVE_") {
			env = append(env, e)
		}
	}
	return append(env, "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_PAGER=")
}

type key struct{ id, secret string }

func root(c *rig.Cluster) key { return key{c.AccessKey, c.Secret} }

func (k key) env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + k.id, "AWS_SECRET_ACCESS_KEY=" + k.secret, "AWS_DEFAULT_REGION=" + rig.Region, "AWS_SHARED_CREDENTIALS_FILE=/dev/null"}
}

// tryAWS runs the aws CLI with a key against a node.
func tryAWS(t *testing.T, n *rig.Node, k key, args ...string) (string, error) {
	t.Helper()
	return command(t, k.env(), append([]string{"aws", "--endpoint-url", n.Endpoint()}, args...)...)
}

// awsCLI is like tryAWS and fails the test on an error.
func awsCLI(t *testing.T, n *rig.Node, k key, args ...string) string {
	t.Helper()
	out, err := tryAWS(t, n, k, args...)
	must(t, err)
	return strings.TrimSpace(out)
}

// s3Client returns an SDK client for one node. It never retries, so that a test sees every answer.
func s3Client(n *rig.Node, k key) *s3.Client {
	return s3.New(s3.Options{
		Region: rig.Region, BaseEndpoint: aws.String(n.Endpoint()), UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(k.id, k.secret, ""),
	})
}

func iamClient(n *rig.Node, k key) *iam.Client {
	return iam.New(iam.Options{
		Region: rig.Region, BaseEndpoint: aws.String(n.Endpoint()), Retryer: aws.NopRetryer{}, HTTPClient: rig.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider(k.id, k.secret, ""),
	})
}

// code returns the AWS error code of an SDK error, or "".
func code(err error) string {
	var e smithy.APIError
	if errors.As(err, &e) {
		return e.ErrorCode()
	}
	return ""
}

// wantCode fails the test unless err is an AWS error with that code.
func wantCode(t *testing.T, err error, want string) {
	t.Helper()
	if code(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// refused fails the test unless a command has failed and its output contains all words.
func refused(t *testing.T, out string, err error, words ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("it was not refused:\n%s", out)
	}
	for _, w := range words {
		if !strings.Contains(strings.ToLower(out), strings.ToLower(w)) {
			t.Errorf("refused, but does not say %q:\n%s", w, out)
		}
	}
	if told := cliError.FindStringSubmatch(out); told != nil && !ofAWS(t, told[1], told[2]) {
		t.Errorf("the code or the message is none of AWS's errors:\n%s", out)
	}
}

// cliError matches errors in the aws CLI's output. For an answer without a body, the code is a number.
var cliError = regexp.MustCompile(`An error occurred \(([A-Z][\w.]*)\) when calling the \w+ operation(?: \([^)]*\))?: (.*)`)

// ofAWS tells whether any AWS service has this error.
func ofAWS(t *testing.T, code, message string) bool {
	t.Helper()
	c, err := catalogue.New()
	must(t, err)
	return slices.ContainsFunc(c.Services(), func(service string) bool {
		e, ok := c.Lookup(service, code)
		return ok && slices.ContainsFunc(e.Forms, func(f catalogue.Form) bool { return f.Is(message) })
	})
}

// sh runs a script in dir that ends with its first error. REPO is the source's directory.
func sh(t *testing.T, dir, script string) string {
	t.Helper()
	return shWithin(t, commandLimit, dir, script)
}

func shWithin(t *testing.T, limit time.Duration, dir, script string) string {
	t.Helper()
	repo, err := filepath.Abs("..")
	must(t, err)
	env := []string{"REPO=" + repo, "HOME=" + os.Getenv("HOME")}
	out, err := commandWithin(t, limit, env, "bash", "-c", "set -euo pipefail; cd "+dir+"\n"+script)
	must(t, err)
	return out
}
