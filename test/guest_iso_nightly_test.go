//go:build system && nightly

package test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	endian "encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/coder/websocket"

	"hive/test/guest"
	"hive/test/rig"
)

// TestInstallingFromAnISO runs an installer through the web console's screen, and launches an image of the result.
//
//hive:test guests 10m
func TestInstallingFromAnISO(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ boot, bus, nic, devices string }{
		{"legacy-bios", "sata", "e1000", "/dev/sda2 e1000"},
		{"uefi", "virtio", "virtio", "/dev/vda2 virtio_net"},
	} {
		t.Run(c.boot, func(t *testing.T) {
			l := newOneZoneLab(t)
			dir := "--hive-dir=" + l.Nodes[0].Dir
			mustHive(t, "iso", "upload", guest.Installer(t), "--name", "installer", dir)
			mustHive(t, "iso", "upload", guest.Drivers(t, "version 7"), dir)
			out, err := hive(t, "iso", "install", "installer", "--drivers", "drivers", "--size", "1", "--type", "t2.nano",
				"--key-name", "lab", "--boot-mode", c.boot, "--disk-bus", c.bus, "--nic-model", c.nic, dir)
			must(t, err)
			id := regexp.MustCompile(`i-[0-9a-f]{17}`).FindString(out)
			l.running(t, id)
			l.awaitConsole(t, id, "installer: driver version 7")
			l.awaitConsole(t, id, "installer: move the pointer")
			mustHive(t, "instance", "migrate", id, dir) // with both ISOs mounted

			screen := l.openScreen(t, id)
			screen.point(t, screen.width/4, 10)
			l.awaitConsole(t, id, "installer: event type 3, axis 0, at 25%") // EV_ABS, ABS_X
			screen.press(t, 'y', keyReturn)
			l.awaitConsole(t, id, "installer: installed")
			l.booted(t, id) // from the disk, although the ISO is still there

			image := imageSurvivesTheDaemon(t, l, id)
			mediaChange(t, l, id)
			l.terminateAll(t)
			got := l.bootedOn(t, l.launchOf(t, image), "echo "+guestDevices+" $(cat /root/unsynced; ls /dev | grep ^sr)")
			if want := c.devices + " kept\n"; got != want {
				t.Errorf("an instance of the image has %q, want %q", got, want)
			}
			l.terminateAll(t)
		})
	}
}

// guestDevices expands to the guest's root partition and network driver.
const guestDevices = "$(findfs LABEL=cloudroot) $(basename $(readlink /sys/class/net/eth0/device/driver))"

// newOneZoneLab returns a lab with a key, between all of whose nodes guests can migrate.
func newOneZoneLab(t *testing.T) *lab {
	l := newLab(t, 3, func(o *rig.Options) { o.Zones = 1 })
	pair, err := l.via(1).CreateKeyPair(soon(t), &ec2.CreateKeyPairInput{KeyName: new("lab"), KeyType: "ed25519"})
	must(t, err)
	l.keyFile = filepath.Join(l.dir, "key")
	must(t, os.WriteFile(l.keyFile, []byte(*pair.KeyMaterial+"\n"), 0o600))
	return l
}

func (l *lab) bootedOn(t *testing.T, id, script string) string {
	t.Helper()
	l.booted(t, id)
	return l.on(t, id, script)
}

// imageSurvivesTheDaemon creates an image, and kills the guest's daemon before the guest has shut down.
func imageSurvivesTheDaemon(t *testing.T, l *lab, id string) string {
	// The guest ignores the power button until /tmp/go exists, and then writes what only a clean shutdown saves.
	boot := l.on(t, id, `sed -i '2i [ -e /tmp/go ] && echo kept >/root/unsynced || exit' /etc/acpi/PWRF/*; `+bootID)
	made, err := l.via(2).CreateImage(soon(t), &ec2.CreateImageInput{InstanceId: &id, Name: new("installed")})
	must(t, err)
	l.crashDaemon(t, l.nodes(t)[id])
	l.waitSh(t, id, "a reboot", `touch /tmp/go; [ "$(`+bootID+`)" != `+strings.TrimSpace(boot)+` ]`)
	waitFor(t, "the image", func() error {
		out, err := l.via(1).DescribeImages(soon(t), &ec2.DescribeImagesInput{})
		must(t, err)
		if x := out.Images; len(x) != 1 || x[0].State != types.ImageStateAvailable || len(x[0].BlockDeviceMappings) != 1 {
			return fmt.Errorf("the images are %+v", x)
		}
		return nil
	})
	return *made.ImageId
}

func (l *lab) crashDaemon(t *testing.T, n *rig.Node) {
	t.Helper()
	must(t, n.Kill())
	must(t, n.Start())
	must(t, l.Ready(soon(t)))
}

// mediaChange ejects the ISOs although one is mounted, and inserts the drivers into the other drive.
func mediaChange(t *testing.T, l *lab, id string) {
	l.on(t, id, "mount -t iso9660 -o ro /dev/sr1 /mnt")
	mustHive(t, "iso", "eject", id, "--hive-dir", l.Nodes[0].Dir)
	l.waitSh(t, id, "an empty drive", "umount /mnt; ! head -c 1 /dev/sr0")
	left, err := l.via(1).DescribeVolumes(soon(t), &ec2.DescribeVolumesInput{})
	if must(t, err); len(left.Volumes) != 1 {
		t.Fatalf("%d volumes are left", len(left.Volumes))
	}
	list, err := hive(t, "iso", "list", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)
	volume := l.newVolume(t, &ec2.CreateVolumeInput{SnapshotId: new(regexp.MustCompile(`snap-\w+`).FindString(list))})
	_, err = l.via(1).AttachVolume(soon(t), &ec2.AttachVolumeInput{
		VolumeId: &volume, InstanceId: &id, Device: new("/dev/sr0"),
	})
	must(t, err)
	l.waitSh(t, id, "the new medium", "mount -t iso9660 -o ro /dev/sr0 /mnt; grep 'version 7' /mnt/driver.txt")
}

// awaitConsole waits for a text on a guest's serial console.
func (l *lab) awaitConsole(t *testing.T, id, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bootPatience)
	defer cancel()
	must(t, rig.Await(ctx, want, func(ctx context.Context) error {
		out, err := l.via(1).GetConsoleOutput(ctx, &ec2.GetConsoleOutputInput{InstanceId: &id, Latest: new(true)})
		if err != nil {
			return err
		}
		text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
		if bytes.Contains(text, []byte("Kernel panic")) {
			t.Fatalf("the guest failed:\n%s", text)
		}
		if err == nil && !bytes.Contains(text, []byte(want)) {
			err = fmt.Errorf("the console has %q", text)
		}
		return err
	}))
	t.Log(want)
}

// vncClient sends input to a screen (RFC 6143).
type vncClient struct {
	net.Conn
	width uint16
}

const keyReturn = 0xff0d

// openScreen signs in to the web console and connects to an instance's screen, as the console's page does.
func (l *lab) openScreen(t *testing.T, id string) vncClient {
	t.Helper()
	jar, err := cookiejar.New(nil)
	must(t, err)
	client := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	base := "https://" + l.Nodes[0].IP + ":9443/-/"
	keys, err := json.Marshal(map[string]string{"AccessKey": l.k.id, "Secret": l.k.secret})
	must(t, err)
	resp, err := client.Post(base+"session", "application/json", bytes.NewReader(keys))
	must(t, err)
	must(t, resp.Body.Close())
	socket, _, err := websocket.Dial(soon(t), base+"instances/"+id+"/screen", &websocket.DialOptions{HTTPClient: client})
	must(t, err)
	c := vncClient{Conn: websocket.NetConn(t.Context(), socket, websocket.MessageBinary)}
	t.Cleanup(func() { c.Close() })
	for _, step := range []struct {
		read int64
		send string
	}{{12, "RFB 003.008\n"}, {2, "\x01"}, {4, "\x01"}} { // version, no authentication, shared
		_, err := io.CopyN(io.Discard, c, step.read)
		must(t, err)
		c.send(t, []byte(step.send))
	}
	must(t, endian.Read(c, endian.BigEndian, &c.width))
	c.send(t, []uint16{0x0200, 1, 0, 0}) // SetEncodings, at which QEMU chooses the pointer's mode
	return c
}

func (c vncClient) send(t *testing.T, message any) {
	must(t, endian.Write(c, endian.BigEndian, message))
}

func (c vncClient) point(t *testing.T, x, y uint16) { c.send(t, []uint16{0x0500, x, y}) }

func (c vncClient) press(t *testing.T, keys ...uint16) {
	for _, key := range keys {
		c.send(t, []uint16{0x0401, 0, 0, key, 0x0400, 0, 0, key})
	}
}
