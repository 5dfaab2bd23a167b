//go:build system

package test

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/rig"
)

// TestThreeNodes runs all tests without faults on the same cluster of three.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	for _, sub := range []struct {
		name string
		run  func(*testing.T, *rig.Cluster)
	}{
		{"S3ByTheCLI", s3ByCLI},
		{"S3ByTheCLIsSync", syncByCLI},
		{"S3ByPresignedURLs", presigned},
		{"S3ByRestic", s3ByRestic},
		{"S3ByS3cmd", s3ByS3cmd},
		{"IAMKeysWorkOnAllNodesAtOnce", keysEverywhere},
		{"IAMPoliciesDecide", policiesDecide},
		{"SessionsEndOnAllNodesAtOnce", sessionsEndEverywhere},
		{"IAMByTheCLI", iamByCLI},
		{"DenialsAreDecoded", denialsAreDecoded},
		{"IdentityTokensAreProvedOutside", tokensAreProvedOutside},
		{"AClientTokenHoldsOverAChangeOfLeader", tokensHold},
		{"AccountsLive", accountsLive},
		{"TheAuditTrailTells", auditTells},
		{"SettingsHold", settingsHold},
		{"AccountsAreIsolated", isolated},
		{"ImagesComeAndGo", imagesComeAndGo},
		{"SecretsStay", secretsStay},
		{"ServicesOfTheOnePort", onePort},
		{"SignaturesThatAreWrong", wrongSignatures},
		{"RandomBytesOnEveryPort", randomBytes},
		{"ARequestOfAHundredThousandHeaders", manyHeaders},
		{"ABodyShorterThanItsLength", shortBody},
	} {
		t.Run(sub.name, func(t *testing.T) {
			kept(t, c)
			sub.run(t, c)
		})
	}
}

// noise returns n pseudo-random bytes that depend on name.
func noise(name string, n int) []byte {
	sum := md5.Sum([]byte(name))
	out := make([]byte, n)
	state := uint64(1)
	for _, b := range sum {
		state = state*1099511628211 + uint64(b)
	}
	for i := range out {
		state ^= state << 13
		state ^= state >> 7
		state ^= state << 17
		out[i] = byte(state)
	}
	return out
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, data, 0o644))
}

func sameFile(t *testing.T, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes that differ from the %d stored", path, len(got), len(want))
	}
}

func s3ByCLI(t *testing.T, c *rig.Cluster) {
	k, dir := root(c), shortDir(t)
	n := c.Nodes
	awsCLI(t, n[0], k, "s3", "mb", "s3://cli")
	big := noise("big", 20<<20+17) // large enough for a multipart upload by the CLI
	writeFile(t, dir+"/big", big)
	writeFile(t, dir+"/small", []byte("small"))
	awsCLI(t, n[0], k, "s3", "cp", dir+"/big", "s3://cli/d/big")
	awsCLI(t, n[1], k, "s3", "cp", dir+"/small", "s3://cli/d/small")
	awsCLI(t, n[2], k, "s3", "cp", "s3://cli/d/big", dir+"/back")
	sameFile(t, dir+"/back", big)
	if out := awsCLI(t, n[1], k, "s3", "ls", "s3://cli/d/"); !strings.Contains(out, "20971537 big") || !strings.Contains(out, "5 small") {
		t.Errorf("s3 ls: %s", out)
	}
	awsCLI(t, n[1], k, "s3", "mv", "s3://cli/d/big", "s3://cli/e/big")
	awsCLI(t, n[2], k, "s3", "cp", "s3://cli/e/big", dir+"/moved")
	sameFile(t, dir+"/moved", big)
	if out, err := tryAWS(t, n[0], k, "s3api", "head-object", "--bucket", "cli", "--key", "d/big"); err == nil {
		t.Errorf("moved, and still there: %s", out)
	}
	rename := []string{"s3api", "rename-object", "--bucket", "cli", "--rename-source", "e/big", "--destination-if-none-match", "*", "--key"}
	out, err := tryAWS(t, n[0], k, append(rename, "d/small")...)
	refused(t, out, err, "PreconditionFailed")
	awsCLI(t, n[1], k, append(rename, "d/renamed")...)
	awsCLI(t, n[2], k, "s3", "cp", "s3://cli/d/renamed", dir+"/renamed")
	sameFile(t, dir+"/renamed", big)
	out, err = tryAWS(t, n[0], k, "s3", "rb", "s3://cli")
	refused(t, out, err, "BucketNotEmpty")
	out, err = tryAWS(t, n[0], k, "s3api", "create-bucket", "--bucket", "No_Bucket.Name")
	refused(t, out, err, "InvalidBucketName")
	awsCLI(t, n[0], k, "s3", "rb", "--force", "s3://cli")
	if out := awsCLI(t, n[2], k, "s3", "ls"); strings.Contains(out, "cli") {
		t.Errorf("a removed bucket is listed: %s", out)
	}
}

func syncByCLI(t *testing.T, c *rig.Cluster) {
	k, dir := root(c), shortDir(t)
	awsCLI(t, c.Nodes[0], k, "s3", "mb", "s3://sync")
	files := map[string][]byte{}
	for i := range 40 {
		name := fmt.Sprintf("d%d/f%d", i%4, i)
		files[name] = noise(name, i*1000)
		writeFile(t, filepath.Join(dir, "a", name), files[name])
	}
	awsCLI(t, c.Nodes[0], k, "s3", "sync", dir+"/a", "s3://sync/p")
	awsCLI(t, c.Nodes[1], k, "s3", "sync", "s3://sync/p", dir+"/b")
	for name, data := range files {
		sameFile(t, filepath.Join(dir, "b", name), data)
	}
	must(t, os.Remove(dir+"/a/d0/f0"))
	if out := awsCLI(t, c.Nodes[2], k, "s3", "sync", "--delete", dir+"/a", "s3://sync/p"); !strings.Contains(out, "delete: s3://sync/p/d0/f0") || strings.Contains(out, "upload:") {
		t.Errorf("a second sync did %s", out)
	}
	awsCLI(t, c.Nodes[0], k, "s3", "rm", "--recursive", "s3://sync")
	awsCLI(t, c.Nodes[0], k, "s3", "rb", "s3://sync")
}

func presigned(t *testing.T, c *rig.Cluster) {
	k := root(c)
	client := s3Client(c.Nodes[0], k)
	bucket(t, client, "signed")
	body := noise("signed", 100_000)
	put(t, client, "signed", "a key", body)
	url := awsCLI(t, c.Nodes[1], k, "s3", "presign", "s3://signed/a key", "--expires-in", "60")
	file := shortDir(t) + "/got"
	_, err := command(t, nil, "curl", "-sSf", "-o", file, url)
	must(t, err)
	sameFile(t, file, body)
	if out, err := command(t, nil, "curl", "-sSf", url+"0"); err == nil {
		t.Errorf("a changed signature is taken: %s", out)
	}
	upload, err := s3.NewPresignClient(s3Client(c.Nodes[2], k)).PresignPutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("signed"), Key: aws.String("up")})
	must(t, err)
	_, err = command(t, nil, "curl", "-sSf", "-T", file, upload.URL)
	must(t, err)
	if got := get(t, client, "signed", "up"); !bytes.Equal(got, body) {
		t.Error("uploaded by a presigned URL, and other bytes came back")
	}
}

func s3ByBoto(t *testing.T, c *rig.Cluster) {
	argv := []string{"/usr/bin/python3", "testdata/s3.py"}
	for _, n := range c.Nodes {
		argv = append(argv, n.Endpoint())
	}
	out, err := command(t, root(c).env(), argv...)
	for line := range strings.Lines(out) {
		if name, ok := strings.CutPrefix(line, "ok "); ok {
			t.Run(strings.Fields(name)[0], func(*testing.T) {})
		}
	}
	if err != nil {
		t.Error(out)
	}
}

func bucket(t *testing.T, client *s3.Client, name string) {
	t.Helper()
	_, err := client.CreateBucket(soon(t), &s3.CreateBucketInput{Bucket: &name,
		CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: rig.Region}})
	must(t, err)
}

func put(t *testing.T, client *s3.Client, bucket, key string, body []byte) {
	t.Helper()
	_, err := client.PutObject(soon(t), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(body)})
	must(t, err)
}

func get(t *testing.T, client *s3.Client, bucket, key string) []byte {
	t.Helper()
	out, err := client.GetObject(soon(t), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	must(t, err)
	defer out.Body.Close()
	body, err := io.ReadAll(out.Body)
	must(t, err)
	return body
}

func s3BySDK(t *testing.T, c *rig.Cluster) {
	k := root(c)
	one, two := s3Client(c.Nodes[0], k), s3Client(c.Nodes[1], k)
	bucket(t, one, "sdk")
	body := noise("sdk", 3<<20)
	for _, sum := range types.ChecksumAlgorithm("").Values() {
		name := "sum-" + string(sum)
		out, err := one.PutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("sdk"), Key: &name, Body: bytes.NewReader(body), ChecksumAlgorithm: sum})
		if err != nil {
			if slices.Contains([]string{"MD5", "SHA512", "XXHASH64", "XXHASH3", "XXHASH128"}, string(sum)) {
				continue // the operation is not supported, so an error is correct but a wrong answer is not
			}
			t.Errorf("%s: %v", sum, err)
			continue
		}
		if want := fmt.Sprintf(`"%x"`, md5.Sum(body)); *out.ETag != want {
			t.Errorf("%s: ETag %s, want %s", sum, *out.ETag, want)
		}
		// The SDK verifies the checksum in the answer.
		got, err := two.GetObject(soon(t), &s3.GetObjectInput{Bucket: aws.String("sdk"), Key: &name, ChecksumMode: types.ChecksumModeEnabled})
		must(t, err)
		raw, err := io.ReadAll(got.Body)
		if err != nil || !bytes.Equal(raw, body) {
			t.Errorf("%s: read back: %v", sum, err)
		}
	}
	// A body of unknown length is sent in chunks with a trailing checksum.
	_, err := one.PutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("sdk"), Key: aws.String("new"), Body: bytes.NewReader(body), IfNoneMatch: aws.String("*")})
	must(t, err)
	_, err = two.PutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("sdk"), Key: aws.String("new"), Body: bytes.NewReader(body), IfNoneMatch: aws.String("*")})
	wantCode(t, err, "PreconditionFailed")
	_, err = two.PutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("sdk"), Key: aws.String("new"), Body: bytes.NewReader(body), IfMatch: aws.String(`"0"`)})
	wantCode(t, err, "PreconditionFailed")
	pages := s3.NewListObjectsV2Paginator(two, &s3.ListObjectsV2Input{Bucket: aws.String("sdk"), MaxKeys: aws.Int32(2)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(soon(t))
		must(t, err)
		for _, o := range page.Contents {
			_, err := one.DeleteObject(soon(t), &s3.DeleteObjectInput{Bucket: aws.String("sdk"), Key: o.Key})
			must(t, err)
		}
	}
	_, err = one.DeleteBucket(soon(t), &s3.DeleteBucketInput{Bucket: aws.String("sdk")})
	must(t, err)
}

// s3ByHTTPS uses the same port with TLS. The cluster's CA has signed the certificate.
func s3ByHTTPS(t *testing.T, c *rig.Cluster) {
	env := append(root(c).env(), "AWS_CA_BUNDLE="+c.CA)
	url := "https://" + c.Nodes[1].IP + ":9999"
	file := shortDir(t) + "/f"
	body := noise("tls", 9<<20)
	writeFile(t, file, body)
	for _, args := range [][]string{{"mb", "s3://tls"}, {"cp", file, "s3://tls/f"}, {"cp", "s3://tls/f", file + "2"}, {"rb", "--force", "s3://tls"}} {
		_, err := command(t, env, append([]string{"aws", "--endpoint-url", url, "s3"}, args...)...)
		must(t, err)
	}
	sameFile(t, file+"2", body)
	for _, port := range []string{"9001", "9002"} {
		resp, err := http.Get("http://" + c.Nodes[0].IP + ":" + port + "/")
		must(t, err)
		must(t, resp.Body.Close())
		if resp.Header.Get("x-amz-request-id") == "" && resp.Header.Get("x-amzn-RequestId") == "" {
			t.Errorf("port %s answers without a request id: %v", port, resp.Header)
		}
	}
}

// waitFor waits until ok returns nil.
func waitFor(t *testing.T, what string, ok func() error) {
	t.Helper()
	must(t, rig.Await(soon(t), what, func(context.Context) error { return ok() }))
}

// within fails the test if a step took longer than the limit.
func within(t *testing.T, what string, limit, took time.Duration) {
	t.Helper()
	t.Logf("%s: %s", what, took.Round(time.Millisecond))
	if took > limit {
		t.Errorf("%s took %s, at most %s is right", what, took.Round(time.Millisecond), limit)
	}
}
