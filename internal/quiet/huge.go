package quiet

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A busy process spends about a tenth of its time on translating addresses if it runs in a virtual machine and its heap has small pages. Many
// distributions give huge pages only to memory that asks for them, and Go's heap does not. Marking all of it would keep an idle node as
// large as it has ever been. So a busy process asks, from time to time, for those parts that it fills anyway.
const (
	hugePolicy = "/sys/kernel/mm/transparent_hugepage/"
	hugeSize   = 2 << 20
	// hugeFill is the share of a huge page, in quarters, that must be in memory already. The rest is the cost.
	hugeFill = 3
	// hugeAfter leaves out the work of starting, which says nothing of the load.
	hugeAfter = 3 * time.Second
	// hugeEvery is the shortest pause between two rounds, and hugeRest how many times as long as a round its pause is at least.
	hugeEvery = time.Second
	hugeRest  = 100
)

// UseHugePages moves the densely used memory of this process into huge pages while it is busy, until ctx ends. Doze must run, which tells
// when that is. It returns at once if the host gives huge pages to all memory or to none.
func UseHugePages(ctx context.Context) error {
	if !hugeOnRequest(hugePolicy) {
		return nil
	}
	for pause := hugeAfter; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		select {
		case <-ctx.Done():
			return nil
		case <-own.busy:
		}
		began := time.Now()
		if err := eachMapping(func(from, to uintptr) error { return eachDense(ctx, from, to, collapse) }); err != nil {
			return fmt.Errorf("huge pages: %w", err)
		}
		pause = max(hugeEvery, hugeRest*time.Since(began))
	}
}

// hugeOnRequest reports whether the host gives huge pages of hugeSize to those who ask. A kernel without them lacks the files.
func hugeOnRequest(dir string) bool {
	enabled, err := os.ReadFile(dir + "enabled")
	size, other := os.ReadFile(dir + "hpage_pmd_size")
	return err == nil && other == nil && bytes.Contains(enabled, []byte("[madvise]")) && strings.TrimSpace(string(size)) == fmt.Sprint(hugeSize)
}

// eachMapping goes through the private memory without a file: the heap, and the runtime's tables about it.
func eachMapping(do func(from, to uintptr) error) error {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(bytes.NewReader(maps)); lines.Scan(); {
		var from, to uintptr
		if f := strings.Fields(lines.Text()); len(f) < 5 || f[1] != "rw-p" || f[4] != "0" {
			continue
		}
		if _, err := fmt.Sscanf(lines.Text(), "%x-%x", &from, &to); err != nil {
			return fmt.Errorf("mapping %q: %w", lines.Text(), err)
		}
		if err := do(from, to); err != nil {
			return err
		}
	}
	return nil
}

// collapse puts hugeSize bytes into one page, or leaves a huge page as it is. It changes no byte.
func collapse(at uintptr) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_MADVISE, at, hugeSize, unix.MADV_COLLAPSE)
	return errno
}

// eachDense goes through the places of huge pages in a range that are mostly in memory.
func eachDense(ctx context.Context, from, to uintptr, do func(at uintptr) unix.Errno) error {
	resident := make([]byte, hugeSize/os.Getpagesize())
	for at := (from + hugeSize - 1) &^ (hugeSize - 1); at+hugeSize <= to && ctx.Err() == nil; at += hugeSize {
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, at, hugeSize, uintptr(unsafe.Pointer(&resident[0])))
		if errno == 0 && 4*bytes.Count(resident, []byte{1}) >= hugeFill*len(resident) {
			errno = do(at)
		}
		switch errno {
		case 0, unix.EAGAIN: // a page is in use for I/O; the next round tries again
		case unix.ENOMEM, unix.EBUSY, unix.EINVAL:
			return nil // memory is short, the range is gone or refuses huge pages, or the kernel is older than 6.1
		default:
			return errno
		}
	}
	return nil
}
