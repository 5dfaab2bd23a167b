package main

import (
	"context"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

// endpointNote is printed with keys that may be used on another host. Source for version 1 of the aws CLI: the
// changes of its release 1.29.0.
const endpointNote = "Clients that do not support AWS_ENDPOINT_URL send their requests to Amazon: the aws CLI " +
	"before 1.29 and 2.13, and older\nversions of the Terraform AWS provider. With these, use `hive aws …`, " +
	"--endpoint-url, or an `endpoints` block.\n"

// awsVersion matches the output of `aws --version`: "aws-cli/2.9.19 Python/3.11.2 …".
var awsVersion = regexp.MustCompile(`^aws-cli/(([0-9]+)\.([0-9]+)[0-9.]*)`)

// ignoresEndpoint returns the version of an aws CLI that ignores AWS_ENDPOINT_URL, or "" if it does not.
func ignoresEndpoint(version string) string {
	m := awsVersion.FindStringSubmatch(version)
	if m == nil {
		return ""
	}
	major, err := strconv.Atoi(m[2])
	minor, err2 := strconv.Atoi(m[3])
	if err != nil || err2 != nil || major > 2 || major == 2 && minor >= 13 || major == 1 && minor >= 29 {
		return ""
	}
	return m[1]
}

// warnClients checks the installed clients and warns if one would send keys to Amazon. It warns on stderr, so that
// `eval` still works.
func warnClients(ctx context.Context, out output, endpoint string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// A client that is missing or does not run sends no keys.
	if version, err := exec.CommandContext(ctx, "aws", "--version").CombinedOutput(); err == nil {
		if old := ignoresEndpoint(string(version)); old != "" {
			out.say("hive: the aws CLI %s ignores AWS_ENDPOINT_URL and would send requests to Amazon: use `hive aws …`, "+
				"or `aws --endpoint-url %s …`", old, endpoint)
		}
	}
	for _, name := range []string{"terraform", "tofu"} {
		if _, err := exec.LookPath(name); err == nil {
			out.say("hive: with %s, use an AWS provider version that supports AWS_ENDPOINT_URL, "+
				"or add an `endpoints` block for %s: older versions would send requests to Amazon", name, endpoint)
			break
		}
	}
}
