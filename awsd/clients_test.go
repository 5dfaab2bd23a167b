package awsd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/dlmapi"
	"hive/awsd/api/route53api"
	"hive/awsd/api/s3api"
	"hive/awsd/protocol"
)

// These tests send what other clients than the Go SDK do.

const hashOfNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

var signingKeys = aws.Credentials{AccessKeyID: testKey, SecretAccessKey: testSecret}

func (r *rig) newRequest(method, url string, body io.Reader) *http.Request {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, url, body)
	if err != nil {
		r.t.Fatal(err)
	}
	return req
}

func (r *rig) signFor(req *http.Request, service, region, hash string) *http.Request {
	r.t.Helper()
	req.Header.Set("X-Amz-Content-Sha256", hash)
	if err := v4.NewSigner().SignHTTP(r.t.Context(), signingKeys, req, hash, service, region, time.Now()); err != nil {
		r.t.Fatal(err)
	}
	return req
}

func (r *rig) roundTrip(req *http.Request) (status int, body string) {
	r.t.Helper()
	resp, err := r.http(0).Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, string(raw)
}

// Over HTTPS, botocore wraps aws-chunked in HTTP's chunks, so the request has no Content-Length.
func TestAnEmptyChunkedUploadNeedsNoContentLength(t *testing.T) {
	r := start(t, nil)
	chunks := io.MultiReader(strings.NewReader("0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n")) // of unknown length
	req := r.newRequest("PUT", *r.endpoint(0, true)+"/bucket/empty", chunks)
	req.Header.Set("Content-Encoding", "aws-chunked")
	req.Header.Set("X-Amz-Decoded-Content-Length", "0")
	req.Header.Set("X-Amz-Trailer", "x-amz-checksum-crc32")
	if status, body := r.roundTrip(r.signFor(req, "s3", testRegion, "STREAMING-UNSIGNED-PAYLOAD-TRAILER")); status != 200 {
		t.Fatal(status, body)
	}
	req = r.newRequest("GET", req.URL.String(), nil)
	if status, body := r.roundTrip(r.signFor(req, "s3", testRegion, hashOfNothing)); status != 200 || body != "" {
		t.Error(status, body)
	}
}

func TestChecksumHeadersAreCaseInsensitive(t *testing.T) {
	api, req := s3api.API(), httptest.NewRequest("GET", "/bucket/key", nil)
	req.Header.Set("X-Amz-Checksum-Mode", "enabled")
	req.Header.Set("X-Amz-Checksum-Algorithm", "crc32c")
	in, err := api.Decode(api.Operation("GetObject"), req, nil, nil)
	if err != nil || in.(*s3.GetObjectInput).ChecksumMode != types.ChecksumModeEnabled {
		t.Errorf("%+v, %v", in, err)
	}
	in, err = api.Decode(api.Operation("CreateMultipartUpload"), req, nil, nil)
	if err != nil || in.(*s3.CreateMultipartUploadInput).ChecksumAlgorithm != types.ChecksumAlgorithmCrc32c {
		t.Errorf("%+v, %v", in, err)
	}
}

func TestBotocoresPathsEndInASlash(t *testing.T) {
	for want, c := range map[string]struct {
		api          *protocol.API
		method, path string
	}{
		"ChangeResourceRecordSets": {route53api.API(), "POST", "/2013-04-01/hostedzone/Z1/rrset/"},
		"GetLifecyclePolicy":       {dlmapi.API(), "GET", "/policies/policy-1/"},
		"DeleteLifecyclePolicy":    {dlmapi.API(), "DELETE", "/policies/policy-1/"},
	} {
		if op, err := c.api.Route(httptest.NewRequest(c.method, c.path, nil), nil); err != nil || op.Name != want {
			t.Errorf("%s: %v, %v", want, op, err)
		}
	}
}

func TestAPresignedURLOfSTSLastsFifteenMinutes(t *testing.T) {
	r := start(t, nil)
	for _, expires := range []string{"0", "60", "86400"} {
		for age, want := range map[time.Duration]int{14 * time.Minute: 200, 16 * time.Minute: 403} {
			req := r.newRequest("GET", *r.endpoint(0, true)+"/?Action=GetCallerIdentity&X-Amz-Expires="+expires, nil)
			signed := time.Now().Add(-age)
			url, _, err := v4.NewSigner().PresignHTTP(t.Context(), signingKeys, req, hashOfNothing, "sts", testRegion, signed)
			if err != nil {
				t.Fatal(err)
			}
			if status, body := r.roundTrip(r.newRequest("GET", url, nil)); status != want {
				t.Errorf("signed for %s s, after %v: %d %s", expires, age, status, body)
			}
		}
	}
}

func TestAWrongRegionNamesTheRightOne(t *testing.T) {
	r := start(t, jsonServices)
	for _, service := range []string{"s3", "ec2", "iam", "sts", "tagging"} {
		req := r.signFor(r.newRequest("GET", *r.endpoint(0, false), nil), service, "sa-east-1", hashOfNothing)
		if status, body := r.roundTrip(req); status/100 != 4 || !strings.Contains(body, testRegion) {
			t.Errorf("%s: %d %s", service, status, body)
		}
	}
}

func TestAnUnsignedCallOfAMissingServiceNamesIt(t *testing.T) {
	r := start(t, jsonServices)
	req := r.newRequest("POST", *r.endpoint(0, false), strings.NewReader("{}"))
	req.Header.Set("X-Amz-Target", "AWSCognitoIdentityService.GetId")
	status, body := r.roundTrip(req)
	if status != 400 || !strings.Contains(body, `"message":"The service 'AWSCognitoIdentityService' is not available`) {
		t.Error(status, body)
	}
}
