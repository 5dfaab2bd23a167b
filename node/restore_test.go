//go:build system

package node_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
	"hive/test/compat"
)

// restoreSite is an account in a cluster of its own, which runs the stages of testdata/restore.txt.
type restoreSite struct {
	customer
	*testcluster.Cluster
	source admin.BackupSource
}

func newRestoreSite(t *testing.T) *restoreSite {
	c := testcluster.Start(t, 1)
	fixture := &must(compat.Parse("restore.txt", string(must(os.ReadFile("testdata/restore.txt")))))[0]
	client := &compat.SDK{HTTP: http.DefaultClient, Clock: time.Now}
	session := must(compat.Begin(t.Context(), &newContract(t, c.Nodes[0]).world, client, fixture))
	return &restoreSite{customer: customer{session, fixture}, Cluster: c}
}

// restore runs a job to its end, and expects its error to contain a text, or to be empty.
func (s *restoreSite) restore(t *testing.T, in admin.RestoreRequest, failure string) admin.RestoreJob {
	t.Helper()
	in.Source, in.ToAccount = s.source, s.Account()
	must(0, s.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/backup/restores", in, nil))
	var jobs []admin.RestoreJob
	testcluster.Eventually(t, "the end of the restore", func() error {
		jobs = nil
		if err := s.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/backup/restores", nil, &jobs); err != nil || jobs[0].Ended() {
			return err
		}
		return errors.New(jobs[0].State)
	})
	if got := jobs[0].Error; !strings.Contains(got, failure) || failure == "" && got != "" {
		t.Errorf("%s %s: error %q, want %q", in.Type, in.ID, got, failure)
	}
	return jobs[0]
}

func (s *restoreSite) restoreAll(t *testing.T, key, failure string) (copied int64) {
	t.Helper()
	for kind, id := range map[string]string{"bucket": "docs", "volume": "data", "secret": "app/token"} {
		copied += s.restore(t, admin.RestoreRequest{Type: kind, ID: id, As: "copy", KMSKey: key}, failure).Copied
	}
	return copied
}

func TestResourcesAreRestoredBesideTheirOriginals(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t)
	s.source.Key = newKey(t, s.Cluster).Secret()
	planBackups(t, s.Cluster, t.TempDir())
	s.do(t, "create")
	s.source.Time = time.Now() // so everything comes from the change log
	s.do(t, "mistake")
	must(0, s.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/backup/log", nil, nil))
	kinds := []fsm.KeyKind{fsm.KeySeal, fsm.KeyStorage}
	must(0, s.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/keys", admin.KeyChange{Kinds: kinds, EndSessions: true}, nil))
	awaitKeys(t, s.Nodes[0], kinds...)

	wantBrowsed(t, s.Nodes[0], s.source, "docs/a/", "docs/a/b/", "docs/a/edited", "docs/a/empty")
	s.restoreAll(t, "", "")
	if copied := s.restoreAll(t, "", ""); copied != 0 {
		t.Errorf("repeated restores copied %d bytes", copied)
	}
	s.do(t, "restored", "same keys")

	s.restore(t, admin.RestoreRequest{Type: "bucket", ID: "docs", As: "docs"}, "already exists")
	s.restore(t, admin.RestoreRequest{Type: "secret", ID: "app/token", As: "app/token"}, "already exists")
	s.restore(t, admin.RestoreRequest{Type: "object", ID: "docs/a/e"}, "has no object")
	tenant{s3: s3client(t, s.Cluster, s.Nodes[0])}.bucket(t, "foreign")
	s.restore(t, admin.RestoreRequest{Type: "prefix", ID: "docs/a/", As: "foreign"}, "already exists")
	if j := s.restore(t, admin.RestoreRequest{Type: "prefix", ID: "docs/a/", As: "docs"}, ""); j.Objects != 1 || j.Existing != 2 {
		t.Errorf("%+v", j)
	}
	s.do(t, "undone")
}

func TestResourcesAreRestoredIntoAnotherClusterOnlyFromASoundBackup(t *testing.T) {
	t.Parallel()
	old, s, place := newRestoreSite(t), newRestoreSite(t), &admin.BackupPlace{Directory: t.TempDir()}
	old.do(t, "create")
	if !must(old.Nodes[0].Status()).NoBackup || must(s.Nodes[0].Status()).NoBackup {
		t.Error("the status must warn exactly if there is data without a backup")
	}
	key := newKey(t, old.Cluster)
	takeBackup(t, old.Cluster, admin.BackupRequest{To: place, Data: true})

	s.source = admin.BackupSource{From: place, Key: must(archive.NewKey()).Secret()}
	s.restoreAll(t, "default", "does not decrypt")
	s.source.Key = key.Secret()
	s.restoreAll(t, "", "--kms-key")
	flipLargeBlobs(place.Directory)
	bucket := admin.RestoreRequest{Type: "bucket", ID: "docs", As: "copy", KMSKey: "default"}
	s.restore(t, bucket, "damaged")
	s.restore(t, admin.RestoreRequest{Type: "volume", ID: "data", KMSKey: "default"}, "damaged")
	s.do(t, "empty")

	bucket.SkipDamaged = true
	if j := s.restore(t, bucket, ""); j.Damaged != 1 || j.Objects != 9 {
		t.Errorf("%+v", j)
	}
	flipLargeBlobs(place.Directory)
	if j := s.restore(t, bucket, ""); j.Objects != 1 || j.Read > j.Copied*11/10 {
		t.Errorf("the resumed restore must read one object once: %+v", j)
	}
	s.restoreAll(t, "default", "")
	s.do(t, "restored")
}

func flipLargeBlobs(dir string) {
	for _, file := range must(filepath.Glob(dir + "/data-*/*/*")) {
		if data := must(os.ReadFile(file)); len(data) > 100_000 {
			data[len(data)-1] ^= 1
			must(0, os.WriteFile(file, data, 0o600))
		}
	}
}
