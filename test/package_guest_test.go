//go:build system && nightly

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestMachinesWithThePackageFormAClusterAndReboot installs the package on three machines that boot a whole system: instances of a
// cluster around them. One of them restarts, and its node is back without anybody's help.
//
//hive:test packages 20m
func TestMachinesWithThePackageFormAClusterAndReboot(t *testing.T) {
	l := newLab(t, 1)
	n := l.Nodes[0]
	shWithin(t, buildLimit, l.dir, `ARCHS=`+runtime.GOARCH+` KINDS=deb "$REPO/packaging/release.sh" "$PWD/release" >/dev/null`)
	debs, err := filepath.Glob(l.dir + "/release/*.deb")
	must(t, err)
	ami := l.importImage(t, n, guest.Debian(t), "debian", "uefi")
	l.keyFile = l.dir + "/key"
	material := awsCLI(t, n, l.k, "ec2", "create-key-pair", "--key-name", "lab", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	out, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &ami, InstanceType: types.InstanceTypeT3Small, KeyName: aws.String("lab"), MinCount: aws.Int32(3), MaxCount: aws.Int32(3),
		BlockDeviceMappings: []types.BlockDeviceMapping{{DeviceName: aws.String("/dev/sda1"), Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(8)}}},
	})
	must(t, err)
	l.vpc = *out.Instances[0].VpcId
	user := "debian"
	if release, err := os.ReadFile("/etc/os-release"); err == nil && strings.Contains(string(release), "ID=ubuntu") {
		user = "ubuntu"
	}
	type machine struct{ id, ip string }
	var machines []machine
	for _, i := range out.Instances {
		machines = append(machines, machine{*i.InstanceId, *i.PrivateIpAddress})
	}
	up := func(m machine, what, script string) {
		t.Helper()
		var err error
		for range 5 { // a boot without KVM takes longer than all other steps
			if err = l.await(t, m.id, user, what, script); err == nil {
				return
			}
		}
		t.Fatal(err)
	}
	on := func(m machine, script string) string {
		t.Helper()
		return l.sh(t, n, m.id, script, user, l.keyFile)
	}
	for _, m := range machines {
		up(m, "cloud-init's end", "cloud-init status --wait >/dev/null")
		deb, err := os.Open(debs[0])
		must(t, err)
		copied := l.sshCommand(t.Context(), n, m.id, user, l.keyFile, "cat >hive.deb && sudo dpkg -i hive.deb")
		copied.Stdin = deb
		text, err := copied.CombinedOutput()
		if deb.Close(); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
	}
	first, second, third := machines[0], machines[1], machines[2]
	said := on(first, "sudo hive setup --new --detach --region "+rig.Region+" --node node1 --nodes 3 --bind "+first.ip)
	_, join, _ := strings.Cut(said, "hive admin join")
	join, _, _ = strings.Cut(join, "\n")
	on(second, "sudo hive setup --detach --join 'hive admin join"+join+"' --node node2 --bind "+second.ip)
	on(third, "sudo hive setup --join 'hive admin join"+join+"' --node node3 --bind "+third.ip)
	const serves = "curl -fsS --max-time 5 http://%s:9999/-/ready"
	for _, m := range machines {
		up(m, "the node to serve", fmt.Sprintf(serves, m.ip))
	}

	boot := on(second, "cat /proc/sys/kernel/random/boot_id")
	if text, err := l.ssh(t, n, second.id, user, l.keyFile, "sudo systemctl reboot"); err != nil {
		t.Logf("the connection ended with the machine: %v %s", err, text)
	}
	up(second, "another boot, with the node serving", "test $(cat /proc/sys/kernel/random/boot_id) != "+strings.TrimSpace(boot)+" && "+fmt.Sprintf(serves, second.ip))
	if state := on(first, "sudo hive status --output json"); strings.Count(state, `"health": "alive"`) != 3 {
		t.Errorf("not all three nodes are alive:\n%s", state)
	}
	ids := []string{first.id, second.id, third.id}
	_, err = l.via(1).TerminateInstances(soon(t), &ec2.TerminateInstancesInput{InstanceIds: ids})
	must(t, err)
	l.gone(t, ids...)
}
