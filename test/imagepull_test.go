//go:build system

package test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/node/admin"
	"hive/test/rig"
)

// pullLab is a node with a tenant and a mirror.
type pullLab struct {
	node             *rig.Node
	operator, tenant *ec2.Client
	ssm              *ssm.Client // of the tenant
	dir, url         string      // of the mirror
	hang             atomic.Bool // the next download of Debian hangs halfway
	lastRange        atomic.Value
}

func TestImagesArePulled(t *testing.T) {
	t.Parallel()
	c := newLab(t, 1).Cluster
	l := &pullLab{node: c.Nodes[0], dir: t.TempDir()}
	config := func(k key) aws.Config {
		return aws.Config{
			Region: rig.Region, BaseEndpoint: new(l.node.Endpoint()),
			Credentials: credentials.NewStaticCredentialsProvider(k.id, k.secret, ""),
		}
	}
	_, k := tenant(t, l.node, "tenant")
	l.operator, l.tenant = ec2.NewFromConfig(config(root(c))), ec2.NewFromConfig(config(k))
	l.ssm = ssm.NewFromConfig(config(k))
	mirror := httptest.NewServer(l)
	defer mirror.Close()
	defer mirror.CloseClientConnections()
	l.url = mirror.URL
	onlyID(t, "cluster", "settings", "images.mirror="+l.url, "--hive-dir", l.node.Dir)

	t.Run("FailuresLeaveNothing", l.failuresLeaveNothing)
	t.Run("ImportPublishes", func(t *testing.T) { l.importPublishes(t, k) })
	t.Run("PublisherIdentity", l.publisherIdentity)
	t.Run("ResumeAfterACrash", l.resumeAfterACrash)
	t.Run("AnAddedReleaseWithALargeDisk", l.addedRelease)
}

func (l *pullLab) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/"+mirroredDebian {
		l.lastRange.Store(r.Header.Get("Range"))
		if content, err := os.ReadFile(l.dir + r.URL.Path); err == nil && l.hang.Swap(false) {
			w.Header().Set("Content-Length", strconv.Itoa(len(content)))
			if _, err := w.Write(content[:len(content)/2]); err == nil {
				<-r.Context().Done()
			}
			return
		}
	}
	http.FileServer(http.Dir(l.dir)).ServeHTTP(w, r)
}

// release puts a new build on the mirror as a compressed QCOW2, and returns its raw disk.
func (l *pullLab) release(t *testing.T) string {
	dir, content := t.TempDir(), noise(t.Name(), 1<<20)
	copy(content[510:], "\x55\xaa")
	writeFile(t, dir+"/raw", content)
	sh(t, dir, "qemu-img convert -f raw -O qcow2 raw disk && gzip disk")
	fillImageMirror(t, l.dir, dir+"/disk.gz")
	return dir + "/raw"
}

func (l *pullLab) images(t *testing.T, client *ec2.Client, owners ...string) []ec2types.Image {
	out, err := client.DescribeImages(t.Context(), &ec2.DescribeImagesInput{Owners: owners})
	must(t, err)
	return out.Images
}

func (l *pullLab) wantParameter(t *testing.T, name, want string) {
	t.Helper()
	out, err := l.ssm.GetParameter(t.Context(), &ssm.GetParameterInput{Name: new("/aws/service/" + name)})
	must(t, err)
	if got := *out.Parameter.Value; got != want {
		t.Errorf("%s is %q, want %q", name, got, want)
	}
}

func (l *pullLab) wantDisk(t *testing.T, image, raw string) {
	t.Helper()
	exported := filepath.Join(t.TempDir(), "disk.raw")
	onlyID(t, "image", "export", image, exported, "--hive-dir", l.node.Dir)
	must(t, second(command(t, nil, "qemu-img", "compare", "-f", "raw", "-F", "raw", raw, exported)))
}

func (l *pullLab) failuresLeaveNothing(t *testing.T) {
	writeFile(t, l.dir+"/text", []byte("not a disk"))
	fillImageMirror(t, l.dir, l.dir+"/text")
	writeFile(t, filepath.Join(l.dir, mirroredDebian), []byte("damaged"))
	untrusted := httptest.NewTLSServer(l)
	defer untrusted.Close()
	fails := func(want string, args ...string) {
		t.Helper()
		out, err := hive(t, append([]string{"image", "pull", "--arch", "x86_64", "--hive-dir", l.node.Dir}, args...)...)
		refused(t, out, err, want)
		t.Log(out)
	}
	fails("checksum mismatch", "debian:12")
	fails("not bootable", "ubuntu:24.04")
	fails("404 Not Found", "rocky:9")
	fails("not in the catalog", "debian:3")
	fails("without credentials", "debian:12", "--mirror", strings.Replace(l.url, "//", "//user:secret@", 1))
	fails("unknown authority", "debian:12", "--mirror", untrusted.URL)
	untrusted.Close()
	fails("connection refused", "debian:12", "--mirror", untrusted.URL)

	snapshots, err := l.operator.DescribeSnapshots(t.Context(), &ec2.DescribeSnapshotsInput{})
	must(t, err)
	files, err := filepath.Glob(l.node.Dir + "/scratch/*/*")
	must(t, err)
	if images := l.images(t, l.operator); len(images)+len(snapshots.Snapshots)+len(files) > 0 {
		t.Errorf("left behind: %d images, %d snapshots, files %v", len(images), len(snapshots.Snapshots), files)
	}
}

func (l *pullLab) importPublishes(t *testing.T, tenant key) {
	raw := l.release(t)
	args := []string{
		"image", "import", l.url + "/" + mirroredUbuntu, "--scratch", t.TempDir(), "--root-device-name", "/dev/xvda",
		"--owner-id", "111122223333", "--owner-alias", "aws-marketplace", "--ssm-parameter", "/aws/service/os/latest",
	}
	out, err := command(t, tenant.env(),
		slices.Concat([]string{program(t)}, args, []string{"--name", "forged", "--endpoint-url", l.node.Endpoint()})...)
	refused(t, out, err, "for operators")
	args = append(args, "--hive-dir", l.node.Dir, "--name")
	out, err = hive(t, append(args, "damaged", "--checksum", strings.Repeat("0", 64))...)
	refused(t, out, err, "checksum mismatch")

	id := onlyID(t, append(args, "published")...)
	got := l.images(t, l.tenant, "aws-marketplace")
	if len(got) != 1 || *got[0].OwnerId != "111122223333" || *got[0].RootDeviceName != "/dev/xvda" {
		t.Errorf("the tenant sees %+v", got)
	}
	l.wantParameter(t, "os/latest", id)
	l.wantDisk(t, id, raw)

	l.fixedIDs(t, args, id, raw)

	_, err = l.operator.EnableEbsEncryptionByDefault(t.Context(), &ec2.EnableEbsEncryptionByDefaultInput{})
	must(t, err)
	out, err = hive(t, append(args, "encrypted")...)
	refused(t, out, err, "cannot be public")
	if got := l.images(t, l.operator, "self"); len(got) != 1 {
		t.Errorf("%d images after a refused publication, want 1", len(got))
	}
}

func (l *pullLab) publisherIdentity(t *testing.T) {
	raw := l.release(t)
	var first, again admin.ImagePull
	hiveJSON(t, l.node, &first, "image", "pull", "debian:12", "--arch", "x86_64")
	l.wantDisk(t, first.Image, raw)
	must(t, os.Remove(filepath.Join(l.dir, mirroredDebian)))
	hiveJSON(t, l.node, &again, "image", "pull", "debian:12", "--arch", "x86_64")
	if again.Image != first.Image || again.Task != "" {
		t.Errorf("first pull %+v, repeated pull %+v", first, again)
	}
	// A copy must not inherit the identity.
	_, err := l.operator.CopyImage(t.Context(), &ec2.CopyImageInput{
		Name: &first.Name, SourceImageId: &first.Image, SourceRegion: new(rig.Region),
	})
	must(t, err)
	for owner, client := range map[string]*ec2.Client{"136693071363": l.tenant, "amazon": l.operator} {
		got := l.images(t, client, owner)
		if len(got) != 1 {
			t.Fatalf("%s has %d images, want 1", owner, len(got))
		}
		x, disk := got[0], got[0].BlockDeviceMappings[0].Ebs
		if *x.OwnerId != "136693071363" || !strings.HasPrefix(*x.Name, "debian-12-amd64-2") ||
			*x.RootDeviceName != "/dev/xvda" || *disk.VolumeSize != 8 || *disk.Encrypted {
			t.Errorf("%s of %s has the root %s: %+v", *x.Name, *x.OwnerId, *x.RootDeviceName, disk)
		}
	}
	l.wantParameter(t, "hive/images/debian/12/x86_64", first.Image)
	l.wantParameter(t, "debian/release/bookworm/latest/amd64", first.Image)
	l.wantParameter(t, "hive/images/debian/12/user", "debian")
	if out, err := hive(t, "image", "catalog", "--hive-dir", l.node.Dir); strings.Count(out, first.Image) != 1 {
		t.Errorf("catalog: %s, %v", out, err)
	}
}

func (l *pullLab) resumeAfterACrash(t *testing.T) {
	raw := l.release(t)
	l.hang.Store(true)
	client := l.node.Admin()
	defer client.Close()
	var first, now admin.ImagePull
	in := admin.ImagePullRequest{Reference: "debian:12", Arch: "x86_64"}
	must(t, client.Do(t.Context(), "POST", "/v1/images/pulls", in, &first))
	must(t, rig.Await(soon(t), "part of the download", func(ctx context.Context) error {
		err := client.Do(ctx, "POST", "/v1/images/pulls", in, &now)
		if err == nil && (now.Task != first.Task || now.Percent == 0) {
			err = fmt.Errorf("started %+v, now %+v", first, now)
		}
		return err
	}))
	must(t, l.node.Kill())
	must(t, l.node.Start())
	must(t, l.node.Serves(soon(t)))
	hiveJSON(t, l.node, &now, "image", "pull", "debian:12", "--arch", "x86_64")
	if l.lastRange.Load() == "" {
		t.Error("the download started over")
	}
	l.wantDisk(t, now.Image, raw)
	l.wantParameter(t, "hive/images/debian/12/x86_64", now.Image)
}

// fixedIDs gives IDs to an existing image and to an imported one, and removes them again.
func (l *pullLab) fixedIDs(t *testing.T, importArgs []string, existing, raw string) {
	const long, short, imported = "ami-0fb653ca2d3203ac1", "ami-40d28157", "ami-785db401"
	publish := []string{"image", "publish", existing, "--hive-dir", l.node.Dir, "--image-id", long, "--image-id"}
	other := onlyID(t, slices.Concat(importArgs, []string{"second", "--image-id", imported})...)
	out, err := hive(t, slices.Concat(importArgs, []string{"third", "--image-id", imported})...)
	refused(t, out, err, "is in use")
	out, err = hive(t, append(publish, imported)...)
	refused(t, out, err, "in use for another disk")
	out, err = hive(t, append(publish, "ami-123")...)
	refused(t, out, err, "8 or 17")
	for range 2 {
		_, err = hive(t, append(publish, short)...)
		must(t, err)
	}
	if got := l.images(t, l.tenant, "111122223333"); len(got) != 5 {
		t.Errorf("the tenant sees %d images of the publisher, want 5", len(got))
	}
	for _, id := range []string{other, long, short, imported} {
		l.wantDisk(t, id, raw)
		_, err = l.operator.DeregisterImage(t.Context(), &ec2.DeregisterImageInput{ImageId: &id})
		must(t, err)
	}
}

// addedRelease pulls a later Amazon Linux, and launches it as a configuration for AWS would.
func (l *pullLab) addedRelease(t *testing.T) {
	dir := l.dir + "/cdn.amazonlinux.com/al2027/os-images/latest/kvm"
	must(t, os.MkdirAll(dir, 0o700))
	writeFile(t, dir+"/raw", emptyDisk())
	sh(t, dir, `truncate -s 25G raw && qemu-img convert -f raw -O qcow2 raw al2027-kvm-1-kernel-6.1-x86_64.xfs.gpt.qcow2 &&
		sha256sum al* >SHA256SUMS`)
	pull := []string{"image", "pull", "amazonlinux:2027", "--arch", "x86_64", "--hive-dir", l.node.Dir}
	must(t, second(hive(t, "image", "catalog", "add", "amazonlinux:2027", "--hive-dir", l.node.Dir)))
	image := onlyID(t, pull...)
	l.wantParameter(t, "ami-amazon-linux-latest/al2027-ami-kernel-default-x86_64", image)
	must(t, second(hive(t, "image", "catalog", "remove", "amazonlinux:2027", "--hive-dir", l.node.Dir)))
	out, err := hive(t, pull...)
	refused(t, out, err, "hive image catalog add")

	launched, err := l.tenant.RunInstances(t.Context(), &ec2.RunInstancesInput{
		ImageId: &image, InstanceType: "t2.nano", MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		BlockDeviceMappings: []ec2types.BlockDeviceMapping{
			{DeviceName: new("/dev/xvda"), Ebs: &ec2types.EbsBlockDevice{VolumeSize: aws.Int32(8)}},
		},
	})
	must(t, err)
	id := *launched.Instances[0].InstanceId
	running := ec2.NewInstanceRunningWaiter(l.tenant, quickly[ec2.InstanceRunningWaiterOptions])
	must(t, running.Wait(t.Context(), one(id), bootPatience))
	sh(t, filepath.Join(l.node.Dir, "vm", id), "xorriso -indev seed.iso -osirrox on -concat append - /meta-data | grep "+id)
	for _, sizes := range [][2]int32{{8, 20}, {20, 30}, {30, 25}} {
		found, err := l.tenant.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{})
		must(t, err)
		root := found.Volumes[0]
		_, err = l.tenant.ModifyVolume(t.Context(), &ec2.ModifyVolumeInput{VolumeId: root.VolumeId, Size: &sizes[1]})
		if *root.Size != sizes[0] || (err == nil) != (sizes[1] > sizes[0]) {
			t.Errorf("the root volume has %d GiB, want %d; a change to %d: %v", *root.Size, sizes[0], sizes[1], err)
		}
	}
	_, err = l.tenant.TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
	must(t, err)
	terminated := ec2.NewInstanceTerminatedWaiter(l.tenant, quickly[ec2.InstanceTerminatedWaiterOptions])
	must(t, terminated.Wait(t.Context(), one(id), bootPatience))
}
