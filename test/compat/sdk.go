package compat

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// SDK sends calls with the Go SDK's clients. It never retries, and leaves the validation of parameters to the server.
type SDK struct {
	HTTP  *http.Client
	Clock func() time.Time
}

// Do implements Client.
func (s *SDK) Do(ctx context.Context, c Call) (map[string]any, error) {
	cfg := aws.Config{
		HTTPClient: whole{s.HTTP}, Retryer: func() aws.Retryer { return aws.NopRetryer{} },
		APIOptions: []func(*middleware.Stack) error{unchecked},
	}
	return callSDK(ctx, c, cfg, func(options reflect.Value) {
		options.FieldByName("HTTPSignerV4").Set(reflect.ValueOf(signer{s.Clock}))
		if c.Service == "s3" {
			options.FieldByName("UsePathStyle").SetBool(true)
		}
	})
}

// DefaultSDK sends calls with the Go SDK's clients, and sets nothing but the endpoint, the region and the key.
type DefaultSDK struct{ Config aws.Config }

// Do implements Client.
func (s *DefaultSDK) Do(ctx context.Context, c Call) (map[string]any, error) {
	return callSDK(ctx, c, s.Config, func(reflect.Value) {})
}

func callSDK(ctx context.Context, c Call, cfg aws.Config, adjust func(options reflect.Value)) (map[string]any, error) {
	op, err := operationOf(c.Service, c.Op)
	if err != nil {
		return nil, err
	}
	in := reflect.New(op.in)
	if err := fill(c.Params, in.Elem()); err != nil {
		return nil, err
	}
	cfg.Region, cfg.BaseEndpoint, cfg.Credentials = c.Region, &c.Endpoint, c.As.provider()
	client := services()[c.Service].sdk.create(cfg, adjust)
	out := client.MethodByName(c.Op).Call([]reflect.Value{reflect.ValueOf(ctx), in})
	if err, failed := out[1].Interface().(error); failed {
		return nil, refusalOf(err)
	}
	answer := plain(out[0]).(map[string]any)
	for name, v := range answer {
		if stream, ok := v.(io.ReadCloser); ok {
			raw, err := io.ReadAll(stream)
			if err := errors.Join(err, stream.Close()); err != nil {
				return nil, fmt.Errorf("the SDK: reading %s: %w", name, err)
			}
			answer[name] = base64.StdEncoding.EncodeToString(raw)
		}
	}
	return answer, nil
}

func (c Credentials) provider() aws.CredentialsProvider {
	if c.ID == "" {
		return aws.AnonymousCredentials{}
	}
	return aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: c.ID, SecretAccessKey: c.Secret, SessionToken: c.Token}, nil
	})
}

// whole sends a request's body from memory. The SDK closes a request's body as soon as the answer begins. If net/http
// is still reading the body then, it closes the connection in the middle of the answer ("use of closed network
// connection"). The SDK's retries would hide that, but they are off here.
type whole struct{ client *http.Client }

func (w whole) Do(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		raw, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(raw))
	}
	return w.client.Do(r)
}

// unchecked removes the SDK's own validation, so that the server's is tested.
func unchecked(stack *middleware.Stack) error {
	_, err := stack.Initialize.Remove("OperationInputValidation")
	if _, there := stack.Initialize.Get("OperationInputValidation"); there {
		return err
	}
	return nil
}

// signer signs with the world's time.
type signer struct{ clock func() time.Time }

// SignHTTP calls v4.Signer with the world's time.
func (s signer) SignHTTP(ctx context.Context, keys aws.Credentials, r *http.Request, payload, service, region string, _ time.Time, opts ...func(*v4.SignerOptions)) error {
	return v4.NewSigner().SignHTTP(ctx, keys, r, payload, service, region, s.clock(), opts...)
}

// refusalOf converts the SDK's error to a Refusal. It returns other errors unchanged.
func refusalOf(err error) error {
	if errors.As(err, new(smithy.InvalidParamsError)) {
		return fmt.Errorf("the SDK: %w: %w", ErrNotSent, err)
	}
	var api smithy.APIError
	var resp *smithyhttp.ResponseError
	if !errors.As(err, &api) || !errors.As(err, &resp) {
		return fmt.Errorf("the SDK: %w", err)
	}
	return &Refusal{resp.HTTPStatusCode(), api.ErrorCode(), api.ErrorMessage()}
}

// Clients returns the SDK's client for each service. That of S3 uses paths for buckets.
func Clients(cfg aws.Config) map[string]any {
	all := map[string]any{}
	for name, s := range services() {
		all[name] = s.sdk.create(cfg, func(options reflect.Value) {
			if name == "s3" {
				options.FieldByName("UsePathStyle").SetBool(true)
			}
		}).Interface()
	}
	return all
}
