package awsprofile

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestEditKeepsEverythingElse(t *testing.T) {
	for name, c := range map[string]struct{ before, after string }{
		"empty":            {"", "[profile p]\nregion = r\n"},
		"no final newline": {"[default]\nregion=x", "[default]\nregion=x\n\n[profile p]\nregion = r\n"},
		"CRLF and Latin-1": {"# caf\xe9\r\n[profile p]\r\nold=1\r\n", "# caf\xe9\r\n[profile p]\r\nregion = r\r\n"},
		"other spellings":  {"[profile  \"p\"] # lab\nRegion: x\na=b\n", "[profile  \"p\"] # lab\nregion = r\na=b\n"},
		"indented":         {" [profile p]\n  a=b\n [profile q]\n", " [profile p]\n  a=b\n  region = r\n [profile q]\n"},
		"nested settings": {
			"[profile p]\ns3 =\n  region = x\n\n; work\n[profile q]\nold = 1\n",
			"[profile p]\ns3 =\n  region = x\nregion = r\n\n; work\n[profile q]\nold = 1\n",
		},
	} {
		for _, content := range []string{c.before, c.after} {
			if got := edit(content, "profile p", Settings{"region": "r", "old": ""}); got != c.after {
				t.Errorf("%s: got %q, want %q", name, got, c.after)
			}
		}
	}
}

func TestOneFileMayServeAsBoth(t *testing.T) {
	for _, name := range []string{"default", "lab"} {
		p := Locate(name, func(string) string { return "~/both" }, t.TempDir())
		want := Settings{"region": "r", "aws_access_key_id": "A"}
		files, err := p.Edit(want)
		if err := errors.Join(err, Write(files...)); err != nil {
			t.Fatal(err)
		}
		if got, err := p.Read(); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestAValueCannotAddSettings(t *testing.T) {
	p := Locate("p", func(string) string { return "" }, t.TempDir())
	if _, err := p.Edit(Settings{"region": "r\noutput = text"}); err == nil {
		t.Error("a line break was accepted")
	}
}

func TestWriteFollowsLinksAndChangesAllOrNothing(t *testing.T) {
	dir := t.TempDir()
	target, link := filepath.Join(dir, "target"), filepath.Join(dir, "link")
	if err := errors.Join(os.WriteFile(target, []byte("old"), 0o644), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		got, err := os.ReadFile(target)
		entries, listErr := os.ReadDir(dir)
		if err != nil || listErr != nil || string(got) != want || len(entries) != 2 {
			t.Fatalf("content %q, files %v: %v, %v", got, entries, err, listErr)
		}
	}
	file := File{Path: link, Content: []byte("new"), Secret: true}
	if Write(file, File{Path: dir}) == nil {
		t.Fatal("a directory was replaced")
	}
	expect("old")
	if err := Write(file); err != nil {
		t.Fatal(err)
	}
	expect("new")
	if info, err := os.Stat(target); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}
