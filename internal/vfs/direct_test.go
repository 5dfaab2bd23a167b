package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"hive/internal/vfs"
)

func noise(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return b
}

// pageBuffer returns at least n bytes that begin at a page boundary.
func pageBuffer(n int) []byte {
	b := make([]byte, n+4096)
	return b[-uintptr(unsafe.Pointer(&b[0]))%4096:]
}

func TestDirectAndCachedCallsSeeTheSameBytes(t *testing.T) {
	forEach(t, func(t *testing.T, fsys vfs.FS, dir string) {
		f := write(t, fsys, dir+"/a", "")
		defer f.Close()
		// A store reads a segment that compaction has removed.
		if err := fsys.Remove(dir + "/a"); err != nil {
			t.Fatal(err)
		}
		var want []byte
		for i, n := range []int{4096, 100, 8000, 8, 4088, 0, 600 << 10, 3000, 70000, 12, 4096, 9, 20000, 1, 1, 600 << 10} {
			put, b := f.WriteDirect, noise(n)
			if i%2 == 0 { // as far into a page of memory as into one of the file, so that it needs no copy
				b = append(pageBuffer(n + 4096)[len(want)%4096:][:0], b...)
			}
			if i%3 == 1 {
				put = f.WriteAt
			}
			if i%4 == 2 {
				put = func(p []byte, off int64) (int, error) { return f.WriteParts([][]byte{p[:n/3], nil, p[n/3:]}, off) }
			}
			if got, err := put(b, int64(len(want))); got != n || err != nil {
				t.Fatalf("write %d: %d of %d bytes, %v", i, got, n, err)
			}
			want = append(want, b...)
			cached := make([]byte, len(want))
			if _, err := f.ReadAt(cached, 0); err != nil || !bytes.Equal(cached, want) {
				t.Fatalf("a cached read after write %d differs: %v", i, err)
			}
			for _, off := range []int{0, len(want) - 1, rand.IntN(len(want))} {
				n := len(want) - off
				got, err := f.ReadDirect(make([]byte, vfs.DirectRoom(n)+1)[1:], int64(off), n)
				if err != nil || !bytes.Equal(got, want[off:]) {
					t.Fatalf("a direct read at %d after write %d differs: %v", off, i, err)
				}
			}
		}
		if size, err := f.Size(); size != int64(len(want)) || err != nil {
			t.Fatalf("the file has %d bytes, not %d: %v", size, len(want), err)
		}
		got, err := f.ReadDirect(make([]byte, vfs.DirectRoom(10)), int64(len(want)-4), 10)
		if !errors.Is(err, io.EOF) || !bytes.Equal(got, want[len(want)-4:]) {
			t.Fatalf("a read over the end: %d bytes, %v", len(got), err)
		}
	})
}

func TestDirectCallsLeaveThePageCacheAlone(t *testing.T) {
	const size = 4 << 20
	dir := t.TempDir()
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	if st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC {
		t.Skipf("%s is not on ext4 or XFS, and other file systems may cache in spite of O_DIRECT", dir)
	}
	f := write(t, vfs.OS{}, dir+"/a", "head")
	defer f.Close()
	if _, err := f.WriteDirect(noise(size), 4); err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadDirect(make([]byte, vfs.DirectRoom(size)), 4, size); err != nil {
		t.Fatal(err)
	}
	if n := cachedPages(t, dir+"/a", size+4); n > 2 {
		t.Fatalf("%d pages are cached, and not only the first and the last", n)
	}
}

func cachedPages(t *testing.T, name string, size int) int {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	resident := make([]byte, size/os.Getpagesize()+1)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size), uintptr(unsafe.Pointer(&resident[0])))
	if err := unix.Munmap(mapped); errno != 0 || err != nil {
		t.Fatal(errno, err)
	}
	return len(resident) - bytes.Count(resident, []byte{0})
}

func TestTheDescriptorForDirectCallsIsClosedWhenIdleAndWithItsFile(t *testing.T) {
	name := t.TempDir() + "/a"
	descriptors := func() (n int) {
		links, err := filepath.Glob("/proc/self/fd/*")
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range links {
			if target, err := os.Readlink(link); err == nil && target == name {
				n++
			}
		}
		return n
	}
	f := write(t, vfs.OS{}, name, "content")
	read := func() error {
		_, err := f.ReadDirect(make([]byte, vfs.DirectRoom(4)), 0, 4)
		return err
	}
	if err := errors.Join(read(), read(), read()); err != nil || descriptors() > 2 {
		t.Fatalf("%d descriptors after three reads: %v", descriptors(), err)
	}
	for look, end := time.Tick(50*time.Millisecond), time.After(time.Minute); descriptors() != 1; {
		select {
		case <-look:
		case <-end:
			t.Fatalf("an idle file keeps %d descriptors", descriptors())
		}
	}
	if err := errors.Join(read(), f.Close()); err != nil {
		t.Fatal(err)
	}
	if err := read(); !errors.Is(err, os.ErrClosed) || descriptors() != 0 {
		t.Errorf("a closed file has %d descriptors, and a read of it says: %v", descriptors(), err)
	}
}

func TestAllocatingChangesNeitherTheSizeNorAByte(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	f, err := vfs.OS{}.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("kept"), 0)
	if failed := f.Allocate(0, 1<<20); !errors.Is(failed, errors.ErrUnsupported) {
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := vfs.ReadFile(vfs.OS{}, name); err != nil || string(got) != "kept" {
		t.Errorf("the file has %d bytes, %v", len(got), err)
	}
}
