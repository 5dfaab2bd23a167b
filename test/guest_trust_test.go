//go:build system && nightly

package test

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/node/admin"
	"hive/test/guest"
	"hive/test/rig"
)

// TestAGuestKeepsItsTPMAndItsSecureBoot has a guest with signed loaders keep a secret in its TPM, while it moves, loses its daemon and then its
// node. A guest with an unsigned loader does not boot, though its image has only been made of such an instance.
//
//hive:test guests 7m
func TestAGuestKeepsItsTPMAndItsSecureBoot(t *testing.T) {
	l := newLab(t, 3, func(o *rig.Options) { o.Zones = 1 })
	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	unsignedIsRefused(t, l)

	id := l.launchOf(t, l.importSecure(t, guest.Signed(t), "signed", "--tpm"))
	l.bootedSigned(t, id)
	trusted := func(when, secret string) {
		t.Helper()
		if got := l.on(t, id, secureBootState); strings.TrimSpace(got) != "1" {
			t.Errorf("%s, SecureBoot is %q", when, got)
		}
		if got := l.tpm(t, id, readSecret); !bytes.Contains(got, []byte(secret)) {
			t.Errorf("%s, the TPM has %q", when, got)
		}
	}
	l.tpm(t, id, defineSecret)
	l.tpm(t, id, writeSecret("first..."))
	trusted("at first", "first...")
	endorsed(t, l, id)

	l.tpm(t, id, writeSecret("moving.."))
	measured, boot := l.tpm(t, id, readPCR7), l.on(t, id, bootID)
	_, err := hive(t, "instance", "migrate", id, "--hive-dir", l.Nodes[0].Dir)
	must(t, err)
	trusted("after a move", "moving..")
	digest := func(answer []byte) []byte { return answer[len(answer)-32:] }
	if now := digest(l.tpm(t, id, readPCR7)); !bytes.Equal(now, digest(measured)) || bytes.Equal(now, make([]byte, 32)) || l.on(t, id, bootID) != boot {
		t.Errorf("PCR 7 was %x and is %x, or the guest has booted again", digest(measured), now)
	}

	home := l.nodes(t)[id]
	must(t, home.Kill())
	must(t, l.StartAll(soon(t)))
	l.bootedSigned(t, id)
	trusted("after the daemon's end", "moving..")

	l.tpm(t, id, writeSecret("stopping"))
	awsCLI(t, l.Nodes[0], l.k, "ec2", "stop-instances", "--instance-ids", id)
	must(t, ec2.NewInstanceStoppedWaiter(l.via(1), quickly[ec2.InstanceStoppedWaiterOptions]).Wait(t.Context(), one(id), bootPatience))
	awsCLI(t, l.Nodes[0], l.k, "ec2", "start-instances", "--instance-ids", id)
	l.running(t, id)
	lost := l.nodes(t)[id]
	losePower(t, lost)
	l.bootedSigned(t, id)
	if now := l.nodes(t)[id]; now == lost {
		t.Errorf("it is still on %s", now.Name)
	}
	trusted("after a stop, a start and the loss of its node", "stopping")
	endorsed(t, l, id)
	must(t, l.StartAll(soon(t)))

	backup := "HIVE_DIR=" + l.Nodes[0].Dir + " " + program(t) + " backup "
	sh(t, l.dir, "mkdir backups; "+backup+"key >backup.key; "+backup+"create --data --to $PWD/backups")
	l.terminateAll(t)
	var job admin.RestoreJob
	hiveJSON(t, l.Nodes[1], &job, "backup", "restore-resource", "instance", id,
		"--from", l.dir+"/backups", "--key", l.dir+"/backup.key")
	id = job.Restored
	l.bootedSigned(t, id)
	trusted("after a restore", "stopping")
	l.terminateAll(t)
}

const secureBootState = `mount -t efivarfs none /sys/firmware/efi/efivars 2>/dev/null; cat /sys/firmware/efi/efivars/SecureBoot-* | tail -c 1 | od -An -tu1`

func unsignedIsRefused(t *testing.T, l *lab) {
	first := l.launchOf(t, l.importSecure(t, guest.Tiny(t), "unsigned"))
	image := awsCLI(t, l.Nodes[1], l.k, "ec2", "create-image", "--instance-id", first, "--name", "again", "--query", "ImageId", "--output", "text")
	l.endLast(t, first)
	must(t, ec2.NewImageAvailableWaiter(l.via(1), func(o *ec2.ImageAvailableWaiterOptions) { o.MinDelay, o.MaxDelay = time.Second, time.Second }).
		Wait(t.Context(), &ec2.DescribeImagesInput{ImageIds: []string{image}}, bootPatience))
	id := l.launchOf(t, image)
	ctx, cancel := context.WithTimeout(t.Context(), bootPatience)
	defer cancel()
	must(t, rig.Await(ctx, "the firmware's refusal", func(ctx context.Context) error {
		out, err := l.via(1).GetConsoleOutput(ctx, &ec2.GetConsoleOutputInput{InstanceId: &id, Latest: aws.Bool(true)})
		if err != nil {
			return err
		}
		text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
		if bytes.Contains(text, []byte("tiny:")) {
			t.Fatalf("the unsigned guest boots:\n%s", text)
		}
		if err == nil && !bytes.Contains(text, []byte("Access Denied")) {
			err = fmt.Errorf("the console says %q", text)
		}
		return err
	}))
	l.endLast(t, id)
}

// bootedSigned is booted with more patience. An emulated guest takes several times as long as usual to verify and measure what it boots.
func (l *lab) bootedSigned(t *testing.T, id string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*bootPatience)
	defer cancel()
	must(t, rig.Await(ctx, "the SSH server of "+id, func(ctx context.Context) error {
		_, n := l.alive()
		return l.answers(ctx, n, id)
	}))
	l.booted(t, id)
}

func (l *lab) importSecure(t *testing.T, file, name string, flags ...string) string {
	t.Helper()
	out, err := hive(t, append([]string{"image", "import", file, "--name", name, "--secure-boot", "--hive-dir", l.Nodes[0].Dir}, flags...)...)
	must(t, err)
	return amiID.FindString(out)
}

func (l *lab) launchOf(t *testing.T, image string) string {
	t.Helper()
	id := awsCLI(t, l.Nodes[0], l.k, "ec2", "run-instances", "--image-id", image, "--instance-type", "t2.nano", "--key-name", "lab",
		"--query", "Instances[0].InstanceId", "--output", "text")
	l.running(t, id)
	l.vpc = *l.describe(t, id).VpcId
	return id
}

// endorsed compares the endorsement key that the guest reads from its TPM with what EC2 tells.
func endorsed(t *testing.T, l *lab, id string) {
	t.Helper()
	_, n := l.alive()
	der, err := base64.StdEncoding.DecodeString(awsCLI(t, n, l.k, "ec2", "get-instance-tpm-ek-pub", "--instance-id", id,
		"--key-type", "rsa-2048", "--key-format", "der", "--query", "KeyValue", "--output", "text"))
	must(t, err)
	key, err := x509.ParsePKIXPublicKey(der)
	must(t, err)
	if public, ok := key.(*rsa.PublicKey); !ok || !bytes.Contains(l.tpm(t, id, readEndorsementKey), public.N.Bytes()) {
		t.Errorf("the guest has another endorsement key than %x", der)
	}
}

// Commands of a TPM in hex, without their size, which follows the first two bytes. The secret is 8 bytes at the NV index 0x01000001.
const (
	asOwner            = "00000009" + "40000009" + "0000" + "00" + "0000"
	defineSecret       = "8002" + "0000012a" + "40000001" + asOwner + "0000" + "000e" + "01000001" + "000b" + "00020002" + "0000" + "0008"
	readSecret         = "8002" + "0000014e" + "40000001" + "01000001" + asOwner + "0008" + "0000"
	readEndorsementKey = "8001" + "00000173" + "81010001"
	readPCR7           = "8001" + "0000017e" + "00000001" + "000b" + "03" + "800000" // where the firmware measures the state of Secure Boot
)

func writeSecret(secret string) string {
	return "8002" + "00000137" + "40000001" + "01000001" + asOwner + "0008" + hex.EncodeToString([]byte(secret)) + "0000"
}

// tpm has a guest give its TPM a command, and returns the answer.
func (l *lab) tpm(t *testing.T, id, command string) []byte {
	t.Helper()
	raw, err := hex.DecodeString(fmt.Sprintf("%s%08x%s", command[:4], len(command)/2+4, command[4:]))
	must(t, err)
	answer := []byte(l.on(t, id, fmt.Sprintf(`echo %s | base64 -d >/tmp/command; exec 3<>/dev/tpm0; dd if=/tmp/command bs=4096 >&3; dd bs=4096 count=1 <&3`,
		base64.StdEncoding.EncodeToString(raw))))
	if len(answer) < 10 || !bytes.Equal(answer[6:10], make([]byte, 4)) {
		t.Fatalf("the TPM answers %s with %x", command, answer)
	}
	return answer
}
