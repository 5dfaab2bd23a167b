package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
)

const (
	// profileFor is how long the processor's profile of a bundle takes.
	profileFor = 2 * time.Second
	// filesWithin is how long all files of a node may take. A disk that hangs holds up only the files that need it.
	filesWithin = 5 * time.Second
	// stacksFile has no text of users: see withoutArguments.
	stacksFile = "goroutines.txt"
)

// Files returns what a node says about itself for people who look for a fault.
func (i instruments) Files(ctx context.Context, node fsm.NodeID) admin.NodeFiles {
	if node == i.n.cfg.Node {
		return i.n.files(ctx)
	}
	out := admin.NodeFiles{Node: node}
	if err := i.n.observe(ctx, node, "files", nil, &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

// files collects all files at the same time. The file errors.txt names those that are missing.
func (n *Node) files(ctx context.Context) admin.NodeFiles {
	type made struct {
		name string
		data []byte
		err  error
	}
	ctx, cancel := context.WithTimeout(ctx, filesWithin)
	defer cancel()
	makers := n.fileMakers()
	ready := make(chan made, len(makers))
	missing := map[string]error{}
	for name, make := range makers {
		missing[name] = errors.New("it took too long: does the disk answer?")
		supervise.Go(n.workers.Context(ctx), "support-bundle", func() {
			data, err := make(ctx)
			if !strings.HasSuffix(name, ".pprof") && name != stacksFile {
				data = redact(data)
			}
			ready <- made{name, data, err}
		})
	}
	out := admin.NodeFiles{Node: n.cfg.Node, Files: map[string][]byte{}}
	for range makers {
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

func (n *Node) fileMakers() map[string]func(context.Context) ([]byte, error) {
	return map[string]func(context.Context) ([]byte, error){
		"status.json": func(ctx context.Context) ([]byte, error) {
			s, err := n.operator.Status(ctx, false)
			s.Nodes = []admin.NodeHealth{n.ownHealth()}
			return indented(s, err)
		},
		"settings.json": func(ctx context.Context) ([]byte, error) { return indented(n.operator.Settings(ctx)) },
		"node.json":     func(context.Context) ([]byte, error) { return indented(n.cfg, nil) },
		"metrics.txt": func(context.Context) ([]byte, error) {
			var out bytes.Buffer
			_, err := n.page(time.Now()).WriteTo(&out)
			return out.Bytes(), err
		},
		"slow.json": func(context.Context) ([]byte, error) {
			return indented(n.requests.Slow.Since(time.Now().Add(-time.Hour)), nil)
		},
		"version.txt": func(context.Context) ([]byte, error) { return versions(), nil },
		stacksFile:    func(context.Context) ([]byte, error) { return goroutines() },
		"heap.pprof":  func(context.Context) ([]byte, error) { return profile("heap", 0) },
		"cpu.pprof":   processorProfile,
		"system.txt":  func(context.Context) ([]byte, error) { return n.system() },
		"log.txt": func(context.Context) ([]byte, error) {
			if n.opts.LogEnd == nil {
				return nil, errors.New("the log is not kept")
			}
			return n.opts.LogEnd()
		},
	}
}

func indented(v any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(v, "", "  ")
}

// versions names this program and the modules in it.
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

// withoutArguments removes the functions' arguments from stacks. Small arrays are among them by value, and could be a
// part of a key. What remains are names from the program's code. A busy node has thousands of goroutines, so this is no
// regular expression.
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

func processorProfile(ctx context.Context) ([]byte, error) {
	var out bytes.Buffer
	if err := pprof.StartCPUProfile(&out); err != nil {
		return nil, err // another one is being made
	}
	select {
	case <-time.After(profileFor):
	case <-ctx.Done():
	}
	pprof.StopCPUProfile()
	return out.Bytes(), nil
}

// systemFiles describe the host. Not every kernel has all of them.
var systemFiles = []string{
	"/etc/os-release", "/proc/version", "/proc/cmdline", "/proc/uptime", "/proc/loadavg", "/proc/meminfo", "/proc/pressure/cpu", "/proc/pressure/io", "/proc/pressure/memory",
	"/proc/diskstats", "/proc/net/dev", "/proc/net/snmp", "/proc/self/limits", "/proc/self/status", "/proc/self/io", "/proc/sys/kernel/random/boot_id",
}

// system describes the host and the file systems of the node.
func (n *Node) system() ([]byte, error) {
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
	dirs := []string{string(n.dir)}
	for _, d := range n.cfg.Disks {
		dirs = append(dirs, d.Dir)
	}
	for _, dir := range dirs {
		var s unix.Statfs_t
		if err := unix.Statfs(dir, &s); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", dir, err))
			continue
		}
		fmt.Fprintf(&out, "%s: type %#x, %d of %d MiB free, %d of %d inodes free\n", dir, s.Type, s.Bavail*uint64(s.Bsize)>>20, s.Blocks*uint64(s.Bsize)>>20, s.Ffree, s.Files)
	}
	files, err := filepath.Glob(n.dir.Path("raft/*/*"))
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // else it has just been removed
			fmt.Fprintf(&out, "%s: %d bytes, %s\n", name, info.Size(), info.ModTime().UTC().Format(time.RFC3339))
		}
	}
	return out.Bytes(), errors.Join(append(errs, err)...)
}
