package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/diagnosis"
	"hive/node/testcluster"
)

// awaitProblem waits until the problems in a node's status contain a text, or no longer do. It returns all of them.
func awaitProblem(t *testing.T, n *testcluster.Node, text string, want bool) (problems string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("%q in the status: %t", text, want), func() error {
		var s admin.Status
		if err := n.Admin.Do(t.Context(), "GET", "/v1/status?nodes=all", nil, &s); err != nil {
			return err
		}
		if problems = fmt.Sprint(diagnosis.Of(s, time.Now())); strings.Contains(problems, text) != want {
			return errors.New(problems)
		}
		return nil
	})
	return problems
}

func failsWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%v, want an error with %q", err, text)
	}
}

func scheduleIn(t *testing.T, n *testcluster.Node, dir string) error {
	in := admin.BackupSchedule{To: &admin.BackupPlace{Directory: dir}, Every: new(int64(3600)), Data: new(true)}
	return n.Admin.Do(t.Context(), "PUT", "/v1/backup", in, nil)
}

func backUp(t *testing.T, n *testcluster.Node, to *admin.BackupPlace) error {
	return n.Admin.Stream(t.Context(), "POST", "/v1/backups", admin.BackupRequest{To: to}, func(admin.Progress) {})
}

func TestARestoredClusterLeavesItsOriginalAloneUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	s, far, h, dir := newSiteOf(t, 1, "kept"), newSiteOf(t, 1, "far"), newHook(t), t.TempDir()
	original, key := s.Nodes[0], newKey(t, s.Cluster)
	s.put("kept", "old", "content")
	s.register(far, "far")
	s.replicate("kept", "far")
	addTarget(t, original, admin.NotificationTarget{Name: "hook", Kind: fsm.TargetWebhook, URL: "http://" + h.addr})
	if err := scheduleIn(t, original, dir); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "a backup", func() error { return backUp(t, original, nil) })
	failsWith(t, original.Admin.Do(t.Context(), "POST", "/v1/backup/promote", nil, nil), "nothing to promote")

	b := openBackup(t, dir, archive.Latest, key)
	c, restored := testcluster.Restore(t, 1, b)
	drill := c.Nodes[0]
	if err := drill.Admin.Do(t.Context(), "POST", "/v1/scrub", nil, nil); err != nil { // counts the blob as lost
		t.Fatal(err)
	}
	if problems := awaitProblem(t, drill, "hive backup fill --from", true); strings.Contains(problems, "delete them") {
		t.Errorf("before the fill: %s", problems)
	}
	put(t, newTenant(drill, s.keys.AccessKey, s.keys.SecretKey).s3, "kept", "new")
	fill(t, drill, b)
	awaitProblem(t, drill, "hive backup fill", false)
	awaitProblem(t, drill, "Suspended: replication to other clusters, notifications.", true)

	notify := func() error {
		var result admin.TargetTest
		err := drill.Admin.Do(t.Context(), http.MethodPost, "/v1/notification-targets/hook/test", nil, &result)
		if err == nil && !result.Taken {
			err = errors.New(result.Problem)
		}
		return err
	}
	failsWith(t, notify(), "standby")
	failsWith(t, backUp(t, drill, nil), "hive backup promote")
	failsWith(t, backUp(t, drill, &admin.BackupPlace{Directory: dir}), "belongs to another cluster")
	failsWith(t, scheduleIn(t, drill, dir), "belongs to another cluster")
	failsWith(t, drill.Admin.Do(t.Context(), "POST", "/v1/backup/log", nil, nil), "suspended")
	files, err := archive.Directory(dir).List(t.Context(), "")
	if err != nil || strings.Contains(fmt.Sprint(files), string(restored.ClusterID)) {
		t.Errorf("the drill has written to the original's place: %v, %v", files, err)
	}
	_, err = far.text("far", "new")
	failsWith(t, err, "NoSuchKey")

	if err := errors.Join(drill.Admin.Do(t.Context(), "POST", "/v1/backup/promote", nil, nil), notify()); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "a backup", func() error { return backUp(t, drill, nil) })
	testcluster.Eventually(t, "a replica", func() error { _, err := far.text("far", "new"); return err })
	if b := openBackup(t, dir, archive.Latest, key); b.Cluster != restored.ClusterID {
		t.Errorf("the default backup is %s", b.Name)
	}
	awaitProblem(t, drill, "promote", false)
	awaitProblem(t, original, "belongs to another cluster", true)
}

func TestAnUnmountedShareIsReportedAndNotRecreated(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "mnt")
	c, dir := testcluster.Start(t, 1), filepath.Join(mount, "backups")
	n := c.Nodes[0]
	newKey(t, c)
	if err := errors.Join(scheduleIn(t, n, dir), os.Rename(mount, mount+".away")); err != nil {
		t.Fatal(err)
	}
	awaitProblem(t, n, "not mounted", true)
	failsWith(t, backUp(t, n, nil), "not mounted")
	failsWith(t, backUp(t, n, &admin.BackupPlace{Directory: dir}), "not mounted")
	failsWith(t, scheduleIn(t, n, dir), "not mounted")
	if err := os.Rename(mount+".away", mount); err != nil {
		t.Fatalf("the directory was created again: %v", err)
	}
	awaitProblem(t, n, "not mounted", false)
}
