package image

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readString(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func decompressed(t *testing.T, content string) (string, error) {
	t.Helper()
	src, dir := filepath.Join(t.TempDir(), "disk.img"), t.TempDir()
	if err := os.WriteFile(src, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := Decompress(t.Context(), src, dir, func(_, _ int64) {})
	if left, listErr := os.ReadDir(dir); listErr != nil || err != nil && len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, listErr)
	}
	return file, err
}

func TestCompressionIsDetectedByContent(t *testing.T) {
	want := "disk" + strings.Repeat("\x00", 100000)
	for _, name := range []string{"disk.gz", "disk.xz", "disk.zst"} {
		packed := readString(t, "testdata/"+name)
		// Parallel compressors write several streams.
		if file, err := decompressed(t, packed+packed); err != nil || readString(t, file) != want+want {
			t.Errorf("%s: wrong content, or %v", name, err)
		}
		for _, n := range []int{6, len(packed) / 2, len(packed) - 1} {
			if _, err := decompressed(t, packed[:n]); err == nil || !strings.Contains(err.Error(), "truncated") {
				t.Errorf("%d bytes of %s: %v", n, name, err)
			}
		}
	}
}

const zstdHeader, zeroBlock = "\x28\xb5\x2f\xfd\x00", "\x02\x00\x10\x00" // the block has 128 KiB (RFC 8878)

func TestDecompressionMemoryIsBounded(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{readString(t, "testdata/dictionary-2gib.xz"), "128 MiB of memory"},
		{zstdHeader + "\xa8" + zeroBlock, "128 MiB of memory"},
	} {
		if _, err := decompressed(t, c.content); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestDecompressionStopsAtItsLimit(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	plain := strings.NewReader(strings.Repeat("\x00", 2*checkEvery))
	if err := copyBounded(t.Context(), out, plain, 1<<20, func() {}); !errors.Is(err, ErrSize) || plain.Len() == 0 {
		t.Errorf("got %v with %d bytes unread", err, plain.Len())
	}
}
