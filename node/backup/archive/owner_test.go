package archive

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/fsm"
)

const drill fsm.ClusterID = "c-dddddddd"

func claimed(t *testing.T, at Store, who Claimant, want error) Store {
	t.Helper()
	store, err := Claim(t.Context(), at, who)
	if !errors.Is(err, want) {
		t.Fatalf("%+v: %v, want %v", who, err, want)
	}
	return store
}

// manifestOf writes the manifest of a backup without claiming the place, as versions without owners do.
func manifestOf(t *testing.T, to Store, cluster fsm.ClusterID, hour int) *Manifest {
	t.Helper()
	name := nameOf(cluster, time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC))
	m := &Manifest{Name: name, Cluster: cluster, Parts: []Part{{File: "a"}, {File: "b"}}}
	if err := putJSON(t.Context(), to, name+"/"+fileManifest, m); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestAPlaceHasOneWriter(t *testing.T) {
	dir := Directory(filepath.Join(t.TempDir(), "new"))
	latest := func(want *Manifest) {
		t.Helper()
		m, err := Choose(t.Context(), dir, Latest)
		if err != nil || m.Name != want.Name || CheckDefault(t.Context(), dir, m) != nil {
			t.Fatalf("the default is %+v, %v, want %s", m, err, want.Name)
		}
	}
	first := claimed(t, dir, Claimant{Cluster: saved, Create: true}, nil)
	original := manifestOf(t, first, saved, 5)
	claimed(t, dir, Claimant{Cluster: drill, Create: true}, ErrOtherOwner)
	manifestOf(t, dir, "c-eeeeeeee", 9)
	latest(original)

	second := claimed(t, dir, Claimant{Cluster: drill, TakeOver: true}, nil)
	for _, err := range []error{first.Put(t.Context(), "x", strings.NewReader("x"), 1), first.Delete(t.Context(), "x")} {
		if !errors.Is(err, ErrOtherOwner) {
			t.Errorf("the former owner: %v", err)
		}
	}
	latest(original)
	latest(manifestOf(t, second, drill, 2)) // whatever its clock says
}

func TestAPlaceWithoutAnOwnerKeepsItsWriters(t *testing.T) {
	dir := Directory(t.TempDir())
	if err := CheckDefault(t.Context(), dir, manifestOf(t, dir, saved, 1)); err != nil {
		t.Fatal(err)
	}
	claimed(t, dir, Claimant{Cluster: drill, Create: true}, ErrOtherOwner)
	newest := manifestOf(t, dir, drill, 2)
	claimed(t, dir, Claimant{Cluster: drill}, nil)
	claimed(t, dir, Claimant{Cluster: saved}, nil)
	if err := CheckDefault(t.Context(), dir, newest); !errors.Is(err, ErrAmbiguous) {
		t.Errorf("the drill's backup is the default: %v", err)
	}
	claimed(t, dir, Claimant{Cluster: saved, TakeOver: true}, nil)
	claimed(t, dir, Claimant{Cluster: drill}, ErrOtherOwner)
}

func TestNothingIsWrittenWhereAShareWas(t *testing.T) {
	for name, below := range map[string]string{"at the mount point": "", "below it": "hive"} {
		mount := filepath.Join(t.TempDir(), "mnt")
		dir := Directory(filepath.Join(mount, below))
		store := claimed(t, dir, Claimant{Cluster: saved, Create: true}, nil)
		if err := errors.Join(os.Rename(mount, mount+".away"), os.Mkdir(mount, 0o700)); err != nil {
			t.Fatal(err)
		}
		claimed(t, dir, Claimant{Cluster: saved}, ErrUnmounted)
		claimed(t, dir, Claimant{Cluster: drill, TakeOver: true}, ErrUnmounted)
		_, listed := store.List(t.Context(), "")
		for _, err := range []error{listed, store.Put(t.Context(), "a/b", strings.NewReader("x"), 1)} {
			if !errors.Is(err, ErrUnmounted) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if err := errors.Join(os.Remove(mount), os.Rename(mount+".away", mount)); err != nil {
			t.Fatalf("%s: the mount point is not empty: %v", name, err)
		}
		manifestOf(t, store, saved, 1)
	}
}
