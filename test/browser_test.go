//go:build system

package test

import (
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"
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
		load   = syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS
		equal  = syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K
		answer = syscall.BPF_RET | syscall.BPF_K
		// Offsets in struct seccomp_data, on a little-endian machine.
		call, family, protocol = 0, 16, 32
		// From linux/seccomp.h and linux/prctl.h.
		fail, allow, modeFilter, noNewPrivileges = 0x50000, 0x7fff0000, 2, 38
	)
	filter := []syscall.SockFilter{
		{Code: load, K: call}, {Code: equal, K: syscall.SYS_SOCKET, Jf: 5},
		{Code: load, K: family}, {Code: equal, K: syscall.AF_NETLINK, Jf: 3},
		{Code: load, K: protocol}, {Code: equal, K: syscall.NETLINK_ROUTE, Jf: 1},
		{Code: answer, K: fail | uint32(syscall.EAFNOSUPPORT)},
		{Code: answer, K: allow},
	}
	if _, _, errno := syscall.Syscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0); errno != 0 {
		return fmt.Errorf("give up new privileges: %w", errno)
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_SET_SECCOMP, modeFilter, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("install the seccomp filter: %w", errno)
	}
	if _, err := net.Interfaces(); err == nil {
		return fmt.Errorf("the seccomp filter does not hide the interfaces on %s", runtime.GOARCH)
	}
	return nil
}
