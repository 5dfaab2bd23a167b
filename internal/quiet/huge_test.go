package quiet

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapped returns fresh memory for some huge pages, with its address.
func mapped(t *testing.T, pages int) ([]byte, uintptr) {
	t.Helper()
	all, err := unix.Mmap(-1, 0, (pages+1)*hugeSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Munmap(all); err != nil {
			t.Error(err)
		}
	})
	b := all[-uintptr(unsafe.Pointer(&all[0]))%hugeSize:][:pages*hugeSize]
	return b, uintptr(unsafe.Pointer(&b[0]))
}

func TestOnlyDenselyUsedMemoryGetsHugePages(t *testing.T) {
	b, at := mapped(t, 4)
	// Otherwise a host that gives huge pages to all memory would fill them at the first byte. One without them refuses the advice.
	if err := unix.Madvise(b, unix.MADV_NOHUGEPAGE); err != nil && err != unix.EINVAL { //nolint:errorlint // a bare number
		t.Fatal(err)
	}
	for i, used := range []int{hugeSize, 0, hugeSize/4*3 - os.Getpagesize(), hugeSize / 4 * 3} {
		copy(b[i*hugeSize:], bytes.Repeat([]byte{1}, used))
	}
	var dense []int
	err := eachMapping(func(from, to uintptr) error {
		return eachDense(t.Context(), max(from, at), min(to, at+uintptr(len(b))), func(page uintptr) unix.Errno {
			dense = append(dense, int(page-at)/hugeSize)
			return 0
		})
	})
	if err != nil || !slices.Equal(dense, []int{0, 3}) {
		t.Errorf("pages %v are dense, want 0 and 3; error %v", dense, err)
	}
}

func TestHugePagesChangeNoByte(t *testing.T) {
	b, at := mapped(t, 2)
	want := make([]byte, len(b))
	for i := range len(b) - hugeSize/8 {
		b[i], want[i] = byte(i/509), byte(i/509)
	}
	if err := eachDense(t.Context(), at, at+uintptr(len(b)), collapse); err != nil || !bytes.Equal(b, want) {
		t.Errorf("the bytes differ, or: %v", err)
	}
}

func TestTheHostsPolicyForHugePagesIsKept(t *testing.T) {
	for _, c := range []struct {
		enabled, size string
		asks          bool
	}{
		{"always [madvise] never\n", "2097152\n", true},
		{"[always] madvise never\n", "2097152\n", false},
		{"always madvise [never]\n", "2097152\n", false},
		{"always [madvise] never\n", "536870912\n", false},
	} {
		dir := t.TempDir() + "/"
		if hugeOnRequest(dir) {
			t.Error("a kernel without huge pages is asked")
		}
		for name, text := range map[string]string{"enabled": c.enabled, "hpage_pmd_size": c.size} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if hugeOnRequest(dir) != c.asks {
			t.Errorf("%+v: decided otherwise", c)
		}
	}
}

func TestOnlyHardWorkIsToldAsBusy(t *testing.T) {
	p := process{busy: make(chan struct{}, 1), dozing: true}
	now := time.Now()
	for _, c := range []struct {
		worked time.Duration
		told   int
	}{{time.Minute, 0}, {30 * time.Minute, 1}} {
		p.dozer = dozer{since: now, looked: now.Add(-time.Hour), last: used() - c.worked}
		if p.look(now); len(p.busy) != c.told {
			t.Errorf("after %v of work in an hour: told %d times", c.worked, len(p.busy))
		}
	}
}
