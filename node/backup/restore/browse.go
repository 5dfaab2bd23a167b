package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
)

const (
	browseTimeout = 5 * time.Minute
	pageSize      = 1000
)

// browser keeps the last browsed backup open, because loading a state takes much longer than listing a page.
type browser struct {
	busy    *semaphore.Weighted // guards the fields below
	source  *source
	request string // a digest, which covers the key
	used    time.Time
}

func (b *browser) closeIdle(idle time.Duration) error {
	if !b.busy.TryAcquire(1) {
		return nil
	}
	defer b.busy.Release(1)
	if time.Since(b.used) < idle {
		return nil
	}
	return b.close()
}

func (b *browser) close() (err error) {
	if b.source != nil {
		err = b.source.close()
	}
	b.source, b.request = nil, ""
	return err
}

// Browse lists the resources in a backup, or a page of a bucket's objects and prefixes.
func (m *Manager) Browse(
	ctx context.Context, from fsm.BackupPlace, in admin.BrowseRequest,
) (out admin.BackupContent, err error) {
	store, err := m.cfg.Open(from)
	if err != nil {
		return out, err
	}
	if out.Backups, err = backupNames(ctx, store); err != nil {
		return out, err
	}
	b := &m.browser
	if err := b.busy.Acquire(ctx, 1); err != nil {
		return out, err
	}
	defer b.busy.Release(1)
	if b.request != digest(in.Source) {
		if err := b.close(); err != nil {
			return out, err
		}
		if b.source, err = openSource(ctx, store, in.Source, m.cfg.Dir); err != nil {
			return out, err
		}
	}
	in.Source.Backup = b.source.Name // "the latest" may be another one next time
	b.request, b.used = digest(in.Source), time.Now()
	out.Backup, out.Time, out.HasData = b.source.Name, cmp.Or(in.Source.Time, b.source.Created), b.source.Data != nil
	err = b.source.control.View(func(v *fsm.View) (err error) {
		if in.Path == "" {
			out.Resources = resources(v)
			return nil
		}
		if out.Resources, err = b.source.listObjects(ctx, v, in); len(out.Resources) == pageSize {
			out.Next = out.Resources[pageSize-1].ID
		}
		return err
	})
	if err != nil { // a state may be loaded in part
		err = errors.Join(err, b.close())
	}
	return out, err
}

func backupNames(ctx context.Context, from archive.Store) (names []string, err error) {
	all, err := archive.List(ctx, from)
	for _, b := range all {
		if b.Manifest != nil && b.Err == nil {
			names = append(names, b.Name)
		}
	}
	return names, err
}

// resources lists what tenants own, apart from objects.
func resources(v *fsm.View) []admin.SavedResource {
	out := []admin.SavedResource{}
	add := func(kind, id string, owner fsm.AccountID, gib int64) {
		x := admin.SavedResource{Type: kind, ID: id, Account: owner, Size: gib << 30}
		if kind == admin.RestoreInstance || kind == admin.RestoreVolume {
			x.Name = tagValue(fsm.TagsOf(v, id), "Name")
		}
		if owner != "" && !owner.Managed() {
			out = append(out, x)
		}
	}
	for id, x := range fsm.Instances.Scan(v, "") {
		var gib int64
		for _, volume := range fsm.VolumesOf(v, id) {
			gib += volume.Size
		}
		if gib > 0 {
			add(admin.RestoreInstance, string(id), x.Account, gib)
		}
	}
	for id, x := range fsm.Volumes.Scan(v, "") {
		if x.Builder == "" {
			add(admin.RestoreVolume, string(id), x.Account, x.Size)
		}
	}
	for _, x := range rdsfsm.DBInstances.Scan(v, "") {
		if x.Origin == nil && fsm.Volumes.Has(v, x.Volume) {
			add(admin.RestoreDatabase, x.Name, x.Account, int64(x.Config.Shape.Storage))
		}
	}
	for name, x := range fsm.Buckets.Scan(v, "") {
		add(admin.RestoreBucket, string(name), x.Owner, 0)
	}
	for _, x := range secretsfsm.Secrets.Scan(v, "") {
		if x.Owner == "" {
			add(admin.RestoreSecret, x.Name, x.Account, 0)
		}
	}
	return out
}

// splitPath reads BUCKET/KEY, with or without s3://.
func splitPath(path string) (fsm.BucketName, string) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "s3://"), "/")
	return fsm.BucketName(bucket), key
}

// find returns the resource that a request names. It does not check that a prefix or an object exists.
func find(v *fsm.View, in admin.RestoreRequest) (admin.SavedResource, error) {
	kind, id, suffix := in.Type, strings.TrimPrefix(in.ID, "s3://"), ""
	if kind == admin.RestorePrefix || kind == admin.RestoreObject {
		bucket, key := splitPath(id)
		kind, id, suffix = admin.RestoreBucket, string(bucket), "/"+key
	}
	all := slices.DeleteFunc(resources(v), func(x admin.SavedResource) bool {
		return x.Type != kind || in.Account != "" && string(x.Account) != in.Account
	})
	found := slices.DeleteFunc(slices.Clone(all), func(x admin.SavedResource) bool { return x.ID != id })
	if len(found) == 0 && id != "" {
		found = slices.DeleteFunc(all, func(x admin.SavedResource) bool { return x.Name != id })
	}
	switch len(found) {
	case 0:
		return admin.SavedResource{}, fmt.Errorf("the backup has no %s %q: see `hive backup browse`, "+
			"or choose an earlier backup", kind, id)
	case 1:
		found[0].Type, found[0].ID = in.Type, found[0].ID+suffix
		return found[0], nil
	}
	return admin.SavedResource{}, fmt.Errorf("the backup has %s named %q: specify an ID, or the owner with --account",
		words.Plural(len(found), kind), id)
}

// listObjects lists one level of a bucket, as ListObjects does with the delimiter "/".
func (s *source) listObjects(
	ctx context.Context, control *fsm.View, in admin.BrowseRequest,
) ([]admin.SavedResource, error) {
	parent, err := find(control, admin.RestoreRequest{Type: admin.RestorePrefix, ID: in.Path})
	if err != nil {
		return nil, err
	}
	prefix, out := fsm.NewObjectID(splitPath(in.Path)), []admin.SavedResource{}
	start := max(prefix, fsm.NewObjectID(splitPath(in.After)))
	err = s.eachIndex(ctx, control, prefix, func(v *fsm.View, span fsm.Span) error {
		for from, n := max(start, span.Start), 0; n <= pageSize; n++ {
			id, head, ok := firstObject(v, from)
			rest, inside := strings.CutPrefix(string(id), string(prefix))
			if !ok || !inside || !span.Contains(id) {
				break
			}
			x := admin.SavedResource{Type: admin.RestoreObject, ID: parent.ID + rest, Account: parent.Account, Size: head.Size}
			from = id + "\x01"
			if folder, _, ok := strings.Cut(rest, "/"); ok {
				x.Type, x.ID, x.Size = admin.RestorePrefix, parent.ID+folder+"/", 0
				from = prefix + fsm.ObjectID(folder) + "/\xff"
			}
			if x.ID > in.After {
				out = append(out, x)
			}
		}
		slices.SortFunc(out, func(a, b admin.SavedResource) int { return strings.Compare(a.ID, b.ID) })
		out = slices.Compact(out)
		out = out[:min(len(out), pageSize)]
		return nil
	})
	return out, err
}

func firstObject(v *fsm.View, from fsm.ObjectID) (fsm.ObjectID, fsm.Object, bool) {
	for id, o := range fsm.Objects.From(v, from) {
		return id, o, true
	}
	return "", fsm.Object{}, false
}
