package awsd

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/api/s3controlapi"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// labels is S3 Control with one resource, whose tags are what it was asked.
type labels struct{}

func (labels) ListTagsForResource(_ context.Context, _ *principal.Caller, in *s3control.ListTagsForResourceInput) (*s3control.ListTagsForResourceOutput, error) {
	if strings.HasSuffix(*in.ResourceArn, ":missing") {
		return nil, protocol.Errorf(http.StatusNotFound, "NoSuchBucket", "The specified bucket does not exist")
	}
	return &s3control.ListTagsForResourceOutput{Tags: []types.Tag{{Key: in.ResourceArn, Value: in.AccountId}}}, nil
}

func (labels) UntagResource(_ context.Context, _ *principal.Caller, in *s3control.UntagResourceInput) (*s3control.UntagResourceOutput, error) {
	if strings.Join(in.TagKeys, " ") != "one two & three" {
		return nil, protocol.Errorf(http.StatusBadRequest, "InvalidRequest", "Invalid Request")
	}
	return &s3control.UntagResourceOutput{}, nil
}

func withControl(c *Config) {
	for i := range c.Services {
		if c.Services[i].API.Service.Name == "s3" {
			c.Services[i].Control = &Service{API: s3controlapi.API(), Handlers: s3controlapi.Bind(labels{})}
			c.Services[i].Region = func(bucket string) string {
				return map[string]string{"bucket": testRegion, "forbidden": testRegion}[bucket]
			}
		}
	}
}

// TestS3ControlIsAnsweredWhereItsClientsAsk: the SDK puts the account before the endpoint's host.
func TestS3ControlIsAnsweredWhereItsClientsAsk(t *testing.T) {
	r, ctx, account := start(t, withControl), context.Background(), aws.String("123456789012")
	_, port, _ := strings.Cut(r.addrs[0], ":")
	client := s3control.New(s3control.Options{Region: testRegion, BaseEndpoint: aws.String("http://s3.localhost:" + port), HTTPClient: r.http(0), RetryMaxAttempts: 1, Credentials: testCredentials()})
	for _, arn := range []string{"arn:aws:s3:::bucket", "arn:aws:s3:ap-southeast-2:123456789012:accesspoint/a/b"} {
		out, err := client.ListTagsForResource(ctx, &s3control.ListTagsForResourceInput{AccountId: account, ResourceArn: &arn})
		if err != nil {
			t.Fatal(err)
		}
		if len(out.Tags) != 1 || *out.Tags[0].Key != arn || *out.Tags[0].Value != *account {
			t.Errorf("%s: %+v", arn, out.Tags)
		}
	}
	_, err := client.ListTagsForResource(ctx, &s3control.ListTagsForResourceInput{AccountId: account, ResourceArn: aws.String("arn:aws:s3:::missing")})
	wantCode(t, err, "NoSuchBucket")
	_, err = client.UntagResource(ctx, &s3control.UntagResourceInput{AccountId: account, ResourceArn: aws.String("arn:aws:s3:::b"), TagKeys: []string{"one", "two & three"}})
	if err != nil {
		t.Error(err)
	}
	_, err = client.TagResource(ctx, &s3control.TagResourceInput{AccountId: account, ResourceArn: aws.String("arn:aws:s3:::b"), Tags: []types.Tag{{Key: account, Value: account}}})
	wantCode(t, err, "NotImplemented")
	_, err = client.ListAccessPoints(ctx, &s3control.ListAccessPointsInput{AccountId: account})
	wantCode(t, err, "NotImplemented")
}

func TestEveryAnswerAboutABucketTellsItsRegion(t *testing.T) {
	r, ctx := start(t, withControl), context.Background()
	client := r.s3(0, false)
	if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("bucket"), Key: aws.String("k"), Body: strings.NewReader("x")}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/bucket": testRegion, "/bucket/k": testRegion, "/forbidden/k": testRegion, "/missing/k": "", "/": ""} {
		for _, method := range []string{"GET", "HEAD", "PUT"} {
			req, err := http.NewRequestWithContext(ctx, method, *r.endpoint(0, false)+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := r.http(0).Do(req) // which nobody has signed
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if got := resp.Header.Get("X-Amz-Bucket-Region"); got != want || resp.StatusCode < 400 {
				t.Errorf("%s %s: %s, region %q, want %q", method, path, resp.Status, got, want)
			}
		}
	}
}
