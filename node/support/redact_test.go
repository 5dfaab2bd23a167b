package support

import (
	"strings"
	"testing"
)

// TestABundleTellsNoSecrets has lines as a daemon logs them, in both formats. SECRET stands in all that must go, and stays in what may stay.
func TestABundleTellsNoSecrets(t *testing.T) {
	for _, line := range []string{
		`level=DEBUG msg=request op=GetObject path="/bucket/a SECRET name" key=AKIASECRETSECRET12 status=200`,
		`level=DEBUG msg=request op=GetObject path=/bucket/SECRET status=200`,
		`{"msg":"request","path":"/bucket/\"SECRET","status":200}`,
		`err="GET http://h/b/k?X-Amz-Credential=ASIASECRETSECRET12%2F2026&X-Amz-Security-Token=SECRET&X-Amz-Signature=5ECSECRET: refused"`,
		`url="http://h/b/k?AWSAccessKeyId=SECRET&Signature=SECRET%3D&Expires=1"`,
		`msg="joined" with=hive1.secretsecret234567`,
		`header="Authorization: Bearer SECRET.a-b_c~d/e+f=" end`,
		`header="AWS4-HMAC-SHA256 Credential=AKIASECRETSECRET12/2026/s3, Signature=SECRET"`,
		`err="dial nats://user:SECRET@host:4222: refused"`,
		`token=eyJSECRET.eyJSECRET.SECRET-_`, `"secret_access_key": "SECRET/+ with \" and more SECRET"`, `password=SECRET`, `"join_token": "SECRET"`,
		"-----BEGIN EC PRIVATE KEY-----\nSECRET\n-----END EC PRIVATE KEY-----", "cut off: -----BEGIN PRIVATE KEY-----\nSECRET\n",
	} {
		if got := string(redact([]byte(line))); strings.Contains(strings.ToUpper(got), "SECRETSECRET") || strings.Contains(got, "SECRET") {
			t.Errorf("%s\nis told as\n%s", line, got)
		}
	}
	for _, line := range []string{
		`time=2026-12-21T13:37:44.665Z level=WARN msg="shard not mended" blob=0123 cause="no answer from n-node2"`,
		`request=976AAB013B3BE4B3 service=s3 op=PutObject account=941098156573 principal=arn:aws:iam::941098156573:root status=503 took=23.472219ms`,
	} {
		if got := string(redact([]byte(line))); got != line {
			t.Errorf("%s\nis told as\n%s", line, got)
		}
	}
}

// TestStacksTellNoArguments has frames as the runtime prints them.
func TestStacksTellNoArguments(t *testing.T) {
	const stacks = "goroutine 7 [select, 2 minutes]:\n" +
		"hive/fsm.(*Machine).Apply(0xc000123400, {0x5345, 0x43524554?}, ...)\n\t/fsm/apply.go:12 +0x1d\n" +
		"hive/seal.open({{0x53, 0x45}, _})\n\t/seal/open.go (1)\n" +
		"created by net/http.(*Server).Serve in goroutine 1\n\tnet/http/server.go:3454 +0x485\n"
	const want = "goroutine 7 [select, 2 minutes]:\n" +
		"hive/fsm.(*Machine).Apply(...)\n\t/fsm/apply.go:12 +0x1d\n" +
		"hive/seal.open(...)\n\t/seal/open.go (1)\n" +
		"created by net/http.(*Server).Serve in goroutine 1\n\tnet/http/server.go:3454 +0x485\n"
	if got := string(withoutArguments([]byte(stacks))); got != want {
		t.Errorf("%s", got)
	}
}
