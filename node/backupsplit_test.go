package node_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/index/indextest"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/testcluster"
)

// savedState is the state of a group in a backup. It implements index.State.
type savedState struct{ *fsm.Machine }

func loadState(t *testing.T, b *archive.Opened, p archive.Part) savedState {
	t.Helper()
	m := must(archive.OpenState(filepath.Join(t.TempDir(), "state"), p.Group))
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := b.Load(t.Context(), p, m); err != nil {
		t.Fatal(err)
	}
	return savedState{m}
}

func (savedState) ReadIndex(context.Context) error { return nil }

func (s savedState) Propose(_ context.Context, cmd fsm.Command) error {
	if err := s.View(cmd.Check); err != nil {
		return err
	}
	return s.Replay([]fsm.Entry{{Index: s.Applied() + 1, Data: must(fsm.EncodeCommand(cmd))}})
}

// splitUntil writes a backup as it would have been in the second round of a split, after a step.
func splitUntil(t *testing.T, b *archive.Opened, at fsm.ObjectID, step index.Step) (string, archive.Key) {
	control, source := loadState(t, b, b.Parts[0]), loadState(t, b, b.Parts[1])
	x := indextest.New(t, control, source)
	id := x.BeginSplit(at)
	x.StepUntil(id, index.Dropped)
	x.StepUntil(id, step)

	dir, key := t.TempDir(), must(archive.NewKey())
	o := archive.Options{
		Cluster: b.Cluster, Region: b.Region, Recipient: key.Recipient(), SealKey: b.SealKey, Created: b.Created, Spool: dir,
	}
	filling := x.State(id).(indextest.Replica).State.(*fsmtest.Group)
	for i, m := range []*fsm.Machine{control.Machine, source.Machine, filling.Machine} {
		state := must(m.Copy())
		defer state.Close()
		o.States = append(o.States, archive.State{
			Group: []fsm.GroupID{fsm.ControlGroup, "index-0", id}[i], Index: state.Index,
			Dump: func(w io.Writer) error { return archive.Dump(t.Context(), w, state) },
		})
	}
	must(archive.Create(t.Context(), archive.Directory(dir), o))
	return dir, key
}

func wantListed(t *testing.T, client *s3.Client, bucket string, want ...string) {
	t.Helper()
	var got []string
	for pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: &bucket}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range page.Contents {
			got = append(got, *o.Key)
		}
	}
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Errorf("listed %v, want %v", got, want)
	}
}

func TestASplitResumesInARestoredCluster(t *testing.T) {
	t.Parallel()
	old, keys := testcluster.Start(t, 1), numbered("k", 10)
	client := s3client(t, old, old.Nodes[0])
	tenant{s3: client}.bucket(t, "split")
	put(t, client, "split", keys...)
	key, dir := newKey(t, old), t.TempDir()
	request := admin.BackupRequest{To: &admin.BackupPlace{Directory: dir}, Data: true}
	if err := old.Nodes[0].Admin.Stream(t.Context(), "POST", "/v1/backups", request, func(admin.Progress) {}); err != nil {
		t.Fatal(err)
	}
	whole := openBackup(t, dir, archive.Latest, key)

	for name, step := range map[string]index.Step{"released": index.Released, "adopted": index.Adopted} {
		t.Run(name, func(t *testing.T) {
			dir, key := splitUntil(t, whole, fsm.NewObjectID("split", "k3"), step)
			source := admin.BackupSource{From: &admin.BackupPlace{Directory: dir}, Key: key.Secret()}
			wantBrowsed(t, old.Nodes[0], source, "split", numbered("split/k", 10)...)
			b := openBackup(t, dir, archive.Latest, key)
			if content, err := b.Verify(t.Context(), func(archive.Part) {}); err != nil || content.Objects != len(keys) {
				t.Errorf("verified %+v, %v", content, err)
			}
			restored, _ := testcluster.Restore(t, 1, b)
			testcluster.Eventually(t, "the end of the split", func() error {
				var g []admin.IndexGroup
				err := restored.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/index", nil, &g)
				if err == nil && (len(g) != 2 || g[1].State != admin.IndexReady || g[0].Keys != 3 || g[1].Keys != 7) {
					err = fmt.Errorf("%+v", g)
				}
				return err
			})
			client := s3client(t, old, restored.Nodes[0])
			wantListed(t, client, "split", keys...)
			fill(t, restored.Nodes[0], whole)
			readAll(t, client, "split", keys...)
		})
	}
}

func wantBrowsed(t *testing.T, n *testcluster.Node, from admin.BackupSource, path string, want ...string) {
	t.Helper()
	var page admin.BackupContent
	err := n.Admin.Do(t.Context(), "POST", "/v1/backup/browse", admin.BrowseRequest{Source: from, Path: path}, &page)
	if err != nil || !slices.EqualFunc(page.Resources, want, func(x admin.SavedResource, id string) bool { return x.ID == id }) {
		t.Errorf("browsed %v, %v; want %v", page.Resources, err, want)
	}
}
