//go:build system

package test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/test/rig"
)

//hive:test product
func TestABackupOfTheSecondReleaseIsRestoredWhole(t *testing.T) {
	t.Parallel()
	dir, made := unpackReleased(t, "backup-0.2.0")
	ips, err := rig.Loopback(3)
	must(t, err)
	options := rig.Options{Bin: program(t), Dir: dir, Nodes: 3, IPs: ips, Region: "eu-west-1"}
	c := rig.Made(options, releasedKey, releasedSecret)
	t.Cleanup(func() { must(t, errors.Join(c.Kill(), c.ClearHost(context.Background()))) })
	must(t, c.Restore(soon(t), filepath.Join(dir, "backups"), filepath.Join(dir, "backup.key")))
	has(t, c.Nodes[1].Endpoint(), made)
	must(t, c.Check(soon(t)))
}

// hasSecondRelease checks what fill-0.2.0.py has made.
func hasSecondRelease(t *testing.T, all aws.Config, made released) {
	t.Helper()
	ctx := soon(t)
	objects := s3.NewFromConfig(all, func(o *s3.Options) { o.UsePathStyle = true })
	for i, id := range made.Versions {
		out, err := objects.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("versions"), Key: aws.String("k"), VersionId: &id})
		must(t, err)
		body, err := io.ReadAll(out.Body)
		if err != nil || string(body) != "version "+strconv.Itoa(i) || (out.ObjectLockMode == "COMPLIANCE") != (i == 0) {
			t.Errorf("version %d: %q, lock %q, %v", i, body, out.ObjectLockMode, err)
		}
	}
	plain, err := kms.NewFromConfig(all).Decrypt(ctx, &kms.DecryptInput{
		CiphertextBlob: made.Ciphertext, EncryptionContext: map[string]string{"k": "v"},
	})
	if err != nil || string(plain.Plaintext) != "released" {
		t.Errorf("%+v, %v", plain, err)
	}
	secret, err := ssm.NewFromConfig(all).GetParameter(ctx, &ssm.GetParameterInput{
		Name: aws.String("/released/secret"), WithDecryption: aws.Bool(true),
	})
	if err != nil || *secret.Parameter.Value != "released" {
		t.Errorf("%+v, %v", secret, err)
	}
	zone, err := route53.NewFromConfig(all).GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &made.Zone})
	if err != nil || *zone.HostedZone.Name != "released.test." {
		t.Errorf("%+v, %v", zone, err)
	}
	alarms, err := cloudwatch.NewFromConfig(all).DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{})
	if err != nil || len(alarms.MetricAlarms) != 1 || *alarms.MetricAlarms[0].Threshold != 5 {
		t.Errorf("%+v, %v", alarms, err)
	}
}
