//go:build system && upgrade

package test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/compat"
	"hive/test/rig"
)

//hive:test upgrade
func TestARollingUpgradeFromTheLastRelease(t *testing.T) { rollFrom(t, "last") }

//hive:test cluster 7m
func TestARollingUpgradeFromTheSecondRelease(t *testing.T) { rollFrom(t, "0.2.0") }

// rollFrom upgrades three nodes of a released binary while clients write objects and a guest writes to an encrypted
// volume. The first two nodes are restarted by hand, so that each mix of versions serves. From the last release,
// they are also rolled back once.
func rollFrom(t *testing.T, version string) {
	installed := filepath.Join(shortDir(t), "hive")
	install(t, release(t, version), installed)
	l := newLab(t, 3, func(o *rig.Options) { o.Bin = installed })
	imagesAndKeys(t, l)
	launched, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.old, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("lab"),
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		Placement: &types.Placement{AvailabilityZone: aws.String(twoNodeZone)},
	})
	must(t, err)
	id := *launched.Instances[0].InstanceId
	l.vpc = *launched.Instances[0].VpcId
	l.running(t, id)
	l.booted(t, id)
	volume := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1), Encrypted: aws.Bool(true)})
	writer := l.startWriter(t, id, l.attach(t, volume, id, "/dev/sdf"))
	objects := newLoad(t, l.Cluster, "upgrade")
	objects.pause = 100 * time.Millisecond
	objects.start(t, 3)

	var services []*compat.Session
	if version == "last" {
		services = beginContracts(t, l.Cluster)
	}
	serves := func(step string) {
		t.Helper()
		must(t, l.Ready(soon(t)))
		objects.progress(t, 40)
		writer.progress(t)
		nodesReadEachOthersWrites(t, l.Cluster, objects.bucket, step)
		for _, s := range services {
			round := s.Round(objects.count())
			for _, stage := range []string{"use", "grow", "shrink"} {
				must(t, round.Run(soon(t), stage))
			}
		}
		t.Logf("%s: %d objects and %d blocks", step, objects.count(), writer.count(t))
	}
	serves("released")
	roll := func(to, step string) {
		install(t, to, installed)
		for _, n := range l.Nodes[:2] {
			must(t, n.Stop(soon(t)))
			must(t, n.Start())
			serves(step + "-" + n.Name)
		}
	}
	if version == "last" {
		roll(program(t), "tried")
		roll(release(t, version), "rolled-back")
	}
	roll(program(t), "upgraded")
	mustHive(t, "upgrade", "apply", "--yes", "--hive-dir", l.Nodes[0].Dir)
	// This setting needs the new version's features, which must be enabled when the command returns.
	mustHive(t, "cluster", "settings", "instances.guest-integration=true", "--hive-dir", l.Nodes[0].Dir)
	serves("upgraded")
	for _, n := range l.Nodes {
		_, err := command(t, nil, "cmp", program(t), fmt.Sprintf("/proc/%d/exe", n.PID()))
		must(t, err)
	}

	objects.stop()
	objects.verify(t)
	writer.verify(t)

	// The target must leave out the devices that only newer guests have.
	boot := l.on(t, id, bootID)
	mustHive(t, "instance", "migrate", id, "--hive-dir", l.Nodes[0].Dir)
	if now := l.on(t, id, bootID); now != boot {
		t.Error("the guest of the last release rebooted when it migrated")
	}
	l.endLast(t, id)
}

// nodesReadEachOthersWrites creates a user and an encrypted object through each node, and reads them through all nodes.
func nodesReadEachOthersWrites(t *testing.T, c *rig.Cluster, bucket, prefix string) {
	t.Helper()
	for _, writer := range c.Nodes {
		name := prefix + "-" + writer.Name
		data := noise(name, 3<<20+1)
		_, err := iamClient(writer, root(c)).CreateUser(soon(t), &iam.CreateUserInput{UserName: &name})
		must(t, err)
		_, err = s3Client(writer, root(c)).PutObject(soon(t), &s3.PutObjectInput{
			Bucket: &bucket, Key: &name, Body: bytes.NewReader(data), ServerSideEncryption: s3types.ServerSideEncryptionAwsKms,
		})
		must(t, err)
		for _, reader := range c.Nodes {
			_, err := iamClient(reader, root(c)).GetUser(soon(t), &iam.GetUserInput{UserName: &name})
			must(t, err)
			out, err := s3Client(reader, root(c)).GetObject(soon(t), &s3.GetObjectInput{Bucket: &bucket, Key: &name})
			must(t, err)
			got, err := io.ReadAll(out.Body)
			must(t, err)
			must(t, out.Body.Close())
			if !bytes.Equal(got, data) {
				t.Errorf("%s reads other bytes than %s wrote", reader.Name, writer.Name)
			}
		}
	}
}

// beginContracts creates the fixtures of the services that keep data. Their calls go to each node in turn.
func beginContracts(t *testing.T, c *rig.Cluster) (all []*compat.Session) {
	calls := 0
	for _, service := range []string{"sqs", "sns", "logs", "secretsmanager", "ssm"} {
		text, err := os.ReadFile("../service/" + service + "/testdata/contract.txt")
		must(t, err)
		scenarios, err := compat.Parse(service, string(text))
		must(t, err)
		id, k := tenant(t, c.Nodes[0], service)
		world := &compat.World{
			Region: rig.Region, Endpoint: func() string { calls++; return c.Nodes[calls%len(c.Nodes)].Endpoint() },
			Account: func(context.Context) (compat.Account, error) {
				return compat.Account{ID: id, Root: compat.Credentials{ID: k.id, Secret: k.secret}}, nil
			},
			Values: func(string) (map[string]any, error) {
				return map[string]any{"now": json.Number(fmt.Sprint(time.Now().UnixMilli()))}, nil
			},
		}
		s, err := compat.Begin(soon(t), world, &compat.SDK{HTTP: http.DefaultClient, Clock: time.Now}, &scenarios[0])
		must(t, err)
		must(t, s.Run(soon(t), "create"))
		all = append(all, s)
	}
	return all
}
