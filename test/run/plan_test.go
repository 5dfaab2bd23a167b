package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// inModule changes to a new module with these files.
func inModule(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	files["go.mod"] = "module example\n"
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func planOf(t *testing.T, match string, names ...string) ([]job, error) {
	chosen, err := groupsNamed(names)
	if err != nil {
		return nil, err
	}
	o := options{names: names}
	if err := o.match.set(match); err != nil {
		t.Fatal(err)
	}
	return plan(t.Context(), chosen, o)
}

func TestAGroupHasOnlyItsOwnTests(t *testing.T) {
	inModule(t, map[string]string{
		"a_test.go": "package a\nfunc TestUnit() {}",
		"b_test.go": "//go:build system\n\npackage a\nfunc TestSystem() {}\n//hive:test product\nfunc TestPass() {}",
		"c_test.go": "//go:build system && nightly\n\npackage a\n//hive:test guests 1m\nfunc TestLong() {}\nfunc helper() {}",
		"d_test.go": "//go:build nightly\n\npackage a_test\n//hive:test clients 2m dex\nfunc TestLonger() {}",
	})
	jobs, err := planOf(t, "", "product", "system", "guests", "clients")
	var got []string
	for _, j := range jobs {
		got = append(got, fmt.Sprint(j.flags[1], " ", j.estimate, j.needs))
	}
	want := []string{
		"-run=^(TestPass)$ 0s []", "-run=^(TestSystem)$ 0s []", "-run=^(TestLong)$ 1m0s []", "-run=^(TestLonger)$ 2m0s [dex]",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if _, err := planOf(t, "", "unit", "misspelt"); err == nil {
		t.Error("an unknown group passes")
	}
	if _, err := planOf(t, "TestMisspelt", "guests"); err == nil {
		t.Error("a run without tests passes")
	}
}

func TestALongTestMustNameItsGroupAndDuration(t *testing.T) {
	for _, comment := range []string{"", "//hive:test guests", "//hive:test guests long", "//hive:test gests 1m"} {
		inModule(t, map[string]string{"a_test.go": "//go:build nightly\n\npackage a\n" + comment + "\nfunc TestLong() {}"})
		if _, err := findTests(t.Context()); err == nil || !strings.Contains(err.Error(), "TestLong") {
			t.Errorf("%q: %v", comment, err)
		}
	}
}

func TestSlicesAreRepeatableBoundedAndReachEveryJob(t *testing.T) {
	var jobs []job
	for i := range 66 {
		jobs = append(jobs, job{name: fmt.Sprint(i), group: groups[i/30], estimate: time.Duration(1+i%22) * time.Minute})
	}
	seen := map[string]bool{}
	for commit := range 1000 {
		chosen, again := slice(jobs, fmt.Sprint(commit)), slice(jobs, fmt.Sprint(commit))
		var total time.Duration
		for _, j := range chosen {
			seen[j.name], total = true, total+j.estimate
		}
		if fmt.Sprint(chosen) != fmt.Sprint(again) || total < sliceTime-time.Minute || len(chosen) > 1 && total > sliceTime {
			t.Fatalf("commit %d selects %v, and then %v", commit, chosen, again)
		}
	}
	for _, j := range jobs {
		if seen[j.name] != (j.estimate <= sliceLongest) {
			t.Errorf("a job of %s was selected: %t", j.estimate, seen[j.name])
		}
	}
}

func TestOnlyAResumedRunOfTheSameGroupsSkipsPassedJobs(t *testing.T) {
	t.Chdir(t.TempDir())
	open := func(name string, resume bool) *journal {
		j, err := openJournal([]string{name}, resume)
		if err != nil {
			t.Fatal(err)
		}
		return j
	}
	if err := open("all", false).add("unit tests"); err != nil {
		t.Fatal(err)
	}
	if open("test", true).has("unit tests") || !open("all", true).has("unit tests") || open("all", false).has("unit tests") {
		t.Error("the job was skipped in another run, or not in the resumed one")
	}
}
