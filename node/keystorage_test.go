package node_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	ssmtypes "github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/fsm"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/testcluster"
)

// A backup that is made while the seal key is rotated has both keys. The new cluster goes on with the rotation.
func TestABackupDuringARotationIsRestored(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	user := credentialsOf(t, c)
	put := func(n *testcluster.Node, name string) error {
		_, err := ssmOf(n, user).PutParameter(t.Context(), &ssm.PutParameterInput{Name: &name, Value: aws.String("kept"), Type: ssmtypes.ParameterTypeSecureString})
		return err
	}
	if err := put(c.Nodes[0], "before"); err != nil {
		t.Fatal(err)
	}
	key, dir := newKey(t, c), t.TempDir()
	rotate(t, c.Nodes[0], fsm.KeySeal)
	testcluster.Eventually(t, "an old key that only opens sessions", func() error {
		if r := keysOf(t, c.Nodes[0])[fsm.KeySeal].Rotation; r == nil || r.Until == 0 {
			return fmt.Errorf("%+v", r)
		}
		return put(c.Nodes[0], "after")
	})
	made := createBackup(t, c, dir)
	from, err := archive.Open(t.Context(), must(archive.At(fsm.BackupPlace{Directory: dir}, "")), made.Name, key)
	if err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].Stop()
	restored, _ := testcluster.Restore(t, 1, from)
	for _, name := range []string{"before", "after"} {
		out, err := ssmOf(restored.Nodes[0], user).GetParameter(t.Context(), &ssm.GetParameterInput{Name: &name, WithDecryption: aws.Bool(true)})
		if err != nil || *out.Parameter.Value != "kept" {
			t.Errorf("%s: %v", name, err)
		}
	}
	if r := keysOf(t, restored.Nodes[0])[fsm.KeySeal].Rotation; r == nil || r.Until == 0 {
		t.Errorf("the new cluster does not go on with the rotation: %+v", r)
	}
}

func ssmOf(n *testcluster.Node, who aws.CredentialsProvider) *ssm.Client {
	return ssm.New(ssm.Options{Region: testcluster.Region, BaseEndpoint: aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort)), Credentials: who})
}

func TestTheKeysOfDataAreSealedAgainAndTheDataStays(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	n, user := c.Nodes[0], credentialsOf(t, c)
	at := aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort))
	objects := s3.New(s3.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: user, UsePathStyle: true})
	if _, err := objects.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("kept"), CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: testcluster.Region},
	}); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if _, err := objects.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: aws.String("kept"), Key: aws.String(fmt.Sprint(i)), Body: strings.NewReader("content"), ServerSideEncryption: s3types.ServerSideEncryptionAes256,
		}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ebs.New(ebs.Options{Region: testcluster.Region, BaseEndpoint: at, Credentials: user}).StartSnapshot(t.Context(), &ebs.StartSnapshotInput{
		VolumeSize: aws.Int64(1), Encrypted: aws.Bool(true),
	}); err != nil {
		t.Fatal(err)
	}
	rotate(t, n, fsm.KeyStorage)
	awaitKeys(t, n, fsm.KeyStorage)
	for i := range 3 {
		out, err := objects.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("kept"), Key: aws.String(fmt.Sprint(i))})
		if err != nil {
			t.Fatal(err)
		}
		if body := must(io.ReadAll(out.Body)); string(body) != "content" {
			t.Errorf("%q", body)
		}
	}

	// The second key of the account seals the data keys of the objects, the snapshot and its volume.
	key, dir := newKey(t, c), t.TempDir()
	from := must(archive.Open(t.Context(), must(archive.At(fsm.BackupPlace{Directory: dir}, "")), createBackup(t, c, dir).Name, key))
	found := map[uint32]int{}
	for _, p := range from.Groups() {
		m := must(archive.OpenState(filepath.Join(dir, string(p.Group)), p.Group))
		if err := from.Load(t.Context(), p, m); err != nil {
			t.Fatal(err)
		}
		class := fsm.Index
		if p.Group == fsm.ControlGroup {
			class = fsm.Control
		}
		err := m.View(func(v *fsm.View) error {
			fsm.DataKeysFrom(v, class, fsm.SealedPlace{}, func(_ fsm.SealedPlace, x fsm.SealedValue) bool {
				found[binary.BigEndian.Uint32((*x.Value)[1:])]++
				return true
			})
			return nil
		})
		if err := errors.Join(err, m.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if found[2] != 5 || len(found) != 1 {
		t.Errorf("data keys by the number of the key that seals them: %v", found)
	}
}
