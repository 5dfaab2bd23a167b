//go:build system && clients

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestPackerMakesAnImage has the real Packer launch an instance, change a file in it, and make an image of it. An instance of that image has
// the file, and of Packer's own resources nothing is left.
//
//hive:test clients 3m packer
func TestPackerMakesAnImage(t *testing.T) {
	w := newNetwork(t, 3)
	l := newLab(t, 3, w.options)
	l.uefi = l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "uefi")
	_, err := hive(t, "network", "pool", "add", w.net+".200-203", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)

	template, err := filepath.Abs("testdata/packer/image.pkr.hcl")
	must(t, err)
	env := append(l.k.env(), "CHECKPOINT_DISABLE=1")
	out, err := command(t, env, "../.tools/packer/bin/packer", "build", "-color=false", "-var=endpoint="+l.Nodes[0].Endpoint(), "-var=region="+rig.Region, "-var=image="+l.uefi, template)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	images := amiID.FindAllString(out, -1)
	made := images[len(images)-1]

	client := l.via(1)
	keys, err := client.DescribeKeyPairs(soon(t), &ec2.DescribeKeyPairsInput{})
	must(t, err)
	groups, err := client.DescribeSecurityGroups(soon(t), &ec2.DescribeSecurityGroupsInput{})
	must(t, err)
	if len(keys.KeyPairs) > 0 || len(groups.SecurityGroups) != 1 {
		t.Errorf("packer leaves %d key pairs and %d security groups, of which one is the default", len(keys.KeyPairs), len(groups.SecurityGroups))
	}

	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	launched, err := client.RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &made, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("lab"), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	must(t, err)
	id := *launched.Instances[0].InstanceId
	l.vpc = *launched.Instances[0].VpcId
	l.running(t, id)
	l.booted(t, id)
	if got := strings.TrimSpace(l.on(t, id, "cat /etc/changed")); got != "by packer" {
		t.Errorf("the new image has %q", got)
	}
	l.endLast(t, id)
}
