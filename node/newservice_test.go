package node_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/awscall"
	"hive/internal/reconcile"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
	"hive/service"
)

// parcels is a made-up service. awsd/gen writes such a table, and the types below, for a real one.
const parcels = `
api	parcels	restJson1	2026-12-20	-
op	ListParcels	ListParcelsInput	ListParcelsOutput	GET	/parcels		200
op	ReturnParcel	ReturnParcelInput	-	DELETE	/parcels		200
op	SendParcel	SendParcelInput	SendParcelOutput	POST	/parcels		200
note	ListParcels	page=NextToken:NextToken:MaxResults
struct	ListParcelsInput		NextToken|u=nextToken	MaxResults|u=maxResults|r=1..100
struct	ListParcelsOutput		Parcels|t=Parcels	NextToken
struct	ReturnParcelInput
struct	SendParcelInput		To|!
struct	SendParcelOutput		To
list	Parcels	member
`

// The inputs and outputs of the operations.
type (
	ListParcelsInput struct {
		NextToken  *string
		MaxResults *int32
	}
	ListParcelsOutput struct {
		Parcels   []string
		NextToken *string
	}
	ReturnParcelInput struct{}
	SendParcelInput   struct{ To *string }
	SendParcelOutput  struct{ To *string }
)

// depot implements the service.
type depot struct {
	accounts atomic.Int64

	mu      sync.Mutex // guards parcels
	parcels []string
}

func (d *depot) SendParcel(_ context.Context, _ *principal.Caller, in *SendParcelInput) (*SendParcelOutput, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.parcels = append(d.parcels, *in.To)
	slices.Sort(d.parcels)
	return &SendParcelOutput{To: in.To}, nil
}

func (d *depot) ListParcels(_ context.Context, _ *principal.Caller, in *ListParcelsInput) (*ListParcelsOutput, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	page := operation.Page{Max: int(*in.MaxResults)}
	if in.NextToken != nil {
		page.After, _ = operation.After(*in.NextToken)
	}
	rows, next := operation.Cut(page, d.parcels, func(to string) string { return to })
	return &ListParcelsOutput{Parcels: rows, NextToken: next}, nil
}

// register returns the registration of the service. Its controller counts the accounts.
func (d *depot) register(env service.Env) service.Definition {
	api := protocol.New(protocol.Service{
		Title: "Parcels", Product: "Amazon Simple Parcel Service",
		Audited: func(op string, _ bool) bool { return op == "SendParcel" },
		Denial:  protocol.Denial{Code: "NotYourDepot", Intro: "The porter has no order. "},
		Words: protocol.Words{
			Throttled: protocol.Errorf(http.StatusBadRequest, "VansAreFull", "Send fewer parcels."),
			BadPage:   protocol.Errorf(http.StatusBadRequest, "TornList", "The list has no such page."),
			Unsupported: func(op string) *protocol.Error {
				return protocol.Errorf(http.StatusBadRequest, "OneWayOnly", "%s is not offered.", op)
			},
		},
	}, parcels, []protocol.Types{
		{In: (*ListParcelsInput)(nil), Out: (*ListParcelsOutput)(nil)},
		{In: (*ReturnParcelInput)(nil)},
		{In: (*SendParcelInput)(nil), Out: (*SendParcelOutput)(nil)},
	}, nil)
	handlers := protocol.Handlers{}
	protocol.Bind(handlers, "ListParcels", d.ListParcels)
	protocol.Bind(handlers, "SendParcel", d.SendParcel)
	count := func(context.Context) error {
		return env.Control.View(func(v *fsm.View) error {
			d.accounts.Store(int64(len(fsm.Accounts(v, ""))))
			return nil
		})
	}
	return service.Definition{
		API: api, Handlers: handlers, Controllers: []reconcile.Loop{env.Controller("parcels", count, fsm.AccountTable)},
	}
}

// client calls the service with a user's key. Without a key it calls as the root user, through the admin socket.
type client struct{ *awscall.Client }

func newClient(t *testing.T, cfg awscall.Config) client {
	t.Helper()
	c, err := awscall.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return client{c}
}

// call sends a REST-JSON request: the SDK has no client for this service.
func (c client) call(ctx context.Context, method, path, body string, out any) error {
	cfg := c.For("parcels")
	target := strings.TrimSuffix(*cfg.BaseEndpoint, "/") + path
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return err
	}
	if keys, err := cfg.Credentials.Retrieve(ctx); err == nil { // the admin socket needs none
		hash := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
		if err := v4.NewSigner().SignHTTP(ctx, keys, req, hash, "parcels", cfg.Region, time.Now()); err != nil {
			return err
		}
	}
	resp, err := cfg.HTTPClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		var e struct {
			Type    string `json:"__type"`
			Message string
		}
		err := json.NewDecoder(resp.Body).Decode(&e)
		return errors.Join(err, &awscall.Error{Code: e.Type, Message: e.Message})
	}
	if out == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

func (c client) send(t *testing.T, to string) error {
	body := fmt.Sprintf(`{"To":%q}`, to)
	return c.call(t.Context(), http.MethodPost, "/parcels", body, nil)
}

func (c client) list(t *testing.T, token string) (out ListParcelsOutput, err error) {
	path := "/parcels?maxResults=2"
	if token != "" {
		path += "&nextToken=" + url.QueryEscape(token)
	}
	return out, c.call(t.Context(), http.MethodGet, path, "", &out)
}

func wantRefusal(t *testing.T, err error, code, message string) {
	t.Helper()
	var refusal *awscall.Error
	if !errors.As(err, &refusal) || refusal.Code != code || refusal.Message != message {
		t.Errorf("got %v, want %s (%s)", err, message, code)
	}
}

// TestAServiceIsOneValue registers a service that no other file names. Everything that Hive does for services works for it.
func TestAServiceIsOneValue(t *testing.T) {
	t.Parallel()
	var d depot
	c, ctx := testcluster.Start(t, 1, d.register), t.Context()
	first := c.Nodes[0]

	// The admin socket offers it.
	root := newClient(t, awscall.Config{Socket: filepath.Join(first.Dir, admin.Socket)})
	for _, to := range []string{"ann", "bob", "cem"} {
		if err := root.send(t, to); err != nil {
			t.Fatal(err)
		}
	}

	// Its listings have pages, whose tokens are sealed.
	page, err := root.list(t, "")
	if err != nil || page.NextToken == nil {
		t.Fatal(page, err)
	}
	second, err := root.list(t, *page.NextToken)
	if got := fmt.Sprint(page.Parcels, second.Parcels, second.NextToken); err != nil || got != "[ann bob] [cem] <nil>" {
		t.Error(got, err)
	}
	_, err = root.list(t, "bob")
	wantRefusal(t, err, "TornList", "The list has no such page.")

	// It names the operations that it does not have.
	err = root.call(ctx, http.MethodDelete, "/parcels", "", nil)
	wantRefusal(t, err, "OneWayOnly", "ReturnParcel is not offered.")

	// Policies decide about signed requests, and it refuses in its own words.
	users, events := sdkClients(t, c)
	name := aws.String("dora")
	user, err := users.CreateUser(ctx, &iam.CreateUserInput{UserName: name})
	if err != nil {
		t.Fatal(err)
	}
	_, err = users.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: name, PolicyName: name,
		PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"parcels:List*","Resource":"*"}}`)})
	if err != nil {
		t.Fatal(err)
	}
	key, err := users.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: name})
	if err != nil {
		t.Fatal(err)
	}
	dora := newClient(t, awscall.Config{Endpoint: endpoint(c), Region: testcluster.Region, AccessKey: *key.AccessKey.AccessKeyId, SecretKey: *key.AccessKey.SecretAccessKey})
	if _, err := dora.list(t, ""); err != nil {
		t.Error(err)
	}
	wantRefusal(t, dora.send(t, "eve"), "NotYourDepot", "The porter has no order. User: "+*user.User.Arn+
		" is not authorized to perform: parcels:SendParcel because no identity-based policy allows the parcels:SendParcel action")

	// Its controller runs on the leader and reads the state.
	testcluster.Eventually(t, "the controller has seen the account", func() error {
		if n := d.accounts.Load(); n != 1 {
			return fmt.Errorf("%d accounts", n)
		}
		return nil
	})

	// The audit trail has the calls that its value names, refused ones too. Those are recorded a little later.
	testcluster.Eventually(t, "the audit trail is complete", func() error {
		out, err := events.LookupEvents(ctx, &cloudtrail.LookupEventsInput{LookupAttributes: []types.LookupAttribute{
			{AttributeKey: types.LookupAttributeKeyEventSource, AttributeValue: aws.String("parcels.amazonaws.com")}}})
		if err != nil {
			return err
		}
		recorded := ""
		for _, e := range out.Events {
			recorded += *e.EventName + " by " + *e.Username + "\n"
		}
		if recorded != "SendParcel by dora\n"+strings.Repeat("SendParcel by root\n", 3) {
			return errors.New(recorded)
		}
		return nil
	})

	// IAM lists it among the services that the user can use.
	job, err := users.GenerateServiceLastAccessedDetails(ctx, &iam.GenerateServiceLastAccessedDetailsInput{Arn: user.User.Arn})
	if err != nil {
		t.Fatal(err)
	}
	report, err := users.GetServiceLastAccessedDetails(ctx, &iam.GetServiceLastAccessedDetailsInput{JobId: job.JobId})
	if err != nil || len(report.ServicesLastAccessed) != 1 || *report.ServicesLastAccessed[0].ServiceName != "Amazon Simple Parcel Service" {
		t.Errorf("%+v, %v", report, err)
	}

	// Its calls can be limited.
	limit := admin.Settings{Values: []admin.Setting{{Key: "throttle.parcels:ListParcels", Value: "0.001/1"}}}
	if err := first.Admin.Do(ctx, http.MethodPatch, "/v1/settings", limit, nil); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the limit holds", func() error {
		_, err = dora.list(t, "")
		if err == nil {
			return errors.New("the call was answered")
		}
		return nil
	})
	wantRefusal(t, err, "VansAreFull", "Send fewer parcels.")
}

func endpoint(c *testcluster.Cluster) string {
	return "http://" + net.JoinHostPort(c.Nodes[0].IP, cluster.APIPort)
}

// sdkClients returns clients of IAM and CloudTrail with the root user's key.
func sdkClients(t *testing.T, c *testcluster.Cluster) (*iam.Client, *cloudtrail.Client) {
	t.Helper()
	cfg := aws.Config{Region: testcluster.Region, BaseEndpoint: aws.String(endpoint(c)), Credentials: rootCredentials(t, c)}
	return iam.NewFromConfig(cfg), cloudtrail.NewFromConfig(cfg)
}

// rootCredentials returns the root user's key.
func rootCredentials(t *testing.T, c *testcluster.Cluster) aws.CredentialsProvider {
	t.Helper()
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	return credentials.NewStaticCredentialsProvider(keys.AccessKey, keys.SecretKey, "")
}
