//go:build system

package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestTheWholeProduct uses one cluster through every layer. Without root, `make test` installs no clients, so it skips
// the parts whose client is missing.
//
//hive:test product
func TestTheWholeProduct(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	for _, part := range []struct {
		name, needs string // a shell command that succeeds if an ordinary user can run the part
		run         func(*testing.T, *rig.Cluster)
	}{
		{"S3ByTheGoSDK", "true", s3BySDK},
		{"S3ByHTTPS", "aws --version && curl --version", s3ByHTTPS},
		{"S3ByBoto3", "/usr/bin/python3 -c 'import boto3'", s3ByBoto},
		{"S3ByRclone", "rclone version", s3ByRclone},
		{"WritesAndReadsGoOnWithoutOneNode", "true", withoutOne},
		{"AGuestWritesThroughAKilledDaemon", `test "$(id -un)" = root`, func(t *testing.T, _ *rig.Cluster) { guestWrites(t, l) }},
		{"TheConsoleShowsAKilledNode", "node --version && chromium --version", consoleShowsOutage},
	} {
		t.Run(part.name, func(t *testing.T) {
			if os.Geteuid() != 0 && exec.CommandContext(t.Context(), "sh", "-c", part.needs).Run() != nil {
				t.Skipf("`%s` fails: run `sudo make test`", part.needs)
			}
			kept(t, l.Cluster)
			part.run(t, l.Cluster)
		})
	}
}

// guestWrites boots a guest, and kills its node's daemon while it writes to an encrypted volume.
func guestWrites(t *testing.T, l *lab) {
	id := l.bootOne(t, &types.Placement{AvailabilityZone: aws.String(twoNodeZone)})
	volume := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1), Encrypted: aws.Bool(true)})
	writer := l.startWriter(t, id, l.attach(t, volume, id, "/dev/sdf"))
	writer.progress(t)
	must(t, l.nodes(t)[id].Kill())
	must(t, l.StartAll(soon(t)))
	writer.progress(t)
	writer.verify(t)
	l.endLast(t, id)
}

// bootOne imports the tiny image, creates the lab's key, and returns the id of a guest that accepts it.
func (l *lab) bootOne(t *testing.T, placement *types.Placement) string {
	image := l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "legacy-bios")
	pair, err := l.via(1).CreateKeyPair(soon(t), &ec2.CreateKeyPairInput{KeyName: aws.String("lab"), KeyType: "ed25519"})
	must(t, err)
	l.keyFile = filepath.Join(l.dir, "key")
	must(t, os.WriteFile(l.keyFile, []byte(*pair.KeyMaterial+"\n"), 0o600))
	out, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &image, InstanceType: "t2.nano", KeyName: pair.KeyName, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		Placement: placement,
	})
	must(t, err)
	id := *out.Instances[0].InstanceId
	l.vpc = *out.Instances[0].VpcId
	l.running(t, id)
	l.booted(t, id)
	return id
}
