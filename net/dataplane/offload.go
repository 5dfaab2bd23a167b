package dataplane

import (
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ethtoolValue is a struct ethtool_value (linux/ethtool.h).
type ethtoolValue struct{ command, data uint32 }

// withoutOffload has the kernel complete all packets that it sends by a link of the calling thread's namespace: it computes their
// checksums, and so cuts them to the MTU.
func withoutOffload(name string) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	defer unix.Close(fd)
	value := &ethtoolValue{command: unix.ETHTOOL_STXCSUM}
	request := struct { // a struct ifreq (linux/if.h)
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		rest [24 - unsafe.Sizeof(uintptr(0))]byte
	}{data: unsafe.Pointer(value)}
	copy(request.name[:unix.IFNAMSIZ-1], name)
	_, _, failed := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request)))
	runtime.KeepAlive(value)
	if failed != 0 {
		return fmt.Errorf("checksum offload of link %s: %w", name, failed)
	}
	return nil
}
