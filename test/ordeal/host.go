package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"syscall"

	"hive/test/rig"
)

// host gives each node a network namespace and a disk of its own, so that both can fail. That needs root.
type host struct {
	dir    string
	id     string // prefix of the namespaces' names
	subnet string // the first three bytes of the nodes' addresses
	nodes  int
}

// diskSize is the size of a node's disk. Its file on this host has only what was written.
const diskSize = "12G"

func command(ctx context.Context, line string, args ...any) error {
	words := strings.Fields(fmt.Sprintf(line, args...))
	if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, out)
	}
	return nil
}

// newHost prepares the namespaces and disks below dir. number selects names and addresses that no other run uses.
func newHost(ctx context.Context, dir string, nodes int, number uint64) (*host, error) {
	taken, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	for try := 0; try < 256 && strings.Contains(fmt.Sprint(taken), fmt.Sprintf("198.19.%d.", number%256)); try++ {
		number++ // another run has this subnet
	}
	h := &host{dir: dir, id: fmt.Sprintf("od%04x", number&0xffff), subnet: fmt.Sprintf("198.19.%d", number%256), nodes: nodes}
	lines := []string{
		"ip netns add " + h.id, "ip -n " + h.id + " link add br0 type bridge", "ip -n " + h.id + " link set br0 up",
		"ip link add " + h.id + " type veth peer name host netns " + h.id, "ip -n " + h.id + " link set host master br0 up",
		"ip addr add " + h.subnet + ".254/24 dev " + h.id, "ip link set " + h.id + " up",
	}
	for i := range nodes {
		ns := h.space(i)
		lines = append(lines, "ip netns add "+ns,
			fmt.Sprintf("ip link add eth0 netns %s type veth peer name p%d netns %s", ns, i, h.id),
			fmt.Sprintf("ip -n %s link set p%d master br0 up", h.id, i), "ip -n "+ns+" link set lo up",
			fmt.Sprintf("ip -n %s addr add %s/24 dev eth0", ns, h.addr(i)), "ip -n "+ns+" link set eth0 up",
			fmt.Sprintf("ip -n %s route add default via %s.254", ns, h.subnet),
			fmt.Sprintf("truncate -s %s %s.img", diskSize, h.disk(i)), fmt.Sprintf("mkfs.ext4 -q -m 0 %s.img", h.disk(i)), "mkdir "+h.disk(i))
	}
	for _, line := range lines {
		if err := command(ctx, "%s", line); err != nil {
			return h, errors.Join(err, h.remove())
		}
	}
	for i := range nodes {
		if err := h.mount(ctx, i); err != nil {
			return h, errors.Join(err, h.remove())
		}
	}
	return h, nil
}

func (h *host) space(i int) string { return fmt.Sprintf("%s-%d", h.id, i) }
func (h *host) addr(i int) string  { return fmt.Sprintf("%s.%d", h.subnet, i+1) }
func (h *host) disk(i int) string  { return filepath.Join(h.dir, fmt.Sprintf("d%d", i+1)) }

func (h *host) mount(ctx context.Context, i int) error {
	return command(ctx, "mount -o loop %s.img %s", h.disk(i), h.disk(i))
}

func (h *host) unmount(ctx context.Context, i int) error { return command(ctx, "umount %s", h.disk(i)) }

// options places a cluster on the host.
func (h *host) options(o *rig.Options) {
	for i := range h.nodes {
		o.IPs = append(o.IPs, h.addr(i))
	}
	o.Place = func(i int) string { return filepath.Join(h.disk(i), "hive") }
	// Unlike ip netns exec, nsenter leaves the nodes the mounts of this host, so that a disk can be mounted again.
	o.Wrap = func(i int) []string { return []string{"nsenter", "--net=/run/netns/" + h.space(i)} }
}

// remove removes everything that newHost has made. The nodes must have ended.
func (h *host) remove() error {
	var errs []error
	ctx := context.Background()
	for i := range h.nodes {
		if mounted(h.disk(i)) {
			errs = append(errs, h.unmount(ctx, i))
		}
	}
	spaces, err := os.ReadDir("/run/netns")
	errs = append(errs, err)
	for _, s := range spaces {
		if s.Name() == h.id || strings.HasPrefix(s.Name(), h.id+"-") {
			errs = append(errs, command(ctx, "ip netns del %s", s.Name()))
		}
	}
	return errors.Join(errs...)
}

func mounted(dir string) bool {
	raw, err := os.ReadFile("/proc/self/mounts")
	return err == nil && strings.Contains(string(raw), " "+dir+" ")
}

// filter loads rules into a node's namespace in place of the earlier ones.
func (h *host) filter(ctx context.Context, i int, rules string) error {
	cmd := exec.CommandContext(ctx, "ip", "netns", "exec", h.space(i), "nft", "-f", "-")
	cmd.Stdin = strings.NewReader("table inet ordeal\ndelete table inet ordeal\n" + rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, out)
	}
	return nil
}

// cut drops all packets from the other nodes to node i, and those to them unless it is deaf only. Clients still reach it.
func (h *host) cut(ctx context.Context, i int, deaf bool) error {
	var others []string
	for j := range h.nodes {
		if j != i {
			others = append(others, h.addr(j))
		}
	}
	set := "{ " + strings.Join(others, ", ") + " }"
	chains := "chain i { type filter hook input priority 0; ip saddr " + set + " drop; }\n"
	if !deaf {
		chains += "chain o { type filter hook output priority 0; ip daddr " + set + " drop; }\n"
	}
	return h.filter(ctx, i, "table inet ordeal {\n"+chains+"}\n")
}

// shutdown makes all later operations of a disk fail, and forgets what was not synced (EXT4_IOC_SHUTDOWN without flushing the
// journal).
func (h *host) shutdown(i int) error {
	const request, withoutFlush = 0x8004587d, 2
	d, err := os.Open(h.disk(i))
	if err != nil {
		return err
	}
	how := uint32(withoutFlush)
	_, _, number := syscall.Syscall(syscall.SYS_IOCTL, d.Fd(), request, uintptr(unsafe.Pointer(&how)))
	if err := d.Close(); err != nil {
		return err
	}
	if number != 0 {
		return fmt.Errorf("shut down %s: %w", h.disk(i), number)
	}
	return nil
}

// fill takes all space of a disk but a little, while others may write to it.
func (h *host) fill(i int, left int64) (free func() error, err error) {
	f, err := os.Create(filepath.Join(h.disk(i), "filler"))
	if err != nil {
		return nil, err
	}
	size := int64(0)
	for step := int64(1) << 32; step > left; {
		err := syscall.Fallocate(int(f.Fd()), 0, size, step)
		switch {
		case err == nil:
			size += step
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
		default:
			return nil, errors.Join(err, f.Close())
		}
	}
	return func() error { return os.Remove(f.Name()) }, f.Close()
}

// tools tells which of the programs that newHost needs are missing.
func tools() (missing []string) {
	for _, name := range []string{"ip", "nft", "nsenter", "mkfs.ext4", "fsfreeze", "mount"} {
		if _, err := exec.LookPath(name); err != nil {
			missing = append(missing, name)
		}
	}
	return slices.Clip(missing)
}
