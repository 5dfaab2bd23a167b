package autoscaling

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd"
	"hive/awsd/api/autoscalingapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/service/elb"
	"hive/service/iam"
	"hive/service/iam/actions"
)

// rig is the service behind the front door, over the real EC2. No node runs instances: the test says what they do.
type rig struct {
	*ec2test.Rig
	ec2      *ec2.Service
	elb      *elb.Service
	iam      *iam.Service
	scaling  *Service
	client   *sdk.Client // alice's
	bob      *sdk.Client
	seen     checks
	template string
	noStart  error // what starts of instances fail with

	mu       sync.Mutex // guards the following
	impaired map[fsm.InstanceID]time.Duration
	before   func(*awsec2.RunInstancesInput) error // called before each launch that is no dry run
	launches int
	sizes    string    // metrics that a group had last
	values   []float64 // that each metric had, the newest first
}

func newRig(t testing.TB) *rig {
	t.Helper()
	r := &rig{Rig: ec2test.New(t), impaired: map[fsm.InstanceID]time.Duration{}}
	var nodes []scheduler.Node
	for _, m := range ec2test.Members() {
		nodes = append(nodes, scheduler.Node{ID: m.ID, Zone: m.Zone, Caps: []string{scheduler.CapEC2, scheduler.CapEBS}, Alive: true, VCPUs: 8, MemoryMiB: 8192})
	}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	r.ec2 = ec2.New(ec2.Config{
		Region: ec2test.Region, Node: "n-node1", Control: r.Group, Nodes: func() []scheduler.Node { return nodes }, Leader: func() bool { return true }, Replicas: 3, Clock: r.Now, Rand: ec2test.Random(), Log: log,
	})
	r.elb = elb.New(elb.Config{Env: r.Env(), Network: r.ec2})
	r.iam = iam.New(iam.Config{Group: r.Group, Clock: r.Now, Rand: ec2test.Random(), Log: log})
	env := r.Env()
	env.LinkRole = r.iam.EnsureLinkedRole
	r.scaling = New(Config{Env: env, Compute: r, Types: r.ec2, Metrics: r, Targets: r.elb})
	r.Serve(r.ec2)
	door := awsd.New(awsd.Config{Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{}, Services: []awsd.Service{
		{API: autoscalingapi.API(), Handlers: autoscalingapi.Bind(r.scaling), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("autoscaling")},
	}})
	srv := httptest.NewServer(cataloguetest.Watch(t, door))
	t.Cleanup(srv.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &srv.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.client, r.bob = as("AKIAALICE"), as("AKIABOB")
	r.template = r.newTemplate("web")
	return r
}

// newTemplate creates a launch template, and the image that it needs.
func (r *rig) newTemplate(name string) string {
	r.T.Helper()
	const ami, snap, vol = "ami-0123456789abcdef0", "snap-0123456789abcdef0", "vol-0123456789abcdef0"
	r.Must(
		&fsm.CreateVolume{Volume: fsm.Volume{ID: vol, Account: ec2test.AliceID, Zone: "us-test-1a", Size: 2, Type: "gp3", Lineage: vol, Replicas: []fsm.NodeID{"n-node1"}}},
		&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: snap, Account: ec2test.AliceID, Volume: vol, Started: 1}},
		&fsm.DeleteVolume{ID: vol, Account: ec2test.AliceID},
		&fsm.RegisterImage{Image: fsm.Image{
			ID: ami, Account: ec2test.AliceID, Name: "tiny", Arch: "x86_64", BootMode: "uefi", RootDevice: "/dev/sda1",
			Mappings: []fsm.BlockMapping{{Device: "/dev/sda1", Snapshot: snap, Size: 2, Type: "gp3", DeleteOnTermination: true}},
		}},
	)
	out, err := r.Client.CreateLaunchTemplate(r.T.Context(), &awsec2.CreateLaunchTemplateInput{LaunchTemplateName: &name, LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
		ImageId: aws.String(ami), InstanceType: ec2types.InstanceTypeT3Micro,
	}})
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.LaunchTemplate.LaunchTemplateId
}

func root(account fsm.AccountID) *principal.Caller {
	return &principal.Caller{Account: string(account), ARN: principal.RootARN(string(account)), Root: true}
}

// Launch implements Compute.
func (r *rig) Launch(ctx context.Context, by Launcher, in *awsec2.RunInstancesInput, tags []fsm.Tag) (ids []fsm.InstanceID, err error) {
	account := by.Account
	if !aws.ToBool(in.DryRun) {
		r.mu.Lock()
		before := r.before
		r.launches++
		r.mu.Unlock()
		if before != nil {
			if err := before(in); err != nil {
				return nil, err
			}
		}
	}
	out, err := r.ec2.RunTagged(ctx, root(account), in, tags)
	if err != nil {
		return nil, err
	}
	for _, i := range out.Instances {
		ids = append(ids, fsm.InstanceID(*i.InstanceId))
	}
	return ids, nil
}

// Terminate implements Compute.
func (r *rig) Terminate(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	_, err := r.ec2.TerminateInstances(ctx, root(account), &awsec2.TerminateInstancesInput{InstanceIds: []string{string(id)}})
	return err
}

// Start implements Compute.
func (r *rig) Start(ctx context.Context, by Launcher, id fsm.InstanceID) error {
	account := by.Account
	if r.noStart != nil {
		return r.noStart
	}
	_, err := r.ec2.StartInstances(ctx, root(account), &awsec2.StartInstancesInput{InstanceIds: []string{string(id)}})
	return err
}

// Stop implements Compute.
func (r *rig) Stop(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error {
	_, err := r.ec2.StopInstances(ctx, root(account), &awsec2.StopInstancesInput{InstanceIds: []string{string(id)}})
	return err
}

// Impaired implements Compute.
func (r *rig) Impaired(context.Context, fsm.AccountID) (map[fsm.InstanceID]time.Duration, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.impaired), nil
}

// PutGroupMetrics implements Metrics.
func (r *rig) PutGroupMetrics(_ context.Context, _ fsm.AccountID, group string, _ time.Time, values map[string]float64) error {
	r.sizes = fmt.Sprint(group, " ", values)
	return nil
}

// GetMetricData implements Metrics.
func (r *rig) GetMetricData(_ context.Context, _ *principal.Caller, in *cloudwatch.GetMetricDataInput) (*cloudwatch.GetMetricDataOutput, error) {
	out := &cloudwatch.GetMetricDataOutput{}
	for _, q := range in.MetricDataQueries {
		out.MetricDataResults = append(out.MetricDataResults, cwtypes.MetricDataResult{Id: q.Id, Values: r.values})
	}
	return out, nil
}

// settle has the controller and the nodes work until nothing changes any more.
func (r *rig) settle() {
	r.T.Helper()
	for range 100 {
		changed := r.Group.Changed()
		r.NoError(r.scaling.reconcileAll(r.T.Context(), &r.seen))
		r.nodesWork()
		select {
		case <-changed:
		default:
			return
		}
	}
	r.T.Fatal("the groups do not come to rest")
}

// nodesWork has instances reach the states that are wanted of them.
func (r *rig) nodesWork() {
	r.T.Helper()
	var next []fsm.Command
	r.View(func(v *fsm.View) {
		for _, i := range fsm.Instances.Scan(v, "") {
			if to := map[string]string{fsm.InstancePending: fsm.InstanceRunning, fsm.InstanceShuttingDown: fsm.InstanceTerminated, fsm.InstanceStopping: fsm.InstanceStopped}[i.State]; to != "" {
				next = append(next, &fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, State: to, Accel: "tcg", Now: r.Now().UnixMilli()})
			}
		}
	})
	r.Must(next...)
}

// create creates a group in both zones.
func (r *rig) create(name string, least, most, desired int32, more ...func(*sdk.CreateAutoScalingGroupInput)) {
	r.T.Helper()
	in := &sdk.CreateAutoScalingGroupInput{
		AutoScalingGroupName: &name, MinSize: &least, MaxSize: &most, DesiredCapacity: &desired, AvailabilityZones: []string{"us-test-1a", "us-test-1b"},
		LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template},
	}
	for _, change := range more {
		change(in)
	}
	if _, err := r.client.CreateAutoScalingGroup(r.T.Context(), in); err != nil {
		r.T.Fatal(err)
	}
}

// group describes a group.
func (r *rig) group(name string) types.AutoScalingGroup {
	r.T.Helper()
	out, err := r.client.DescribeAutoScalingGroups(r.T.Context(), &sdk.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		r.T.Fatal(err)
	}
	if len(out.AutoScalingGroups) != 1 {
		r.T.Fatalf("%d groups are called %s", len(out.AutoScalingGroups), name)
	}
	return out.AutoScalingGroups[0]
}

// activities returns a group's history, the newest first.
func (r *rig) activities(name string) []types.Activity {
	r.T.Helper()
	out, err := r.client.DescribeScalingActivities(r.T.Context(), &sdk.DescribeScalingActivitiesInput{AutoScalingGroupName: &name})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.Activities
}

// ids returns the instances of a group in order.
func ids(g types.AutoScalingGroup) (out []string) {
	for _, i := range g.Instances {
		out = append(out, *i.InstanceId)
	}
	slices.Sort(out)
	return out
}

func (r *rig) setLevel(level int) {
	r.T.Helper()
	r.NoError(r.scaling.steps.Change(r.T.Context(), func(d *fsm.Draft) error {
		cluster, _ := fsm.TheCluster(d.View())
		cluster.Level = level
		fsm.SaveCluster(d, cluster)
		return nil
	}))
}
