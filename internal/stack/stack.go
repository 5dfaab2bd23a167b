// Package stack spares short-lived goroutines the growth of their stacks.
package stack

// Reserve gives a new goroutine a stack that is large enough for a request to another node or to a disk. It is for the first line
// of goroutines that start many times a second.
//
// Go doubles a full stack, and adjusts every frame on it. That is cheap while there is one frame. Deep in a request it happened
// two or three times, and took a twenty-fifth of the processor time of a small upload.
//
//go:noinline
func Reserve() {
	var room [10 << 10]byte // the next power of two is 16 KiB, the largest size that Go keeps at hand for each processor
	keep(room[:])
}

// keep stops the compiler from leaving the room out.
//
//go:noinline
func keep([]byte) {}
