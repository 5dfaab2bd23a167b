//go:build system

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/rig"
)

// keepsFirstDefaults checks that a cluster of 0.1.0 behaves as before, until its operator opts in.
func keepsFirstDefaults(t *testing.T, n *rig.Node) {
	t.Helper()
	config := aws.Config{
		Region: "eu-west-1", BaseEndpoint: aws.String(n.Endpoint()),
		Credentials: credentials.NewStaticCredentialsProvider(releasedKey, releasedSecret, ""),
	}
	objects := s3.NewFromConfig(config, func(o *s3.Options) { o.UsePathStyle = true })
	publish := func(bucket string) error {
		_, err := objects.CreateBucket(soon(t), &s3.CreateBucketInput{
			Bucket: &bucket, CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: "eu-west-1"},
		})
		must(t, err)
		_, err = objects.PutBucketPolicy(soon(t), &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: aws.String(
			`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}}`,
		)})
		return err
	}
	routes := func(want int) error {
		out, err := ec2.NewFromConfig(config).DescribeRouteTables(soon(t), &ec2.DescribeRouteTablesInput{})
		if err == nil && (len(out.RouteTables) != 1 || len(out.RouteTables[0].Routes) != want) {
			err = fmt.Errorf("want one table with %d routes: %+v", want, out.RouteTables)
		}
		return err
	}
	waitFor(t, "the route table that comes with the upgrade", func() error { return routes(1) })
	must(t, publish("before-opt-in"))
	must(t, routes(1))
	_, err := hive(t, "cluster", "settings", "--hive-dir", n.Dir, "s3.acls=false", "compat.closed-default-vpc=false")
	must(t, err)
	waitFor(t, "a route to the internet", func() error { return routes(2) })
	if err := publish("after-opt-in"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a public policy after the opt-in: %v", err)
	}
}
