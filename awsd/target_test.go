package awsd

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	tagging "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	taggingtypes "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi/types"

	"hive/awsd/api/cloudtrailapi"
	"hive/awsd/api/cloudwatchapi"
	"hive/awsd/api/taggingapi"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// tagged answers GetResources with three pages of one resource.
type tagged struct{}

func (tagged) GetResources(_ context.Context, _ *principal.Caller, in *tagging.GetResourcesInput) (*tagging.GetResourcesOutput, error) {
	next := map[string]string{"": "one", "one": "two", "two": ""}[aws.ToString(in.PaginationToken)]
	return &tagging.GetResourcesOutput{PaginationToken: &next, ResourceTagMappingList: []taggingtypes.ResourceTagMapping{
		{ResourceARN: aws.String("arn:" + aws.ToString(in.PaginationToken))}}}, nil
}

func (tagged) TagResources(context.Context, *principal.Caller, *tagging.TagResourcesInput) (*tagging.TagResourcesOutput, error) {
	return nil, protocol.Errorf(http.StatusForbidden, "AccessDenied", "not yours")
}

func jsonServices(c *Config) {
	c.Services = append(c.Services, Service{API: cloudtrailapi.API(), Handlers: cloudtrailapi.Bind(nil)}, Service{API: taggingapi.API(), Handlers: taggingapi.Bind(tagged{})})
}

func (r *rig) tagging(secret string) *tagging.Client {
	return tagging.New(tagging.Options{Region: testRegion, BaseEndpoint: r.endpoint(0, false), HTTPClient: r.http(0), RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(testKey, secret, "")})
}

func TestServicesOfAWSJSONAnswerTheirClients(t *testing.T) {
	r, ctx := start(t, jsonServices), context.Background()
	pages := tagging.NewGetResourcesPaginator(r.tagging(testSecret), &tagging.GetResourcesInput{})
	var arns []string
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		arns = append(arns, *page.ResourceTagMappingList[0].ResourceARN)
	}
	if strings.Join(arns, " ") != "arn: arn:one arn:two" {
		t.Errorf("got %v", arns)
	}
	_, err := r.tagging(testSecret).GetResources(ctx, &tagging.GetResourcesInput{PaginationToken: aws.String("one")})
	wantCode(t, err, "PaginationTokenExpiredException")
	_, err = r.tagging(testSecret).StartReportCreation(ctx, &tagging.StartReportCreationInput{S3Bucket: aws.String("b")})
	wantCode(t, err, "UnknownOperationException")
	_, err = r.tagging("wrong").GetResources(ctx, &tagging.GetResourcesInput{})
	wantCode(t, err, "InvalidSignatureException")
	trail := cloudtrail.New(cloudtrail.Options{Region: testRegion, BaseEndpoint: r.endpoint(0, false), HTTPClient: r.http(0), RetryMaxAttempts: 1, Credentials: testCredentials()})
	_, err = trail.LookupEvents(ctx, &cloudtrail.LookupEventsInput{})
	wantCode(t, err, "UnsupportedOperationException")
}

func TestATargetFindsItsServiceWithoutASignature(t *testing.T) {
	r := start(t, jsonServices)
	req, err := http.NewRequest("POST", *r.endpoint(0, false), strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Amz-Target", "ResourceGroupsTaggingAPI_20170126.GetResources")
	resp, err := r.http(0).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != 400 || resp.Header.Get("X-Amzn-Errortype") != "MissingAuthenticationTokenException" || resp.Header.Get("Content-Type") != "application/x-amz-json-1.1" {
		t.Errorf("%s %v", resp.Status, resp.Header)
	}
}

func TestADenialOfAWSJSONHasItsWords(t *testing.T) {
	r := start(t, func(c *Config) {
		jsonServices(c)
		c.Services[len(c.Services)-1].Access = func(*principal.Caller, string, any) []protocol.Access {
			return []protocol.Access{{Action: "tag:GetResources", Resource: "arn:aws:s3:::forbidden"}}
		}
	})
	_, err := r.tagging(testSecret).GetResources(context.Background(), &tagging.GetResourcesInput{})
	wantCode(t, err, "AccessDeniedException")
}

func TestADenialOfAWSJSONHasStatus400(t *testing.T) {
	for _, code := range []string{"AccessDenied", "AccessDeniedException"} {
		w := httptest.NewRecorder()
		taggingapi.API().EncodeError(w, httptest.NewRequest("POST", "/", nil), "id-1", protocol.Errorf(http.StatusForbidden, code, "not yours"))
		if w.Code != http.StatusBadRequest || w.Header().Get("X-Amzn-Errortype") != "AccessDeniedException" {
			t.Errorf("%s: %d %v", code, w.Code, w.Header())
		}
	}
}

// The client of a service that is not on offer reads refusals in its own protocol only.
func TestWhoAsksForAServiceThatIsNotThereCanReadTheRefusal(t *testing.T) {
	r := start(t, func(c *Config) {
		jsonServices(c)
		withBlocks(&blocks{})(c)
		c.Services = append(c.Services, Service{API: cloudwatchapi.API()})
	})
	for service, ask := range map[string]struct{ method, header, value, body, answer string }{
		"dynamodb":   {"POST", "X-Amz-Target", "DynamoDB_20120810.ListTables", "{}", `"__type":"UnknownOperationException"`},
		"sns":        {"POST", "Content-Type", "application/x-www-form-urlencoded; charset=utf-8", "Action=ListTopics&Version=2010-03-31", "<ErrorResponse "},
		"lambda":     {"GET", "Accept", "*/*", "", `"__type":"UnknownOperationException"`},
		"cloudfront": {"GET", "Accept", "*/*", "", "<ErrorResponse "},
		"s3express":  {"GET", "Accept", "*/*", "", "<Error><Code>InvalidRequest</Code>"},
		"s3tables":   {"GET", "Accept", "*/*", "", `"__type":"UnknownOperationException"`},
		"gamelift":   {"POST", "Smithy-Protocol", "rpc-v2-cbor", "", "\x66__type\x6dInvalidAction"},
	} {
		req, err := http.NewRequest(ask.method, *r.endpoint(0, false)+"/", strings.NewReader(ask.body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set(ask.header, ask.value)
		req.Header.Set("X-Amz-Date", "20300101T000000Z")
		req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+testKey+"/20300101/"+testRegion+"/"+service+"/aws4_request, SignedHeaders=host;x-amz-date, Signature="+strings.Repeat("0", 64))
		resp, err := r.http(0).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), ask.answer) || !strings.Contains(string(body), service+"' is not available") {
			t.Errorf("%s: %s %s %v", service, resp.Status, body, err)
		}
	}
}
