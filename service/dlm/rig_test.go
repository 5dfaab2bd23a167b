package dlm

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd"
	"hive/awsd/api/dlmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service"
	"hive/service/iam/actions"
)

const role = "arn:aws:iam::" + ec2test.AliceID + ":role/dlm"

// rig is the service behind the front door, over the real EC2. Its clock begins at 03:04:05 on the second of January 2030.
type rig struct {
	*ec2test.Rig
	ec2     *ec2.Service
	service *Service
	client  *sdk.Client // alice's
	bob     *sdk.Client
	swept   time.Time

	mu     sync.Mutex // guards the following
	leads  bool
	denied error                            // when a role is assumed
	before func(operation, id string) error // called before each call of EC2
	calls  []string
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{Rig: ec2test.New(t), leads: true}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	r.ec2 = ec2.New(ec2.Config{Region: ec2test.Region, Node: "n-node1", Control: r.Group, Replicas: 3, Storage: storage{r: r}, Clock: r.Now, Rand: ec2test.Random(), Log: log})
	r.Serve(r.ec2)
	r.service = r.newService(log)
	door := awsd.New(awsd.Config{Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{}, Services: []awsd.Service{
		{API: dlmapi.API(), Handlers: dlmapi.Bind(r.service), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("dlm")},
	}})
	srv := httptest.NewServer(cataloguetest.Watch(t, door))
	t.Cleanup(srv.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &srv.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.client, r.bob = as("AKIAALICE"), as("AKIABOB")
	return r
}

// storage is the volumes' engine. Volumes have no content.
type storage struct {
	ec2.Storage
	r *rig
}

// Freeze implements ec2.Storage.
func (s storage) Freeze(ctx context.Context, id fsm.SnapshotID) error {
	var x fsm.Volume
	s.r.View(func(v *fsm.View) {
		snapshot, _ := fsm.Snapshots.Get(v, id)
		x, _ = fsm.Volumes.Get(v, snapshot.Volume)
	})
	return s.r.Group.Propose(ctx, &fsm.CompleteSnapshot{ID: id, Generation: x.Generation, Now: s.r.Now().UnixMilli()})
}

// newService returns the service of one node.
func (r *rig) newService(log *slog.Logger) *Service {
	return New(Config{Compute: r, Env: service.Env{
		Region: ec2test.Region, Control: r.Group, Clock: r.Now, Rand: ec2test.Random(), Log: log,
		Leads: func() bool { r.mu.Lock(); defer r.mu.Unlock(); return r.leads },
		Assume: func(_ context.Context, _ principal.Service, arn, _ string) (*principal.Caller, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.denied != nil {
				return nil, r.denied
			}
			return &principal.Caller{Account: principal.AccountOf(arn), ARN: arn}, nil
		},
	}})
}

func (r *rig) called(operation, id string) error {
	r.mu.Lock()
	r.calls = append(r.calls, operation+" "+id)
	before := r.before
	r.mu.Unlock()
	if before == nil {
		return nil
	}
	return before(operation, id)
}

// Snapshot implements Compute.
func (r *rig) Snapshot(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotInput, tags []fsm.Tag, token string) error {
	if err := r.called("snapshot", *in.VolumeId); err != nil {
		return err
	}
	_, err := r.ec2.CreateSnapshotFor(ctx, c, in, tags, token)
	return err
}

// SnapshotInstance implements Compute.
func (r *rig) SnapshotInstance(ctx context.Context, c *principal.Caller, in *awsec2.CreateSnapshotsInput, tags []fsm.Tag, token string) error {
	if err := r.called("snapshots", *in.InstanceSpecification.InstanceId); err != nil {
		return err
	}
	_, err := r.ec2.CreateSnapshotsFor(ctx, c, in, tags, token)
	return err
}

// Do implements Compute.
func (r *rig) Do(ctx context.Context, c *principal.Caller, in any) (err error) {
	if err := r.called(strings.TrimPrefix(fmt.Sprintf("%T", in), "*ec2."), ""); err != nil {
		return err
	}
	switch in := in.(type) {
	case *awsec2.DeleteSnapshotInput:
		_, err = r.ec2.DeleteSnapshot(ctx, c, in)
	case *awsec2.ModifySnapshotAttributeInput:
		_, err = r.ec2.ModifySnapshotAttribute(ctx, c, in)
	case *awsec2.EnableFastSnapshotRestoresInput:
		_, err = r.ec2.EnableFastSnapshotRestores(ctx, c, in)
	case *awsec2.DisableFastSnapshotRestoresInput:
		_, err = r.ec2.DisableFastSnapshotRestores(ctx, c, in)
	default:
		err = fmt.Errorf("no operation takes %T", in)
	}
	return err
}

// refuse has calls of EC2 fail.
func (r *rig) refuse(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.before = func(string, string) error { return err }
	if err == nil {
		r.before = nil
	}
}

// volume creates a volume with tags: "backup=yes".
func (r *rig) volume(id fsm.VolumeID, tags ...string) {
	r.T.Helper()
	r.Must(&fsm.CreateVolume{
		Volume: fsm.Volume{ID: id, Account: ec2test.AliceID, Zone: "us-test-1a", Size: 2, Type: "gp3", Lineage: string(id), Replicas: []fsm.NodeID{"n-node1"}}, Tags: tagList(tags),
	})
}

// instance launches an instance with tags, and with volumes by their tags. It boots from the one that has none.
func (r *rig) instance(id fsm.InstanceID, tags []string, volumes map[fsm.VolumeID][]string) {
	r.T.Helper()
	const image = fsm.ImageID("ami-0123456789abcdef0")
	r.View(func(v *fsm.View) {
		if !fsm.Images.Has(v, image) {
			defer r.Must(&fsm.RegisterImage{Image: fsm.Image{ID: image, Account: ec2test.AliceID, Name: "tiny"}})
		}
	})
	cmd := &fsm.LaunchInstances{
		Instances: []fsm.Instance{{ID: id, Account: ec2test.AliceID, Image: image, Type: "t3.nano", Zone: "us-test-1a", Node: "n-node1", RootDevice: "/dev/sda1"}},
		Capacity:  []fsm.NodeCapacity{{Node: "n-node1", VCPUs: 9, Memory: 9}},
		Tags:      []fsm.ResourceTags{{Account: ec2test.AliceID, Resource: string(id), Tags: tagList(tags)}},
	}
	for volume, tags := range volumes {
		device := "/dev/sda1"
		if tags != nil {
			device = "/dev/sd" + string(volume[len(volume)-1])
			cmd.Tags = append(cmd.Tags, fsm.ResourceTags{Account: ec2test.AliceID, Resource: string(volume), Tags: tagList(tags)})
		}
		cmd.Volumes = append(cmd.Volumes, fsm.Volume{
			ID: volume, Account: ec2test.AliceID, Zone: "us-test-1a", Size: 2, Type: "gp3", Lineage: string(volume), Replicas: []fsm.NodeID{"n-node1"},
			Attachment: &fsm.Attachment{Instance: id, Device: device},
		})
	}
	r.Must(cmd)
}

func tagList(all []string) (out []fsm.Tag) {
	for _, t := range all {
		key, value, _ := strings.Cut(t, "=")
		out = append(out, fsm.Tag{Key: key, Value: value})
	}
	return out
}

// daily returns a policy that takes snapshots at four o'clock of volumes with the tag backup=yes.
func daily(retain types.RetainRule) *types.PolicyDetails {
	return &types.PolicyDetails{
		ResourceTypes: []types.ResourceTypeValues{"VOLUME"}, TargetTags: []types.Tag{{Key: aws.String("backup"), Value: aws.String("yes")}},
		Schedules: []types.Schedule{{
			Name: aws.String("daily"), CreateRule: &types.CreateRule{Interval: aws.Int32(24), IntervalUnit: "HOURS", Times: []string{"04:00"}}, RetainRule: &retain,
		}},
	}
}

func count(n int32) types.RetainRule { return types.RetainRule{Count: &n} }

func days(n int32) types.RetainRule { return types.RetainRule{Interval: &n, IntervalUnit: "DAYS"} }

// create creates a policy.
func (r *rig) create(d *types.PolicyDetails) string {
	r.T.Helper()
	out, err := r.client.CreateLifecyclePolicy(r.T.Context(), &sdk.CreateLifecyclePolicyInput{Description: aws.String("a policy"), ExecutionRoleArn: aws.String(role), State: "ENABLED", PolicyDetails: d})
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.PolicyId
}

// get describes a policy.
func (r *rig) get(id string) *types.LifecyclePolicy {
	r.T.Helper()
	out, err := r.client.GetLifecyclePolicy(r.T.Context(), &sdk.GetLifecyclePolicyInput{PolicyId: &id})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.Policy
}

// look lets time go by, and has the leader look at the policies.
func (r *rig) look(d time.Duration) {
	r.T.Helper()
	r.Pass(d)
	r.NoError(r.service.reconcileAll(r.T.Context(), &r.swept))
}

// snapshots returns the snapshots of a volume with the time of each, the oldest first.
func (r *rig) snapshots(volume fsm.VolumeID) (out []string) {
	r.T.Helper()
	r.View(func(v *fsm.View) {
		for _, x := range fsm.Snapshots.Scan(v, "") {
			if x.Volume == volume {
				out = append(out, time.UnixMilli(x.Started).UTC().Format("02 15:04"))
			}
		}
	})
	slices.Sort(out)
	return out
}

// tagsOf returns the tags of a volume's only snapshot: "dlm:managed=true".
func (r *rig) tagsOf(volume fsm.VolumeID) (out []string) {
	r.T.Helper()
	r.View(func(v *fsm.View) {
		for id, x := range fsm.Snapshots.Scan(v, "") {
			if x.Volume == volume {
				for _, t := range fsm.TagsOf(v, string(id)) {
					out = append(out, t.Key+"="+t.Value)
				}
			}
		}
	})
	return out
}

func (r *rig) want(volume fsm.VolumeID, taken ...string) {
	r.T.Helper()
	if got := r.snapshots(volume); !slices.Equal(got, taken) {
		r.T.Errorf("%s has snapshots of %q, want %q", volume, got, taken)
	}
}

var (
	unreachable = protocol.Errorf(503, "Unavailable", "The volume cannot be frozen now.")
	forbidden   = protocol.Errorf(403, "UnauthorizedOperation", "You are not authorized to perform this operation. Encoded authorization failure message: AbC")
)
