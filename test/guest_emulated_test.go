//go:build system && nightly

package test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
)

// TestAGuestOfAnotherArchitecture has a node of x86_64 run a Linux for arm64.
//
//hive:test guests 4m
func TestAGuestOfAnotherArchitecture(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	for _, part := range []struct {
		name string
		run  func(*testing.T, *lab)
	}{
		{"ItsImageIsImported", armImage},
		{"NoNodeRunsItBeforeTheSetting", emulationIsChosen},
		{"TypesHaveTheirArchitecture", armTypes},
		{"ItBoots", armBoots},
		{"ItStopsByThePowerButton", armStops},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, l) }) {
			t.Log(l.Logs(60))
			return // the following parts depend on it
		}
	}
}

// armImage imports the image and makes a key.
func armImage(t *testing.T, l *lab) {
	out, err := hive(t, "image", "import", guest.TinyARM(t), "--name", "tiny", "--arch", "arm64", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)
	if l.uefi = amiID.FindString(out); l.uefi == "" {
		t.Fatalf("hive image import prints no image's id:\n%s", out)
	}
	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
}

func (l *lab) runARM(t *testing.T, kind types.InstanceType) (string, error) {
	t.Helper()
	out, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.uefi, InstanceType: kind, KeyName: aws.String("lab"), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		UserData: aws.String(base64.StdEncoding.EncodeToString([]byte(userData))),
	})
	if err != nil {
		return "", err
	}
	return *out.Instances[0].InstanceId, nil
}

func emulationIsChosen(t *testing.T, l *lab) {
	if id, err := l.runARM(t, types.InstanceTypeT4gNano); err == nil || !strings.Contains(err.Error(), "arm64 architecture, which no node supports") {
		t.Errorf("a node that emulates nothing runs %s: %v", id, err)
	}
	n := l.Nodes[0]
	if out, err := hive(t, "config", "emulate=x86_64", "--hive-dir", n.Dir); err == nil || !strings.Contains(err.Error(), "needs no emulation") {
		t.Errorf("the host's own architecture is emulated: %s%v", out, err)
	}
	_, err := hive(t, "config", "emulate=arm64", "--hive-dir", n.Dir)
	must(t, err)
	must(t, n.Stop(soon(t)))
	must(t, n.Start())
	must(t, l.Ready(soon(t)))
}

// armTypes checks that types are told and refused by their architecture.
func armTypes(t *testing.T, l *lab) {
	arm := []types.Filter{{Name: aws.String("processor-info.supported-architecture"), Values: []string{"arm64"}}}
	known, err := l.via(1).DescribeInstanceTypes(soon(t), &ec2.DescribeInstanceTypesInput{Filters: arm})
	must(t, err)
	offered, err := l.via(1).DescribeInstanceTypeOfferings(soon(t), &ec2.DescribeInstanceTypeOfferingsInput{
		Filters: []types.Filter{{Name: aws.String("instance-type"), Values: []string{"t4g.nano", "t3.nano"}}},
	})
	must(t, err)
	if len(known.InstanceTypes) < 20 || len(offered.InstanceTypeOfferings) != 2 {
		t.Errorf("%d types for arm64, and the smallest are offered as %+v", len(known.InstanceTypes), offered.InstanceTypeOfferings)
	}
	if id, err := l.runARM(t, types.InstanceTypeT3Micro); err == nil || !strings.Contains(err.Error(), "InvalidParameterValue") {
		t.Errorf("%s has a type of x86_64: %v", id, err)
	}
}

// armBoots checks what a guest gets from its machine and its network: firmware, key, user-data, console.
func armBoots(t *testing.T, l *lab) {
	id, err := l.runARM(t, types.InstanceTypeT4gNano)
	must(t, err)
	l.a = &labInstance{id: id}
	l.running(t, id)
	l.booted(t, id)
	out := l.on(t, id, `uname -m; ls -d /sys/firmware/efi; cat /sys/class/dmi/id/sys_vendor /sys/class/dmi/id/product_name; hostname`)
	want := "aarch64\n/sys/firmware/efi\nAmazon EC2\nt4g.nano\nip-" + strings.ReplaceAll(*l.describe(t, id).PrivateIpAddress, ".", "-")
	if !strings.HasPrefix(out, want) {
		t.Errorf("the guest says %q, want %q…", out, want)
	}
	l.waitSh(t, id, "user-data", `[ "$(cat /var/lib/mark)" = mark ]`)
	seconds, err := strconv.ParseInt(strings.TrimSpace(l.on(t, id, "date +%s")), 10, 64)
	if late := time.Since(time.Unix(seconds, 0)).Abs(); err != nil || late > time.Minute { // it asks nobody but its machine's clock
		t.Errorf("the guest's clock is wrong by %s, %v", late, err)
	}
	console := awsCLI(t, l.Nodes[0], l.k, "ec2", "get-console-output", "--instance-id", id, "--latest", "--query", "Output", "--output", "text")
	if !strings.Contains(console, "SSHD-READY") {
		t.Errorf("the console has no line of the guest:\n%s", console)
	}
	if _, err := l.via(1).GetConsoleScreenshot(soon(t), &ec2.GetConsoleScreenshotInput{InstanceId: &id}); err == nil || !strings.Contains(err.Error(), "UnsupportedOperation") {
		t.Errorf("a picture of a guest without a screen: %v", err)
	}
}

// armStops checks that the guest reacts to the power button: it then writes what it has not synced.
func armStops(t *testing.T, l *lab) {
	l.on(t, l.a.id, "echo kept >/root/kept")
	awsCLI(t, l.Nodes[0], l.k, "ec2", "stop-instances", "--instance-ids", l.a.id)
	must(t, ec2.NewInstanceStoppedWaiter(l.via(1), quickly[ec2.InstanceStoppedWaiterOptions]).Wait(t.Context(), one(l.a.id), bootPatience))
	console := awsCLI(t, l.Nodes[0], l.k, "ec2", "get-console-output", "--instance-id", l.a.id, "--latest", "--query", "Output", "--output", "text")
	if !strings.Contains(console, "going down: poweroff") {
		t.Errorf("the guest has not seen the power button:\n%s", console)
	}
}
