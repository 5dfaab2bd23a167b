package test

import (
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// unawareOfNetworks runs a command and returns its output. Its processes cannot ask the kernel about the host's interfaces.
//
// Chromium drops all its connections when the host gains or loses an interface, and has no flag against that. The nodes of all tests run on
// the browser's host and make interfaces all the time, which a user's browser never sees. Without a netlink socket, it takes the network as given.
func unawareOfNetworks(cmd *exec.Cmd) (out []byte, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the filter stays on the thread, which ends with the goroutine
		if err = refuseRouteSockets(); err == nil {
			out, err = cmd.CombinedOutput()
		}
	}()
	<-done
	return out, err
}

// refuseRouteSockets makes socket(AF_NETLINK, _, NETLINK_ROUTE) fail for this thread and its children.
func refuseRouteSockets() error {
	const (
		load   = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		equal  = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		answer = unix.BPF_RET | unix.BPF_K
		// Offsets in struct seccomp_data, on a little-endian machine.
		call, family, protocol = 0, 16, 32
	)
	filter := []unix.SockFilter{
		{Code: load, K: call}, {Code: equal, K: unix.SYS_SOCKET, Jf: 5},
		{Code: load, K: family}, {Code: equal, K: unix.AF_NETLINK, Jf: 3},
		{Code: load, K: protocol}, {Code: equal, K: unix.NETLINK_ROUTE, Jf: 1},
		{Code: answer, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: answer, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("give up new privileges: %w", err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("install the seccomp filter: %w", errno)
	}
	if _, err := net.Interfaces(); err == nil {
		return fmt.Errorf("the seccomp filter does not hide the interfaces on %s", runtime.GOARCH)
	}
	return nil
}
