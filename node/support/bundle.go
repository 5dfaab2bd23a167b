// Package support helps to debug a node: it collects redacted support bundles and changes the log level temporarily.
package support

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

const (
	// profileDuration is the length of a bundle's CPU profile.
	profileDuration = 2 * time.Second
	// collectTimeout is how long all files of a node may take. A disk that hangs holds up only the files that need it.
	collectTimeout = 5 * time.Second
	// stacksFile has no text of users: see withoutArguments.
	stacksFile = "goroutines.txt"
)

// Sources maps the names of a bundle's files to the functions that produce them.
type Sources map[string]func(context.Context) ([]byte, error)

// Collect produces the given files and those about the process and host concurrently. errors.txt lists the failures.
func Collect(ctx context.Context, dir nodedir.Dir, node nodedir.Config, extra Sources) admin.NodeFiles {
	type result struct {
		name string
		data []byte
		err  error
	}
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	sources := Sources{
		"version.txt": func(context.Context) ([]byte, error) { return versions(), nil },
		stacksFile:    func(context.Context) ([]byte, error) { return goroutines() },
		"heap.pprof":  func(context.Context) ([]byte, error) { return profile("heap", 0) },
		"cpu.pprof":   cpuProfile,
		"system.txt":  func(context.Context) ([]byte, error) { return system(dir, node.Disks) },
	}
	maps.Copy(sources, extra)
	ready := make(chan result, len(sources))
	missing := map[string]error{}
	for name, produce := range sources {
		missing[name] = errors.New("timed out: check that the disk is responding")
		supervise.Go(ctx, "support-bundle", func() {
			data, err := produce(ctx)
			if !strings.HasSuffix(name, ".pprof") && name != stacksFile {
				data = redact(data)
			}
			ready <- result{name, data, err}
		})
	}
	out := admin.NodeFiles{Node: node.Node, Files: map[string][]byte{}}
	for range sources {
		select {
		case m := <-ready:
			if missing[m.name] = m.err; m.err == nil {
				delete(missing, m.name)
			}
			if len(m.data) > 0 {
				out.Files[m.name] = m.data
			}
		case <-ctx.Done():
		}
	}
	var lines []string
	for name, err := range missing {
		lines = append(lines, fmt.Sprintf("%s: %v\n", name, err))
	}
	if slices.Sort(lines); len(lines) > 0 {
		out.Files["errors.txt"] = redact([]byte(strings.Join(lines, "")))
	}
	return out
}

// versions lists the versions of the binary and its modules.
func versions() []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, "hive %s, %s, %s/%s\n", cluster.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if info, ok := debug.ReadBuildInfo(); ok {
		out.WriteString(info.String())
	}
	return out.Bytes()
}

func profile(name string, level int) ([]byte, error) {
	var out bytes.Buffer
	err := pprof.Lookup(name).WriteTo(&out, level)
	return out.Bytes(), err
}

// goroutines returns the stacks of all goroutines.
func goroutines() ([]byte, error) {
	text, err := profile("goroutine", 2)
	return withoutArguments(text), err
}

// withoutArguments removes function arguments from stacks, because arrays passed by value could be part of a key. It
// avoids regular expressions, as a busy node has thousands of goroutines.
func withoutArguments(stacks []byte) []byte {
	out := make([]byte, 0, len(stacks))
	for line := range bytes.Lines(stacks) {
		if i := bytes.LastIndexByte(line, '('); i > 0 && line[0] != '\t' && bytes.HasSuffix(line, []byte(")\n")) {
			out = append(append(out, line[:i]...), "(...)\n"...)
			continue
		}
		out = append(out, line...)
	}
	return out
}

func cpuProfile(ctx context.Context) ([]byte, error) {
	var out bytes.Buffer
	if err := pprof.StartCPUProfile(&out); err != nil {
		return nil, err // another one is being made
	}
	select {
	case <-time.After(profileDuration):
	case <-ctx.Done():
	}
	pprof.StopCPUProfile()
	return out.Bytes(), nil
}

// systemFiles describe the host. Not every kernel has all of them.
var systemFiles = []string{
	"/etc/os-release", "/proc/version", "/proc/cmdline", "/proc/uptime", "/proc/loadavg", "/proc/meminfo",
	"/proc/pressure/cpu", "/proc/pressure/io", "/proc/pressure/memory",
	"/proc/diskstats", "/proc/net/dev", "/proc/net/snmp", "/proc/self/limits", "/proc/self/status", "/proc/self/io",
	"/proc/sys/kernel/random/boot_id",
}

// system describes the host and the file systems of the node.
func system(own nodedir.Dir, disks []nodedir.Disk) ([]byte, error) {
	var out bytes.Buffer
	var errs []error
	for _, name := range systemFiles {
		text, err := os.ReadFile(name)
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.EOPNOTSUPP) {
			errs = append(errs, err)
		}
		if len(text) > 0 {
			fmt.Fprintf(&out, "== %s\n%s\n", name, text)
		}
	}
	fmt.Fprintf(&out, "== processors\n%d\n\n== disks\n", runtime.NumCPU())
	dirs := []string{string(own)}
	for _, d := range disks {
		dirs = append(dirs, d.Dir)
	}
	for _, dir := range dirs {
		var s unix.Statfs_t
		if err := unix.Statfs(dir, &s); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", dir, err))
			continue
		}
		fmt.Fprintf(&out, "%s: type %#x, %d of %d MiB free, %d of %d inodes free\n", dir, s.Type,
			s.Bavail*uint64(s.Bsize)>>20, s.Blocks*uint64(s.Bsize)>>20, s.Ffree, s.Files)
	}
	files, err := filepath.Glob(own.Path("raft/*/*"))
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // else it has just been removed
			fmt.Fprintf(&out, "%s: %d bytes, %s\n", name, info.Size(), info.ModTime().UTC().Format(time.RFC3339))
		}
	}
	return out.Bytes(), errors.Join(append(errs, err)...)
}
