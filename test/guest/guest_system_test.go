//go:build system

package guest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// TestManyAtOnceGetOneImage checks that one caller builds the image while the others wait for it.
func TestManyAtOnceGetOneImage(t *testing.T) {
	dir, err := CacheDir()
	if err != nil {
		t.Fatal(err)
	}
	var paths [3]string
	var logs [3]bytes.Buffer
	var wg sync.WaitGroup
	for i := range paths {
		wg.Go(func() {
			var err error
			if paths[i], err = Image(t.Context(), TinyImage, dir, &logs[i]); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	built := 0
	for i, path := range paths {
		if path != paths[0] {
			t.Errorf("two images: %s and %s", paths[0], path)
		}
		built += strings.Count(logs[i].String(), "built ")
	}
	if built > 1 {
		t.Errorf("built %d times", built)
	}
	raw, err := os.ReadFile(paths[0])
	if err != nil || !bytes.HasPrefix(raw, []byte("QFI\xfb")) || len(raw) > 25<<20 {
		t.Errorf("%s is no small qcow2 file: %d bytes, %v", paths[0], len(raw), err)
	}
	if Tiny(t) != paths[0] {
		t.Errorf("Tiny finds %s, not %s", Tiny(t), paths[0])
	}
	left, err := filepath.Glob(filepath.Join(dir, "tiny-build-*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
