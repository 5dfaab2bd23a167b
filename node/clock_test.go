package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/rbin"
	rbintypes "github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/diagnosis"
	"hive/node/testcluster"
)

const clockDay = 24 * time.Hour

// awaitClockProblem waits until the status of a node has a text, or with "" until it says nothing about time.
func awaitClockProblem(t *testing.T, n *testcluster.Node, text string) {
	t.Helper()
	testcluster.Eventually(t, "the status to say "+text, func() error {
		var s admin.Status
		if err := n.Admin.Do(t.Context(), "GET", "/v1/status?nodes=all", nil, &s); err != nil {
			return err
		}
		said := fmt.Sprint(diagnosis.Of(s, time.Now()))
		if !strings.Contains(said, text) || text == "" && strings.Contains(said, "cluster time") {
			return fmt.Errorf("it says %s", said)
		}
		return nil
	})
}

// awaitReadiness waits for a status of the readiness page, over HTTPS, with a client whose clock is ahead.
func awaitReadiness(t *testing.T, n *testcluster.Node, ahead time.Duration, status int) {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(n.Dir, "ca.pem"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("no CA: %v", err)
	}
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{RootCAs: roots, Time: func() time.Time { return time.Now().Add(ahead) }},
	}}
	testcluster.Eventually(t, fmt.Sprintf("%s to answer %d", n.Name, status), func() error {
		resp, err := client.Get("https://" + net.JoinHostPort(n.IP, cluster.APIPort) + "/-/ready")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != status {
			return fmt.Errorf("it answers %s", resp.Status)
		}
		return nil
	})
}

// recycleVolume puts a volume into the recycle bin for a week. The returned function restores it.
func recycleVolume(t *testing.T, c *testcluster.Cluster) (restore func()) {
	t.Helper()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	env := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	keys, err := awscall.FromEnvironment(func(name string) string { return env[name] }, "")
	check(nil, err)
	cfg := aws.Config{
		Region: testcluster.Region, BaseEndpoint: aws.String("http://" + net.JoinHostPort(c.Nodes[0].IP, cluster.APIPort)),
		Credentials: credentials.NewStaticCredentialsProvider(keys.AccessKey, keys.SecretKey, ""),
	}
	ctx, client := t.Context(), ec2.NewFromConfig(cfg)
	check(rbin.NewFromConfig(cfg).CreateRule(ctx, &rbin.CreateRuleInput{
		ResourceType:    rbintypes.ResourceTypeEbsVolume,
		RetentionPeriod: &rbintypes.RetentionPeriod{RetentionPeriodUnit: "DAYS", RetentionPeriodValue: aws.Int32(7)},
	}))
	v, err := client.CreateVolume(ctx, &ec2.CreateVolumeInput{AvailabilityZone: aws.String(testcluster.Zone), Size: aws.Int32(1)})
	check(v, err)
	check(client.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: v.VolumeId}))
	return func() {
		check(client.RestoreVolumeFromRecycleBin(ctx, &ec2.RestoreVolumeFromRecycleBinInput{VolumeId: v.VolumeId}))
	}
}

func TestASkewedNodeIsNamedAndNotReady(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	restore := recycleVolume(t, c)
	wrong, other := c.Nodes[0], c.Nodes[1]
	wrong.SetClock(100 * clockDay)
	awaitClockProblem(t, other, "The clock of n-node1 is 100 days ahead of the cluster time.")
	awaitReadiness(t, wrong, 0, http.StatusServiceUnavailable)
	awaitReadiness(t, other, 0, http.StatusOK)

	newKey(t, c)
	if made := createBackup(t, c, t.TempDir()); time.Since(made.Created).Abs() > time.Hour {
		t.Errorf("the skewed node dates a backup %v", made.Created)
	}

	// By these clocks, no certificate of the cluster is valid.
	for ahead, text := range map[time.Duration]string{5000 * clockDay: "5000 days ahead", -5000 * clockDay: "5000 days behind"} {
		wrong.Stop()
		wrong.SetClock(ahead)
		wrong.Start()
		awaitClockProblem(t, other, "n-node1 is "+text)
		awaitReadiness(t, wrong, 0, http.StatusServiceUnavailable)
	}
	wrong.SetClock(0)
	awaitReadiness(t, wrong, 0, http.StatusOK)
	awaitClockProblem(t, other, "")
	restore()
}

func TestAClusterHealsAfterAllClocksWereAhead(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, size)
			c.AwaitVoters(t)
			restore := recycleVolume(t, c)
			restart := func(ahead time.Duration) {
				for _, n := range c.Nodes {
					testcluster.Eventually(t, "a saved time", func() error {
						_, err := os.Stat(filepath.Join(n.Dir, "clock.json"))
						return err
					})
				}
				for _, n := range c.Nodes {
					n.Stop()
					n.SetClock(ahead)
				}
				for _, n := range c.Nodes {
					n.Start()
				}
				for _, n := range c.Nodes {
					awaitReadiness(t, n, ahead, http.StatusOK) // only a new certificate is valid at that time
				}
			}
			restart(400 * clockDay)
			awaitClockProblem(t, c.Nodes[0], "The cluster time jumped forward by 400 days")
			restart(0)
			awaitClockProblem(t, c.Nodes[0], "")
			restore()
		})
	}
}

func TestABackupFromTheFutureNeitherStopsNorDisplacesScheduledOnes(t *testing.T) {
	t.Parallel()
	c, dir := testcluster.Start(t, 1), t.TempDir()
	n, key := c.Nodes[0], newKey(t, c)
	schedule := admin.BackupSchedule{To: &admin.BackupPlace{Directory: dir}, Every: new(int64(3600)), Keep: new(1)}
	if err := n.Admin.Do(t.Context(), "PUT", "/v1/backup", schedule, nil); err != nil {
		t.Fatal(err)
	}
	for _, ahead := range []time.Duration{10 * time.Hour, 0} {
		n.SetClock(ahead)
		var name string
		n.Wait("a backup of this time", func(s admin.Status) bool {
			name = s.Backup.Last
			return time.Now().Add(ahead).Sub(s.Backup.Done).Abs() < time.Hour
		})
		if got := openBackup(t, dir, archive.Latest, key); got.Name != name {
			t.Errorf("a restore would take %s, want %s", got.Name, name)
		}
	}
}
