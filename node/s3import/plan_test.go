package s3import

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"hive/fsm"
	"hive/s3"
)

// AWS lists times in seconds and dates a multipart object by its start, so times can be equal or out of order.
func TestInterruptedRunsKeepTheSourcesOrderBelowAUsersWrite(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		second := rapid.Int64Range(100, 104)
		var there []version
		var here []s3.ImportVersion
		if rapid.Bool().Draw(t, "user") {
			here = append(here, s3.ImportVersion{ID: fsm.NewVersionID(uint64(second.Draw(t, "at"))*1e9, [12]byte{})})
		}
		users := len(here)
		for run := range 4 {
			for range rapid.IntRange(0, 5).Draw(t, "new") {
				v := version{ID: fmt.Sprint(len(there)), LastModified: time.Unix(second.Draw(t, "at"), 0)}
				there = slices.Insert(there, 0, v)
			}
			for _, s := range plan(there, here) {
				if !s.present && !s.conflict && (run == 3 || rapid.Bool().Draw(t, "copied")) {
					here = append(here, s.ImportVersion)
				}
			}
			slices.SortFunc(here, func(a, b s3.ImportVersion) int { return cmp.Compare(a.ID, b.ID) })
		}
		same := func(x s3.ImportVersion, v version) bool { return x.Imported != nil && x.Imported.Version == v.ID }
		if !slices.EqualFunc(here[users:], there, same) {
			t.Fatalf("Hive has %v, the source %v", here, there)
		}
	})
}

func TestImportingABucketFromItselfAddsNoVersion(t *testing.T) {
	id := fsm.NewVersionID(1e9, [12]byte{})
	steps := plan([]version{{ID: string(id)}}, []s3.ImportVersion{{ID: id, Imported: &fsm.Imported{Version: "uuid"}}})
	if !steps[0].present {
		t.Errorf("%+v", steps)
	}
}
