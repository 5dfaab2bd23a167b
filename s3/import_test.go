package s3

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"hive/fsm"
)

func importedNull(at uint64, parts []int64) ImportObject {
	return ImportObject{Parts: parts, ImportVersion: ImportVersion{
		Key: "k", ID: fsm.NewVersionID(at, [12]byte{}), Null: true, Size: 3, Modified: 1,
		Imported: &fsm.Imported{Version: fsm.NullVersion},
	}}
}

func TestAnImportLosesEveryRaceWithAUser(t *testing.T) {
	for _, versioning := range []fsm.Versioning{fsm.Unversioned, fsm.VersioningSuspended} {
		for _, parts := range [][]int64{nil, {3}} {
			r, ctx := newRig(t, 3), t.Context()
			r.bucket("race")
			im := r.Import(testAccount, "race")
			wantCode(t, r.setVersioning(ctx, im.scope, versioning), "")
			wantCode(t, im.Put(ctx, importedNull(1, parts), strings.NewReader("old")), "")
			page, err := im.Versions(ctx, ImportQuery{Key: "k"})
			wantCode(t, err, "")
			r.put("race", "k", "user")
			if err := im.Put(ctx, importedNull(2, parts), strings.NewReader("new")); !errors.Is(err, ErrChangedHere) {
				t.Errorf("overwriting a user's object: %v", err)
			}
			if err := im.Delete(ctx, page.Versions[0]); !errors.Is(err, ErrChangedHere) {
				wantCode(t, err, "")
			}
			if got := r.get("race", "k"); got != "user" {
				t.Errorf("the user's object is now %q", got)
			}
			r.wantBytes("race", 4)
		}
	}
}

func TestAnImportThatIsWithdrawnAfterItsLastByteLeavesNothing(t *testing.T) {
	r := newRig(t, 1)
	r.bucket("bad")
	for _, parts := range [][]int64{nil, {3}} {
		content := io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(io.ErrUnexpectedEOF))
		if r.Import(testAccount, "bad").Put(t.Context(), importedNull(1, parts), content) == nil {
			t.Errorf("parts %v: stored", parts)
		}
		r.wantBytes("bad", 0)
	}
}

func TestAnImportCannotWeakenComplianceRetention(t *testing.T) {
	r, ctx := newRig(t, 1), t.Context()
	r.bucket("worm")
	im := r.Import(testAccount, "worm")
	wantCode(t, r.setVersioning(ctx, im.scope, fsm.VersioningEnabled), "")
	wantCode(t, im.Configure(ctx, ImportConfig{Name: "object-lock",
		Document: "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"}), "")
	o := importedNull(1, nil)
	o.Lock.Retention = fsm.Retention{Mode: fsm.Compliance, Until: r.now() + 1e9}
	for range 2 { // a repeated request adds no version
		wantCode(t, im.Put(ctx, o, strings.NewReader("old")), "")
	}
	page, err := im.Versions(ctx, ImportQuery{})
	if err != nil || len(page.Versions) != 1 {
		t.Fatal(page, err)
	}
	_, err = im.Update(ctx, ImportObject{ImportVersion: page.Versions[0]})
	if !errors.Is(err, ErrLockedHere) || !errors.Is(im.Delete(ctx, page.Versions[0]), ErrLockedHere) ||
		im.Put(ctx, importedNull(2, nil), strings.NewReader("new")) == nil {
		t.Error("the locked version was unlocked, deleted or replaced")
	}
}
