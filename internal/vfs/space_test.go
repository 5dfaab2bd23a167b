package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlocksReservedForRootDoNotCountAsUsed(t *testing.T) {
	got := SpaceOf(unix.Statfs_t{Bsize: 4096, Blocks: 250, Bfree: 190, Bavail: 20})
	if want := (Space{Total: 80 * 4096, Free: 20 * 4096}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
