package fsm

import (
	"encoding/hex"
	"slices"
	"testing"
)

var recycleGolden = []Command{
	&RestoreRecycled{ID: "vol-1", Account: "111111111111", Now: 1},
	&ExpireRecycled{IDs: []string{"vol-1", "snap-1"}, Now: 2},
}

// TestTheBytesOfTheRecycleBinStay holds what logs and snapshots have of it. New fields must leave these bytes as they are.
func TestTheBytesOfTheRecycleBinStay(t *testing.T) {
	value, tags := "v", []Tag{{Key: "k", Value: "v"}}
	for want, x := range map[string]any{
		"aa01667262696e2d310261310366766f6c756d6504020561640681a201616b0261760781a1016178080709030a81a201616b026176": RetentionRule{
			ID: "rbin-1", Account: "1", Type: "volume", Days: 2, Description: "d", Match: []TagMatch{{"k", &value}}, Exclude: []TagMatch{{Key: "x"}}, UnlockDelay: 7, Unlocks: 3, Tags: tags,
		},
		"a90165766f6c2d31026131030204030581a201616b026176060407f50881613209a80165616d692d310260036005600660076008f60900": Recycled{ID: "vol-1", Account: "1", Entered: 2, Until: 3, Tags: tags, Size: 4, Public: true, Users: []AccountID{"2"}, Image: &Image{ID: "ami-1"}},
	} {
		raw, err := encoder.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

const recycler = AccountID("111111111111")

// fullBin returns a state in which an account has nothing but an encrypted volume, its snapshot and an image in the recycle bin.
func fullBin(t *testing.T) *Machine {
	t.Helper()
	m := newMachine(t)
	for i, id := range []AccountID{recycler, "999999999999"} {
		if err := m.Apply(entry(t, uint64(i+1), &CreateAccount{Account: Account{ID: id}})); err != nil {
			t.Fatal(err)
		}
	}
	change(t, m, func(w *Writer) {
		for _, kind := range []string{"volume", "snapshot", "image"} {
			id := RetentionRuleID(RetentionRulePrefix + kind)
			RetentionRules.Put(w, id, RetentionRule{ID: id, Account: recycler, Type: kind, Days: 1})
		}
		for _, cmd := range []Command{
			&CreateVolume{Volume: Volume{ID: "vol-1", Account: recycler, Size: 3, Lineage: "vol-1", Replicas: []NodeID{"n-a"}, Key: []byte("sealed")}},
			&CreateSnapshot{Snapshot: Snapshot{ID: "snap-1", Account: recycler, Volume: "vol-1"}},
			&RegisterImage{Image: Image{ID: "ami-1", Account: recycler, Name: "a", Mappings: []BlockMapping{{Snapshot: "snap-1"}}}},
			&DeregisterImage{ID: "ami-1", Account: recycler, Recycle: 1},
			&DeleteSnapshot{ID: "snap-1", Account: recycler, Recycle: 1},
			&DeleteVolume{ID: "vol-1", Account: recycler, Recycle: 1},
		} {
			if err := cmd.Check(&w.View); err != nil {
				t.Errorf("%T: %v", cmd, err)
			}
			cmd.Record(w)
		}
		RetentionRules.raw.erase(w, recycler)
	})
	return m
}

func TestARotationFindsTheKeysOfRetainedResources(t *testing.T) {
	var found []string
	view(t, fullBin(t), func(v *View) {
		DataKeysFrom(v, Control, SealedPlace{}, func(at SealedPlace, x SealedValue) bool {
			found = append(found, at.Key+" "+string(x.Account))
			return true
		})
	})
	if want := []string{"vol-1 111111111111", "snap-1 111111111111"}; !slices.Equal(found, want) {
		t.Errorf("%q, want %q", found, want)
	}
}

func TestRetainedResourcesCountUntilTheyExpire(t *testing.T) {
	m := fullBin(t)
	ids := []string{"vol-1", "snap-1", "ami-1"}
	for _, step := range []struct {
		cmd  Command
		want [4]int64
	}{
		{&ExpireRecycled{IDs: ids, Now: dayMillis}, [4]int64{1, 3, 1, 1}}, // a millisecond early
		{&RestoreRecycled{ID: "vol-1", Account: recycler}, [4]int64{1, 3, 1, 1}},
		{&ExpireRecycled{IDs: ids, Now: dayMillis + 1}, [4]int64{1, 3, 0, 0}},
		{&DeleteVolume{ID: "vol-1", Account: recycler, Recycle: 1}, [4]int64{}}, // the rules are gone
	} {
		change(t, m, step.cmd.Record)
		view(t, m, func(v *View) {
			var got [4]int64
			for i, name := range []string{QuotaVolumes, QuotaVolumeGiB, QuotaSnapshots, QuotaImages} {
				got[i] = UsedOf(v, recycler, name)
			}
			if got != step.want || int64(Volumes.Count(v)) != got[0] || int64(Snapshots.Count(v)) != got[2] {
				t.Errorf("after %+v: %v, want %v; %d volumes, %d snapshots", step.cmd, got, step.want, Volumes.Count(v), Snapshots.Count(v))
			}
		})
	}
}

func TestTheRecycleBinGoesWithItsAccount(t *testing.T) {
	m := fullBin(t)
	erase := &EraseAccount{ID: recycler}
	view(t, m, func(v *View) {
		if err := erase.Check(v); err != nil || RecycleBin.Count(v) != 3 {
			t.Errorf("%v, with %d in the bin", err, RecycleBin.Count(v))
		}
	})
	change(t, m, erase.Record)
	if left := slices.DeleteFunc(tablesWith(t, m, string(recycler)), func(name string) bool { return name == "notice" }); len(left) > 0 {
		t.Errorf("still in %v", left)
	}
}
