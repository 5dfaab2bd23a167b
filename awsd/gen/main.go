// Command gen writes the tables of awsd/api: it reads the Smithy models beside it, joins them with the types
// of aws-sdk-go-v2 at the versions that go.mod pins, and writes one text table and one Go file per service.
// It is part of the build of the source, never of the program.
//
//	go run ./awsd/gen          write
//	go run ./awsd/gen -check   exit 1 and name the files that are out of date
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// service is one AWS service that Hive speaks.
type service struct {
	name      string // of the model, and the signature's scope unless signs says otherwise
	sdk       string // its package
	title     string
	protocol  string
	namespace string // of the XML that it answers; "-" for JSON
	signs     string // the signature's scope, where another service has it too
}

var services = []service{
	{name: "s3", sdk: "s3", title: "S3", protocol: "restXml", namespace: "http://s3.amazonaws.com/doc/2006-03-01/"},
	{
		name: "s3control", sdk: "s3control", title: "S3 Control", protocol: "restXmlPaths", namespace: "http://awss3control.amazonaws.com/doc/2018-08-20/",
		signs: "s3",
	},
	{name: "ec2", sdk: "ec2", title: "EC2", protocol: "ec2Query", namespace: "http://ec2.amazonaws.com/doc/2016-11-15/"},
	{name: "iam", sdk: "iam", title: "IAM", protocol: "awsQuery", namespace: "https://iam.amazonaws.com/doc/2010-05-08/"},
	{name: "sts", sdk: "sts", title: "STS", protocol: "awsQuery", namespace: "https://sts.amazonaws.com/doc/2011-06-15/"},
	{name: "route53", sdk: "route53", title: "Route 53", protocol: "restXmlPaths", namespace: "https://route53.amazonaws.com/doc/2013-04-01/"},
	{name: "ebs", sdk: "ebs", title: "the EBS direct APIs", protocol: "restJson1", namespace: "-"},
	{name: "cloudtrail", sdk: "cloudtrail", title: "CloudTrail", protocol: "awsJson1_1", namespace: "-"},
	{name: "ssm", sdk: "ssm", title: "Systems Manager", protocol: "awsJson1_1", namespace: "-"},
	{name: "kms", sdk: "kms", title: "KMS", protocol: "awsJson1_1", namespace: "-"},
	{name: "cloudwatch", sdk: "cloudwatch", title: "CloudWatch", protocol: "awsQuery", namespace: "http://monitoring.amazonaws.com/doc/2010-08-01/", signs: "monitoring"},
	{name: "autoscaling", sdk: "autoscaling", title: "Auto Scaling", protocol: "awsQuery", namespace: "http://autoscaling.amazonaws.com/doc/2011-01-01/"},
	{name: "dlm", sdk: "dlm", title: "Data Lifecycle Manager", protocol: "restJson1", namespace: "-"},
	{name: "rbin", sdk: "rbin", title: "Recycle Bin", protocol: "restJson1", namespace: "-"},
	{name: "instanceconnect", sdk: "ec2instanceconnect", title: "EC2 Instance Connect", protocol: "awsJson1_1", namespace: "-", signs: "ec2-instance-connect"},
	{
		name: "elb", sdk: "elasticloadbalancingv2", title: "Elastic Load Balancing", protocol: "awsQuery", namespace: "http://elasticloadbalancing.amazonaws.com/doc/2015-12-01/",
		signs: "elasticloadbalancing",
	},
	{name: "tagging", sdk: "resourcegroupstaggingapi", title: "the Resource Groups Tagging API", protocol: "awsJson1_1", namespace: "-"},
}

// defaultXML is the name in XML that a Go field has unless the table says otherwise.
func (s service) defaultXML(field string) string {
	if s.protocol == "ec2Query" {
		return strings.ToLower(field[:1]) + field[1:]
	}
	return field
}

func main() {
	check := flag.Bool("check", false, "write nothing; exit 1 when a file is out of date")
	flag.Parse()
	root, err := moduleRoot()
	if err == nil && *check {
		err = verify(root)
	} else if err == nil {
		err = generate(root, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

// generate writes every file that is out of date below root, and tells log what it joined.
func generate(root string, log io.Writer) error {
	for _, s := range services {
		t, err := join(root, s)
		if err != nil {
			return err
		}
		stale, err := t.stale(root)
		if err != nil {
			return err
		}
		for name, data := range stale {
			if err := write(filepath.Join(root, name), data); err != nil {
				return err
			}
		}
		t.report(log)
	}
	return nil
}

// verify is nil when generate would write nothing.
func verify(root string) error {
	var names []string
	for _, s := range services {
		t, err := join(root, s)
		if err != nil {
			return err
		}
		stale, err := t.stale(root)
		if err != nil {
			return err
		}
		names = slices.AppendSeq(names, maps.Keys(stale))
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return fmt.Errorf("out of date, run `make generate`:\n  %s", strings.Join(names, "\n  "))
}

func join(root string, s service) (*table, error) {
	m, err := readModel(s.name)
	if err != nil {
		return nil, err
	}
	k, err := readSDK("github.com/aws/aws-sdk-go-v2/service/" + s.sdk)
	if err != nil {
		return nil, err
	}
	t, err := newTable(s, m, k)
	if err == nil {
		t.answered, err = answered(root, s)
	}
	return t, err
}

// stale are the files that differ from what stands below root, by their names from there.
func (t *table) stale(root string) (map[string][]byte, error) {
	text, err := t.text()
	if err != nil {
		return nil, err
	}
	code, err := t.code()
	if err != nil {
		return nil, err
	}
	base := filepath.Join("awsd", "api", t.service.name+"api", t.service.name+"api_gen")
	files := map[string][]byte{base + ".txt": text, base + ".go": code}
	for name, data := range files {
		old, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err == nil && bytes.Equal(old, data) {
			delete(files, name)
		}
	}
	return files, nil
}

func write(file string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}

// report tells where the model and the SDK part: neither side's surplus can be spoken.
func (t *table) report(w io.Writer) {
	fmt.Fprintf(w, "%s: %d operations, %d shapes, %d enums\n", t.service.name, len(t.ops), len(t.lines), len(t.enums))
	for _, surplus := range []struct {
		what  string
		names []string
	}{
		{"operations that only the model has", t.noOperation},
		{"members that only the model has", t.noMember},
		{"fields that only the SDK has", t.noShape},
		{"patterns that are rewritten by hand", t.rewritten},
	} {
		if len(surplus.names) > 0 {
			slices.Sort(surplus.names)
			surplus.names = slices.Compact(surplus.names)
			fmt.Fprintf(w, "  %d %s: %s\n", len(surplus.names), surplus.what, strings.Join(surplus.names, " "))
		}
	}
}

func moduleRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}
