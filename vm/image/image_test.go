package image

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// raw writes a raw file of random bytes with a hole in the middle.
func raw(t *testing.T, size int64) (file string, content []byte) {
	t.Helper()
	content = make([]byte, size)
	random := rand.NewChaCha8([32]byte{1})
	third := size / 3
	_, _ = random.Read(content[:third]) // never fails
	_, _ = random.Read(content[2*third:])
	content[0] = 0xeb
	file = filepath.Join(t.TempDir(), "disk.raw")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file, content
}

func qemuImg(t *testing.T, words ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "qemu-img", words...).CombinedOutput(); err != nil {
		t.Fatalf("qemu-img %v: %v: %s", words, err, out)
	}
}

// files lists the directory of a file.
func files(t *testing.T, file string) []string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(file))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestExtentsOfAnEmptyFileAndOfAHoleAreNone(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close() //nolint:errcheck // a test's
	for range 2 {
		for e, err := range Extents(f) {
			t.Errorf("%+v, %v", e, err)
		}
		if err := f.Truncate(1 << 20); err != nil {
			t.Fatal(err)
		}
	}
}
