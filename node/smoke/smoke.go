// Package smoke tests a running node end to end with temporary resources in the cluster's first account. It is a client
// of the node's admin socket, and uses the same AWS operations as a tenant.
package smoke

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/doctor"
)

// Options configures a test.
type Options struct {
	Dir string // the node's data directory
	// Image returns the ID of a Linux image that runs user data. It is called only if the node runs instances.
	Image    func(context.Context) (string, error)
	Timeout  time.Duration // of each step
	Progress func(step string)
}

// test is one run against one node.
type test struct {
	Options
	admin *admin.Client
	s3    *s3.Client
	ec2   *ec2.Client
	ebs   *ebs.Client

	region      string
	self        admin.Member
	other       *admin.Member // a second node for instances, if there is one; in the same zone if possible
	acrossZones bool          // instances may migrate to other zones
	// name is the bucket's name and the tag of all other resources. It is the same in every run on a node, so a run
	// finds what a killed one has left.
	name string

	local, remote guest
	findings      []doctor.Finding
}

// Run runs the test and removes its resources, even if ctx ends. A failed step is a finding, not an error.
func Run(ctx context.Context, o Options) ([]doctor.Finding, error) {
	t, err := newTest(ctx, o)
	if err != nil {
		return nil, err
	}
	o.Progress("for resources of an earlier smoke test")
	if _, err := t.timed(ctx, t.cleanUp); err != nil {
		return nil, fmt.Errorf("remove the resources of an earlier smoke test: %w", err)
	}
	const status = "Run `hive status` for the cause."
	t.step(ctx, "object", t.object, status)
	switch {
	case !runsInstances(t.self):
		t.skip("guest", "this node does not run instances")
	case t.step(ctx, "guest", t.boot, "Use a Linux image with virtio drivers that runs user data, and check the "+
		"warnings above. Emulated guests can need a longer --timeout."):
		t.step(ctx, "volume", t.volume, status)
		t.step(ctx, "network", t.network, "Allow the nodes' VXLAN or WireGuard port in the hosts' firewalls, and use "+
			"the same MTU on all hosts and switches.")
		switch {
		case t.other == nil:
			t.skip("migration", "no other node accepts instances")
		case t.other.Zone != t.self.Zone && !t.acrossZones:
			t.skip("migration", "no other node is in this zone, and instances.other-zones is not set")
		default:
			t.step(ctx, "migration", t.migration, "Use the same QEMU version on both hosts, and check their logs.")
		}
	}
	t.step(context.WithoutCancel(ctx), "cleanup", t.cleanUp, "Run `hive doctor --smoke` again to remove the rest.")
	return t.findings, nil
}

func newTest(ctx context.Context, o Options) (*test, error) {
	client, err := awscall.New(awscall.Config{Socket: filepath.Join(o.Dir, admin.Socket)})
	if err != nil {
		return nil, err
	}
	t := &test{
		Options: o, admin: admin.NewClient(o.Dir),
		s3:  s3.NewFromConfig(client.For("s3"), func(o *s3.Options) { o.UsePathStyle = true }),
		ec2: ec2.NewFromConfig(client.For("ec2")), ebs: ebs.NewFromConfig(client.For("ebs")),
	}
	var s admin.Status
	if err := t.admin.Do(ctx, "GET", "/v1/status", nil, &s); err != nil {
		return nil, err
	}
	if !s.Formed {
		return nil, errors.New("the cluster has not formed: join the remaining nodes first")
	}
	var others []admin.Member
	for _, m := range s.Members {
		if m.Node == s.Node {
			t.self = m
		} else if runsInstances(m) && m.Health == "alive" && m.Use == "" {
			others = append(others, m)
		}
	}
	for _, m := range others {
		if t.other == nil || m.Zone == t.self.Zone {
			t.other = &m
		}
	}
	var settings admin.Settings
	if err := t.admin.Do(ctx, "GET", "/v1/settings", nil, &settings); err != nil {
		return nil, err
	}
	for _, x := range settings.Values {
		t.acrossZones = t.acrossZones || x.Key == "instances.other-zones" && x.Value == "true"
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s", s.ClusterID, s.Node))
	t.region, t.name = s.Region, fmt.Sprintf("hive-smoke-%x", sum[:8])
	return t, nil
}

func runsInstances(m admin.Member) bool {
	return slices.Contains(m.Caps, cluster.CapEC2) && slices.Contains(m.Caps, cluster.CapVPC)
}

// action is a step of the test. It returns what it has shown.
type action func(context.Context) (string, error)

// step records the result of an action, and reports whether it succeeded.
func (t *test) step(ctx context.Context, name string, run action, remedy string) bool {
	t.Progress(name + " (smoke test)")
	shown, err := t.timed(ctx, run)
	f := doctor.Finding{Check: "smoke " + name, Grade: doctor.OK, What: shown}
	if err != nil {
		f.Grade, f.What, f.Do = doctor.Problem, err.Error(), remedy
	}
	t.findings = append(t.findings, f)
	return err == nil
}

func (t *test) timed(ctx context.Context, run action) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	began := time.Now()
	shown, err := run(ctx)
	return fmt.Sprintf("%s (%.1f s)", shown, time.Since(began).Seconds()), err
}

func (t *test) skip(name, reason string) {
	t.findings = append(t.findings, doctor.Finding{Check: "smoke " + name, Grade: doctor.OK, What: "skipped: " + reason})
}

const objectKey = "object"

func (t *test) object(ctx context.Context) (string, error) {
	bucket := &s3.CreateBucketInput{Bucket: &t.name}
	if t.region != "us-east-1" {
		bucket.CreateBucketConfiguration = &types.CreateBucketConfiguration{
			LocationConstraint: types.BucketLocationConstraint(t.region),
		}
	}
	if _, err := t.s3.CreateBucket(ctx, bucket); err != nil {
		return "", err
	}
	written := make([]byte, 8<<20)
	rand.Read(written)
	_, err := t.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: &t.name, Key: new(objectKey), Body: bytes.NewReader(written)})
	if err != nil {
		return "", err
	}
	out, err := t.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &t.name, Key: new(objectKey)})
	if err != nil {
		return "", err
	}
	defer out.Body.Close()
	read, err := io.ReadAll(out.Body)
	if err != nil {
		return "", err
	}
	if !bytes.Equal(read, written) {
		return "", errors.New("the object differs from what was written")
	}
	return "wrote 8 MiB and read them back", nil
}

// await polls until check returns an error or nothing to wait for.
func await(ctx context.Context, check func() (waitsFor string, err error)) error {
	last := "a response"
	for {
		waitsFor, err := check()
		if ctx.Err() != nil {
			return fmt.Errorf("gave up waiting for %s: %w", last, ctx.Err())
		}
		if err != nil || waitsFor == "" {
			return err
		}
		last = waitsFor
		select {
		case <-ctx.Done():
		case <-time.After(500 * time.Millisecond):
		}
	}
}
