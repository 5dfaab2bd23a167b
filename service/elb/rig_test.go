package elb

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/elbapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/service"
	"hive/service/elb/telemetry"
	"hive/service/iam/actions"
)

// rig is the service behind the front door, over the real EC2.
type rig struct {
	*ec2test.Rig
	elb     *Service
	client  *sdk.Client // alice's
	bob     *sdk.Client
	vpc     string
	subnets []string // in two zones
	objects sync.Map // the bodies in the bucket "logs", by key
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := newRigBeforeUpgrade(t)
	r.Must(&fsm.RaiseLevel{Level: fsm.Level})
	return r
}

func newRigBeforeUpgrade(t *testing.T) *rig {
	t.Helper()
	r := &rig{Rig: ec2test.New(t)}
	var nodes []scheduler.Node
	for _, m := range ec2test.Members() {
		nodes = append(nodes, scheduler.Node{ID: m.ID, Zone: m.Zone, Caps: []string{scheduler.CapEC2, scheduler.CapEBS}, Alive: true, VCPUs: 8, MemoryMiB: 8192})
	}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	compute := ec2.New(ec2.Config{
		Region: ec2test.Region, Node: "n-node1", Control: r.Group, Nodes: func() []scheduler.Node { return nodes }, Leader: func() bool { return true }, Replicas: 3, Clock: r.Now, Rand: ec2test.Random(), Log: log,
	})
	objects := service.Client{
		Handlers:  protocol.Handlers{"GetObject": r.getObject},
		Authorize: func(context.Context, *principal.Caller, string, any) error { return nil },
	}
	r.elb = New(Config{Env: r.Env(), Network: compute, PutLog: r.putLog, S3: objects})
	r.Serve(compute)
	door := awsd.New(awsd.Config{Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{}, Services: []awsd.Service{
		{API: elbapi.API(), Handlers: elbapi.Bind(r.elb), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("elasticloadbalancing")},
	}})
	srv := httptest.NewServer(cataloguetest.Watch(t, door))
	t.Cleanup(srv.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &srv.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.client, r.bob = as("AKIAALICE"), as("AKIABOB")
	r.vpc, r.subnets = r.newVPC("10.1.0.0/16", "10.1.1.0/24", "10.1.2.0/24")
	return r
}

// newVPC creates a VPC with subnets in alternating zones, without an internet gateway.
func (r *rig) newVPC(cidr string, subnets ...string) (vpc string, ids []string) {
	r.T.Helper()
	made, err := r.Client.CreateVpc(r.T.Context(), &awsec2.CreateVpcInput{CidrBlock: &cidr})
	if err != nil {
		r.T.Fatal(err)
	}
	for i, block := range subnets {
		zone := []string{"us-test-1a", "us-test-1b"}[i%2]
		out, err := r.Client.CreateSubnet(r.T.Context(), &awsec2.CreateSubnetInput{VpcId: made.Vpc.VpcId, CidrBlock: &block, AvailabilityZone: &zone})
		if err != nil {
			r.T.Fatal(err)
		}
		ids = append(ids, *out.Subnet.SubnetId)
	}
	return *made.Vpc.VpcId, ids
}

// open attaches an internet gateway to the VPC, and adds a pool of public addresses.
func (r *rig) open(pool string) {
	r.T.Helper()
	gateway, err := r.Client.CreateInternetGateway(r.T.Context(), &awsec2.CreateInternetGatewayInput{})
	if err != nil {
		r.T.Fatal(err)
	}
	if _, err := r.Client.AttachInternetGateway(r.T.Context(), &awsec2.AttachInternetGatewayInput{InternetGatewayId: gateway.InternetGateway.InternetGatewayId, VpcId: &r.vpc}); err != nil {
		r.T.Fatal(err)
	}
	r.decide(func(d *fsm.Draft) { fsm.AddressPools.Save(d, pool, fsm.AddressPool{Range: pool}) })
}

// decide records a decision of another part of the program.
func (r *rig) decide(choose func(*fsm.Draft)) {
	r.T.Helper()
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		choose(d)
		cmd = d.Command()
	})
	r.Must(cmd)
}

// balancer creates an internal load balancer.
func (r *rig) balancer(name string, subnets ...string) types.LoadBalancer {
	r.T.Helper()
	out, err := r.client.CreateLoadBalancer(r.T.Context(), &sdk.CreateLoadBalancerInput{
		Name: &name, Type: types.LoadBalancerTypeEnumNetwork, Scheme: types.LoadBalancerSchemeEnumInternal, Subnets: subnets,
	})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.LoadBalancers[0]
}

// group creates a target group for TCP on port 80.
func (r *rig) group(name string, more ...func(*sdk.CreateTargetGroupInput)) types.TargetGroup {
	r.T.Helper()
	in := &sdk.CreateTargetGroupInput{Name: &name, Protocol: types.ProtocolEnumTcp, Port: aws.Int32(80), VpcId: &r.vpc}
	for _, change := range more {
		change(in)
	}
	out, err := r.client.CreateTargetGroup(r.T.Context(), in)
	if err != nil {
		r.T.Fatal(err)
	}
	return out.TargetGroups[0]
}

// listen creates a listener.
func (r *rig) listen(b types.LoadBalancer, port int32, g types.TargetGroup) types.Listener {
	r.T.Helper()
	out, err := r.client.CreateListener(r.T.Context(), listenerFor(b, port, g))
	if err != nil {
		r.T.Fatal(err)
	}
	return out.Listeners[0]
}

func listenerFor(b types.LoadBalancer, port int32, g types.TargetGroup) *sdk.CreateListenerInput {
	return &sdk.CreateListenerInput{
		LoadBalancerArn: b.LoadBalancerArn, Port: &port, Protocol: types.ProtocolEnumTcp, DefaultActions: []types.Action{{Type: types.ActionTypeEnumForward, TargetGroupArn: g.TargetGroupArn}},
	}
}

// instance records an instance in a state, without a launch.
func (r *rig) instance(id, state string) string {
	r.T.Helper()
	r.decide(func(d *fsm.Draft) {
		fsm.Instances.Save(d, fsm.InstanceID(id), fsm.Instance{ID: fsm.InstanceID(id), Account: ec2test.AliceID, VPC: fsm.VPCID(r.vpc), State: state})
	})
	return id
}

// interfaces returns the network interfaces of load balancers.
func (r *rig) interfaces() []ec2types.NetworkInterface {
	r.T.Helper()
	out, err := r.Client.DescribeNetworkInterfaces(r.T.Context(), &awsec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{{Name: aws.String("attachment.instance-owner-id"), Values: []string{"amazon-elb"}}},
	})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.NetworkInterfaces
}

func (r *rig) putLog(_ context.Context, o telemetry.Object) error {
	if o.Bucket != "logs" {
		return telemetry.ErrRefused
	}
	r.objects.Store(o.Key, o.Body)
	return nil
}

func (r *rig) getObject(_ context.Context, _ *principal.Caller, in any) (any, error) {
	body, ok := r.objects.Load(*in.(*s3.GetObjectInput).Key)
	if !ok {
		return nil, protocol.Errorf(http.StatusNotFound, "NoSuchKey", "no such key")
	}
	return &s3.GetObjectOutput{Body: io.NopCloser(bytes.NewReader(body.([]byte)))}, nil
}

// try calls an operation with an input in JSON, which is formatted like by fmt.Sprintf.
func try[In, Out, Options any](
	r *rig, op func(context.Context, *In, ...func(*Options)) (*Out, error), input string, args ...any,
) (*Out, error) {
	r.T.Helper()
	in, decoder := new(In), json.NewDecoder(strings.NewReader(fmt.Sprintf(input, args...)))
	decoder.DisallowUnknownFields()
	r.NoError(decoder.Decode(in))
	return op(r.T.Context(), in)
}

// call is like try for a request that must succeed.
func call[In, Out, Options any](
	r *rig, op func(context.Context, *In, ...func(*Options)) (*Out, error), input string, args ...any,
) *Out {
	r.T.Helper()
	out, err := try(r, op, input, args...)
	r.NoError(err)
	return out
}

// refused is like try for a request that must fail with a code.
func refused[In, Out, Options any](
	r *rig, code string, op func(context.Context, *In, ...func(*Options)) (*Out, error), input string, args ...any,
) {
	r.T.Helper()
	_, err := try(r, op, input, args...)
	if refusal, ok := errors.AsType[smithy.APIError](err); !ok || refusal.ErrorCode() != code {
		r.T.Errorf("%s: %v, want %s", fmt.Sprintf(input, args...), err, code)
	}
}

// wantJSON compares a part of a response with JSON.
func wantJSON[T any](r *rig, got T, want string) {
	r.T.Helper()
	var parsed T
	r.NoError(json.Unmarshal([]byte(want), &parsed))
	if !reflect.DeepEqual(got, parsed) {
		text, err := json.Marshal(got)
		r.NoError(err)
		r.T.Errorf("got %s, want %s", text, want)
	}
}

// alb creates an internal Application Load Balancer and returns its ARN.
func (r *rig) alb(name string) string {
	r.T.Helper()
	return *call(r, r.client.CreateLoadBalancer, `{"Name":%q,"Scheme":"internal","Subnets":[%q,%q]}`,
		name, r.subnets[0], r.subnets[1]).LoadBalancers[0].LoadBalancerArn
}

const notFound = `[{"Type":"fixed-response","FixedResponseConfig":{"StatusCode":"404"}}]`

func (r *rig) listenHTTP(alb string) string {
	r.T.Helper()
	return *call(r, r.client.CreateListener, `{"LoadBalancerArn":%q,"Protocol":"HTTP","Port":80,"DefaultActions":%s}`,
		alb, notFound).Listeners[0].ListenerArn
}

func (r *rig) httpGroup(name string) string { return *r.group(name, speaks("HTTP")).TargetGroupArn }

// certificate records an ACM certificate, which is pending if it has no body.
func (r *rig) certificate(owner fsm.AccountID, id, body string) string {
	arn := "arn:aws:acm:" + ec2test.Region + ":" + string(owner) + ":certificate/" + id
	x := fsm.Certificate{ID: fsm.CertificateIDOf(arn), Account: owner, ARN: arn, Body: body}
	r.decide(func(d *fsm.Draft) { fsm.Certificates.Save(d, x.ID, x) })
	return arn
}
