package rds

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	ststypes "github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/aws/smithy-go"

	"hive/awsd"
	"hive/awsd/api/ec2api"
	"hive/awsd/api/rdsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/acm"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
	"hive/service/managed"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager"
)

// rig is the service over the real EC2, Secrets Manager and ACM. It plays the nodes and the guests' agents. The long
// tests in test/ run the real ones.
type rig struct {
	*ec2test.Rig
	*sdk.Client
	bob     *sdk.Client
	service *Service
	secrets *secretsmanager.Service
	keys    *keystore.Store
	denyKey bool

	mu       sync.Mutex // guards the fields below
	agents   map[fsm.InstanceID]*fakeAgent
	exported []string
}

// fakeAgent applies every Spec at once.
type fakeAgent struct {
	spec   dbagent.Spec
	status dbagent.Status
	stuck  bool
	log    string
	sent   dbagent.LogPosition
}

var alice = principal.RootOf(ec2test.AliceID, ec2test.Region)

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t), agents: map[fsm.InstanceID]*fakeAgent{}}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level}, &fsm.CreateAccount{Account: fsm.Account{ID: rdsfsm.Account}})
	box, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), rand.Reader)
	r.NoError(err)
	r.keys = keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: r.Now, Rand: rand.Reader})
	env := r.Env()
	env.Sealer, env.Rand, env.Keys = box, rand.Reader, r.keys
	mayUseKey := func(context.Context, *principal.Caller, principal.KeyUse) (bool, error) { return !r.denyKey, nil }
	compute := ec2.New(ec2.Config{
		Region: ec2test.Region, Node: "n-node1", Control: r.Group, Nodes: r.Gossip, Leader: env.Leads, Replicas: 3,
		Clock: r.Now, Rand: rand.Reader, Log: env.Log, Storage: r.Storage, Keys: r.keys, MayUseKey: mayUseKey,
	})
	r.Serve(compute)
	r.NoError(errors.Join(compute.EnsureDefaultVPC(t.Context(), ec2test.AliceID), compute.EnsureDefaultVPC(t.Context(), ec2test.BobID)))
	r.secrets = secretsmanager.New(secretsmanager.Config{Env: env, MayUseKey: mayUseKey})
	r.service = New(Config{
		Env: env, EC2: compute, Secrets: r.secrets,
		Certificates: acm.New(acm.Config{Env: env}), MayUseKey: mayUseKey,
		Host: managed.Host{
			Compute: ec2api.Bind(compute), S3: r.buckets(), ClusterCA: func() []byte { return nil }, Dial: r.dial,
			Delegate: func(_, _, policy string, _ time.Duration) (*ststypes.Credentials, error) {
				return &ststypes.Credentials{AccessKeyId: new("key"), SecretAccessKey: new("secret"), SessionToken: &policy}, nil
			},
		},
		WriteLogs: func(_ context.Context, _ *principal.Caller, group, _ string, _ int64, messages []string) error {
			r.exported = append(r.exported, group+": "+strings.Join(messages, "|"))
			return nil
		},
	})
	server := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{API: rdsapi.API(), Handlers: rdsapi.Bind(r.service), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("rds")}},
	})))
	t.Cleanup(server.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &server.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{},
			Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.Client, r.bob = as("AKIAALICE"), as("AKIABOB")
	r.offer("17.9")
	return r
}

// edit applies a decision.
func (r *rig) edit(change func(*fsm.Draft)) {
	r.T.Helper()
	r.NoError(r.service.steps.Change(r.T.Context(), func(d *fsm.Draft) error { change(d); return nil }))
}

func (r *rig) offer(version string) {
	id := "0000000000000" + strings.ReplaceAll(version+"0", ".", "")[:4]
	r.Pass(time.Second)
	r.edit(func(d *fsm.Draft) {
		snapshot := fsm.SnapshotID("snap-" + id)
		fsm.Snapshots.Save(d, snapshot, fsm.Snapshot{ID: snapshot, Account: rdsfsm.Account, Size: 2, State: fsm.SnapshotCompleted, Lineage: id})
		fsm.Images.Save(d, fsm.ImageID("ami-"+id), fsm.Image{
			ID: fsm.ImageID("ami-" + id), Account: rdsfsm.Account, Name: "postgres/" + version + "/x86_64/1", Arch: "x86_64",
			BootMode: "uefi", RootDevice: "/dev/xvda", Created: r.Now().UnixMilli(),
			Mappings: []fsm.BlockMapping{{Device: "/dev/xvda", Snapshot: snapshot, Size: 2, Type: "gp3", DeleteOnTermination: true}},
		})
	})
}

// buckets has the operations of S3 on buckets that stay empty.
func (r *rig) buckets() protocol.Handlers {
	handle := func(ctx context.Context, _ *principal.Caller, in any) (any, error) {
		switch in.(type) {
		case *s3.ListObjectsV2Input:
			return &s3.ListObjectsV2Output{}, nil
		case *s3.ListMultipartUploadsInput:
			return &s3.ListMultipartUploadsOutput{}, nil
		}
		return nil, r.service.steps.Change(ctx, func(d *fsm.Draft) error {
			switch in := in.(type) {
			case *s3.CreateBucketInput:
				name := fsm.BucketName(*in.Bucket)
				fsm.Buckets.Save(d, name, fsm.Bucket{Owner: rdsfsm.Account})
			case *s3.DeleteBucketInput:
				fsm.Buckets.Remove(d, fsm.BucketName(*in.Bucket))
			}
			return nil
		})
	}
	return protocol.Handlers{"CreateBucket": handle, "DeleteBucket": handle, "ListObjectsV2": handle, "ListMultipartUploads": handle}
}

func (r *rig) dial(ctx context.Context, guest fsm.Instance, _ int) (net.Conn, error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if err := r.agents[guest.ID].serve(w, req); err != nil {
			r.T.Error(err)
		}
	}))
	r.T.Cleanup(server.Close)
	return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
}

func (a *fakeAgent) serve(w http.ResponseWriter, req *http.Request) (err error) {
	switch req.URL.Path {
	case "/v1/status":
		return json.NewEncoder(w).Encode(a.status)
	case "/v1/logs":
		return json.NewEncoder(w).Encode(dbagent.Logs{Files: []dbagent.LogFile{{Name: "log", Size: int64(len(a.log))}}, Exported: a.sent})
	case "/v1/logs/log":
		offset, err := strconv.Atoi(req.FormValue("offset"))
		if err == nil {
			_, err = w.Write([]byte(a.log[offset:]))
		}
		return err
	case "/v1/exported":
		return json.NewDecoder(req.Body).Decode(&a.sent)
	}
	a.spec = dbagent.Spec{}
	if err := json.NewDecoder(req.Body).Decode(&a.spec); err != nil || a.stuck {
		return err
	}
	a.status.Ready, a.status.Revision = true, a.spec.Revision
	if a.spec.Password.Verifier != "" {
		a.status.PasswordID = a.spec.Password.ID
	}
	if leaf, _ := pem.Decode([]byte(a.spec.Certificate)); leaf != nil {
		a.status.Certificate = leaf.Bytes
	}
	return nil
}

// settle runs the controller, and does what the nodes would do, for more steps than any change takes.
func (r *rig) settle() {
	r.T.Helper()
	for range 12 {
		for _, busy := range []bool{true, false} {
			_, err := r.service.pass(r.T.Context(), busy)
			r.NoError(err)
		}
		r.actAsNodes()
	}
}

func (r *rig) actAsNodes() {
	var cmds []fsm.Command
	next := map[string]string{fsm.InstancePending: fsm.InstanceRunning, fsm.InstanceShuttingDown: fsm.InstanceTerminated}
	r.View(func(v *fsm.View) {
		for _, i := range fsm.Instances.Scan(v, "") {
			if next[i.State] != "" {
				cmds = append(cmds, &fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, State: next[i.State], Now: r.Now().UnixMilli()})
			}
			if r.agents[i.ID] == nil {
				key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
				r.NoError(err)
				public, err := x509.MarshalPKIXPublicKey(key.Public())
				r.NoError(err)
				r.agents[i.ID] = &fakeAgent{status: dbagent.Status{PublicKey: public}}
			}
		}
		for _, x := range fsm.Volumes.Scan(v, "") {
			if x.Modifying(v) {
				cmds = append(cmds, &fsm.SetVolumeResized{ID: x.ID, Generation: x.Generation, Size: x.Size, Now: 1})
			}
		}
	})
	r.Must(cmds...)
}

func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	r.NoError(err)
}

func (r *rig) fails(code string) func(any, error) {
	return func(_ any, err error) {
		r.T.Helper()
		if refused, ok := errors.AsType[smithy.APIError](err); !ok || refused.ErrorCode() != code {
			r.T.Errorf("got %v, want %s", err, code)
		}
	}
}

func createInput(name string, changes ...func(*sdk.CreateDBInstanceInput)) *sdk.CreateDBInstanceInput {
	in := &sdk.CreateDBInstanceInput{
		DBInstanceIdentifier: &name, Engine: new("postgres"), DBInstanceClass: new("db.t3.micro"), AllocatedStorage: aws.Int32(20),
		MasterUsername: new("shop"), MasterUserPassword: new("first-password"), PreferredMaintenanceWindow: new("Sun:05:00-Sun:05:30"),
	}
	for _, change := range changes {
		change(in)
	}
	return in
}

// create returns once a new DB instance is available.
func (r *rig) create(name string, changes ...func(*sdk.CreateDBInstanceInput)) {
	r.T.Helper()
	r.ok(r.CreateDBInstance(r.T.Context(), createInput(name, changes...)))
	r.want(name, available)
}

// want settles, checks the status of a DB instance, and returns it.
func (r *rig) want(name, status string) types.DBInstance {
	r.T.Helper()
	r.settle()
	out, err := r.DescribeDBInstances(r.T.Context(), &sdk.DescribeDBInstancesInput{DBInstanceIdentifier: &name})
	r.NoError(err)
	if got := *out.DBInstances[0].DBInstanceStatus; got != status {
		r.T.Fatalf("%s is %s, want %s", name, got, status)
	}
	return out.DBInstances[0]
}

func (r *rig) modify(name string, in sdk.ModifyDBInstanceInput) (*sdk.ModifyDBInstanceOutput, error) {
	in.DBInstanceIdentifier = &name
	return r.ModifyDBInstance(r.T.Context(), &in)
}

func (r *rig) site(name string) (x site) {
	r.View(func(v *fsm.View) {
		db, err := instances.find(v, r.service.scope(alice), name)
		r.NoError(err)
		x = siteOf(v, db)
	})
	return x
}

func (r *rig) agent(name string) *fakeAgent { return r.agents[r.site(name).guest.ID] }

// wantHeld checks what an account has besides its default network.
func (r *rig) wantHeld(account fsm.AccountID, want string) {
	r.T.Helper()
	r.settle()
	r.View(func(v *fsm.View) {
		if got := strings.Join(fsm.AccountHolds(v, account), ", "); got != want {
			r.T.Errorf("account %s has %q, want %q", account, got, want)
		}
	})
}
