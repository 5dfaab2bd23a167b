package instanceconnect

import (
	"context"
	"crypto/rsa"
	"fmt"
	"math/big"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2instanceconnect"
	"golang.org/x/crypto/ssh"

	"hive/awsd"
	"hive/awsd/api/instanceconnectapi"
	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/seal"
	"hive/service/iam/actions"
)

type rig struct {
	*ec2test.Rig
}

func newRig(t testing.TB) *rig {
	r := &rig{Rig: ec2test.New(t)}
	env := r.Env()
	compute := ec2.New(ec2.Config{
		Region: env.Region, Control: env.Control, Clock: env.Clock, Rand: env.Rand, Log: env.Log,
		Node: "n-node1", Nodes: r.Gossip, Replicas: 3, Storage: r.Storage,
	})
	r.Serve(compute)
	r.AMI = r.Image()
	return r
}

const pushed = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ5RlDkp9nyUl9JE4aTlxcR3z7NtGT9Ol3QSNTiRkmCw"

// connectAs returns a client of EC2 Instance Connect, behind a front door where policies decide.
func (r *rig) connectAs(c principal.Caller) *sdk.Client {
	box, err := seal.New(make([]byte, seal.KeySize), ec2test.Random())
	r.NoError(err)
	door := httptest.NewServer(cataloguetest.Watch(r.T, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: clerkKey{c}, Authorizer: access.NewAuthorizer(r.Group, box, r.Now),
		Services: []awsd.Service{{
			API: instanceconnectapi.API(), Handlers: instanceconnectapi.Bind(New(r.Env())), Access: actions.New(ec2test.Region, r.Group.View).Access("ec2-instance-connect"),
		}},
	})))
	r.T.Cleanup(door.Close)
	return sdk.New(sdk.Options{
		Region: ec2test.Region, BaseEndpoint: &door.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider("AKIACLERK", "secret", ""),
	})
}

func rootUser(account string) principal.Caller {
	return principal.Caller{Account: account, ARN: "arn:aws:iam::" + account + ":root", UserID: account, Root: true}
}

func (r *rig) push(client *sdk.Client, instance, user, key string) error {
	_, err := client.SendSSHPublicKey(r.T.Context(), &sdk.SendSSHPublicKeyInput{InstanceId: &instance, InstanceOSUser: &user, SSHPublicKey: &key})
	return err
}

func (r *rig) pushedTo(instance string) (x fsm.InstanceKeys) {
	r.View(func(v *fsm.View) { x, _ = fsm.PushedKeys.Get(v, fsm.InstanceID(instance)) })
	return x
}

func TestAPushedKeyIsValidForAMinute(t *testing.T) {
	r := newRig(t)
	instance, alice := r.instance(fsm.InstanceRunning), r.connectAs(rootUser(ec2test.AliceID))
	out, err := alice.SendSSHPublicKey(r.T.Context(), &sdk.SendSSHPublicKeyInput{
		InstanceId: &instance, InstanceOSUser: aws.String("ubuntu"), AvailabilityZone: &r.Nodes[0].Zone, SSHPublicKey: aws.String(`command="id" ` + pushed + " me\n#Timestamp=9999999999\n"),
	})
	r.NoError(err)
	want := fsm.PushedKey{User: "ubuntu", Key: pushed, Caller: rootUser(ec2test.AliceID).ARN, Request: *out.RequestId, Until: r.Now().Add(time.Minute).UnixMilli()}
	if got := r.pushedTo(instance).Keys; !out.Success || want.Request == "" || len(got) != 1 || got[0] != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	for i := range maxPushedKeys - 1 {
		r.NoError(r.push(alice, instance, fmt.Sprint("user", i), pushed))
	}
	ec2test.WantCode(t, r.push(alice, instance, "another", pushed), "ThrottlingException")
	r.Pass(time.Second)
	r.NoError(r.push(alice, instance, "ubuntu", pushed)) // it replaces itself
	r.Pass(59 * time.Second)
	r.NoError(r.push(alice, instance, "another", pushed))
	if got := r.pushedTo(instance).Keys; len(got) != 2 {
		t.Errorf("after a minute: %+v", got)
	}
	r.Observe(instance, fsm.InstanceTerminated)
	if got := r.pushedTo(instance).Keys; got != nil {
		t.Errorf("of a terminated instance: %+v", got)
	}
}

func TestBadPushesAreRefused(t *testing.T) {
	r := newRig(t)
	running, stopped, alice := r.instance(fsm.InstanceRunning), r.instance(fsm.InstanceStopped), r.connectAs(rootUser(ec2test.AliceID))
	short, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 1023, 1), E: 65537})
	r.NoError(err)
	ec2test.WantCode(t, r.push(alice, running, "root", string(ssh.MarshalAuthorizedKey(short))), "InvalidArgsException")
	ec2test.WantCode(t, r.push(alice, running, "root", strings.Repeat("x", 100)), "InvalidArgsException")
	for _, user := range []string{"../root", "root\n", "1000", "a b"} {
		ec2test.WantCode(t, r.push(alice, running, user, pushed), "InvalidArgsException")
	}
	_, err = alice.SendSSHPublicKey(r.T.Context(), &sdk.SendSSHPublicKeyInput{InstanceId: &running, InstanceOSUser: aws.String("root"), SSHPublicKey: aws.String(pushed), AvailabilityZone: aws.String("us-test-1b")})
	ec2test.WantCode(t, err, "InvalidArgsException")
	ec2test.WantCode(t, r.push(alice, stopped, "root", pushed), "EC2InstanceStateInvalidException")
	ec2test.WantCode(t, r.push(r.connectAs(rootUser(ec2test.BobID)), running, "root", pushed), "EC2InstanceNotFoundException")
	_, err = alice.SendSerialConsoleSSHPublicKey(r.T.Context(), &sdk.SendSerialConsoleSSHPublicKeyInput{InstanceId: &running, SSHPublicKey: aws.String(pushed)})
	ec2test.WantCode(t, err, "SerialConsoleSessionUnsupportedException")
	if got := r.pushedTo(running).Keys; got != nil {
		t.Errorf("recorded: %+v", got)
	}
}

func TestAPolicyNamesTheUserAndTheTagsOfAPush(t *testing.T) {
	r := newRig(t)
	web, other := r.instance(fsm.InstanceRunning), r.instance(fsm.InstanceRunning)
	const id = "AIDAALICECLERK"
	r.Must(
		&fsm.AddTags{Account: ec2test.AliceID, Resources: []string{web}, Tags: []fsm.Tag{{Key: "team", Value: "web"}}},
		&fsm.CreateUser{User: fsm.User{Account: ec2test.AliceID, ID: id, Name: "clerk", Path: "/", Created: 1}},
		&fsm.PutInlinePolicy{Account: ec2test.AliceID, Owner: id, Policy: fsm.InlinePolicy{Name: "p", Document: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",
			"Action":"ec2-instance-connect:SendSSHPublicKey","Resource":"arn:aws:ec2:*:*:instance/*","Condition":{"StringEquals":{"ec2:osuser":"ubuntu","aws:ResourceTag/team":"web"}}}]}`}},
	)
	clerk := r.connectAs(principal.Caller{Account: ec2test.AliceID, ARN: "arn:aws:iam::" + ec2test.AliceID + ":user/clerk", UserID: id, UserName: "clerk"})
	r.NoError(r.push(clerk, web, "ubuntu", pushed))
	ec2test.WantCode(t, r.push(clerk, web, "root", pushed), "AccessDeniedException")
	ec2test.WantCode(t, r.push(clerk, other, "ubuntu", pushed), "AccessDeniedException")
}

func (r *rig) instance(state string) string {
	id := r.RunOn(0, "t3.nano")
	if state != fsm.InstanceRunning {
		r.Observe(id, state)
	}
	return id
}

// clerkKey authenticates every request as one caller.
type clerkKey struct{ caller principal.Caller }

func (k clerkKey) Lookup(context.Context, string, string) (string, principal.Caller, error) {
	return "secret", k.caller, nil
}
