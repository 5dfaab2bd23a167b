// Package guest builds the disk images that tests and the demo boot as instances, from packages of the host's Debian
// or Ubuntu: Tiny (a cloud kernel, busybox and dropbear) and Debian (systemd, cloud-init and sshd). Both boot by UEFI
// and by BIOS. TinyARM is Tiny for arm64. The package uses neither loop devices nor mounts, and knows nothing of Hive.
package guest

import (
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Names of the images.
const (
	TinyImage    = "tiny"
	TinyARMImage = "arm64-tiny"
	SignedImage  = "signed-tiny"
	HostImage    = "host-tiny"
	DebianImage  = "debian"
	SeededImage  = "seeded-debian"

	InstallerImage = "installer" // an ISO; the others are qcow2 files
)

// ErrImage means that no image has the name.
var ErrImage = errors.New("no such image: tiny, arm64-tiny, signed-tiny, host-tiny, installer, debian or seeded-debian")

// recipe has all files from which an image is built. A change in them results in a new image.
//
//go:embed *.go tiny debian
var recipe embed.FS

// image describes how to build an image.
type image struct {
	platform platform
	packages func(context.Context, packager) ([]string, error) // their versions are part of the image's hash
	build    func(ctx context.Context, w *workshop, out string) error
}

func images(name string) (image, error) {
	switch name {
	case TinyImage:
		return image{amd64(), tinyPackages, buildTiny}, nil
	case TinyARMImage:
		return image{arm64(), tinyPackages, buildTiny}, nil
	case SignedImage:
		return image{signed(), tinyPackages, buildTiny}, nil
	case HostImage:
		return image{hosting(), tinyPackages, buildTiny}, nil
	case InstallerImage:
		return image{generic(), tinyPackages, buildInstaller}, nil
	case DebianImage:
		return image{amd64(), debianPackages, buildDebian}, nil
	case SeededImage:
		return image{amd64(), seededPackages, buildSeeded}, nil
	}
	return image{}, fmt.Errorf("%q: %w", name, ErrImage)
}

// Tiny returns the qcow2 file of the tiny image and builds it if it is not in the cache. Its users are root and
// ec2-user.
func Tiny(t testing.TB) string { return file(t, TinyImage) }

// TinyARM is Tiny for arm64. Other than it, it has no BIOS.
func TinyARM(t testing.TB) string { return file(t, TinyARMImage) }

// Signed is Tiny with loaders that Secure Boot with Microsoft's keys accepts.
func Signed(t testing.TB) string { return file(t, SignedImage) }

// Host is Tiny with the drivers for taps and VFIO.
func Host(t testing.TB) string { return file(t, HostImage) }

// Debian returns the qcow2 file of the image with systemd and cloud-init. Its user is debian or ubuntu, as
// cloud-init's default is.
func Debian(t testing.TB) string { return file(t, DebianImage) }

// Seeded is Debian with two traits of Amazon Linux's KVM image: its initrd runs systemd, and its cloud-init lacks the
// data source for EC2.
func Seeded(t testing.TB) string { return file(t, SeededImage) }

func file(t testing.TB, name string) string {
	t.Helper()
	dir, err := CacheDir()
	if err != nil {
		t.Fatal(err)
	}
	path, err := Image(t.Context(), name, dir, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// CacheDir returns the directory of the images: $HIVE_GUEST_CACHE, or .tools/guest next to the go.mod of the working
// directory's module.
func CacheDir() (string, error) {
	if dir := os.Getenv("HIVE_GUEST_CACHE"); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return filepath.Join(dir, ".tools", "guest"), nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("no go.mod above the working directory: set HIVE_GUEST_CACHE")
		}
		dir = filepath.Dir(dir)
	}
}

// Image returns the path of an image's file in dir. The name has the hash of the recipe and of the packages'
// versions. Image builds the file if it does not exist. Of several concurrent calls, in any process, one builds and
// the others wait.
func Image(ctx context.Context, name, dir string, log io.Writer) (string, error) {
	img, err := images(name)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	unlock, err := lock(ctx, filepath.Join(dir, name+".lock"))
	if err != nil {
		return "", err
	}
	defer unlock()
	ours, err := hashRecipe()
	if err != nil {
		return "", err
	}
	prefix, extension := filepath.Join(dir, name+"-"+ours), ".qcow2"
	if name == InstallerImage {
		extension = ".iso"
	}
	theirs, err := hashPackages(ctx, img, prefix+".packages")
	if err != nil {
		// Without apt's package lists, no newer image can be built, so an existing one is used.
		if old, globErr := filepath.Glob(prefix + "-*" + extension); globErr == nil && len(old) > 0 {
			fmt.Fprintf(log, "%s: used as it is, for the versions of its packages are not known here: %v\n", old[0], err)
			return old[0], nil
		}
		return "", err
	}
	out := prefix + "-" + theirs + extension
	now := time.Now()
	if err := os.Chtimes(out, now, now); err == nil { // marks the image as used
		return out, nil
	}
	if err := prune(dir, name, now.Add(-keepUnused)); err != nil {
		return "", err
	}
	return out, build(ctx, img, name, out, log)
}

// keepUnused is how long an unused image stays in the cache. Another branch may need it.
const keepUnused = 14 * 24 * time.Hour

// prune removes an image's cached files that were not used since then, and remains of killed builds.
func prune(dir, name string, since time.Time) error {
	old, err := filepath.Glob(filepath.Join(dir, name+"-*"))
	if err != nil {
		return err
	}
	for _, path := range old {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if info.ModTime().After(since) && !info.IsDir() {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// build builds the image in its own directory next to out, and then moves it to out atomically.
func build(ctx context.Context, img image, name, out string, log io.Writer) error {
	dir, err := os.MkdirTemp(filepath.Dir(out), name+"-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) // also removes what a failed build left
	fmt.Fprintf(log, "building %s\n", out)
	begin := time.Now()
	apt, err := packagerFor(ctx, img.platform, filepath.Dir(out))
	if err != nil {
		return err
	}
	w := &workshop{dir: dir, log: log, apt: apt}
	made := filepath.Join(dir, "made.qcow2")
	if err := img.build(ctx, w, made); err != nil {
		return fmt.Errorf("building the %s image: %w", name, err)
	}
	if err := os.Rename(made, out); err != nil {
		return err
	}
	info, err := os.Stat(out)
	if err != nil {
		return err
	}
	fmt.Fprintf(log, "built %s, %.1f MB, in %s\n", out, float64(info.Size())/1e6, time.Since(begin).Round(time.Second))
	return nil
}

// lock waits for an exclusive lock on the file. The kernel releases it when its holder dies.
func lock(ctx context.Context, path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return func() { f.Close() }, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) {
			return nil, errors.Join(err, f.Close())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("waiting for another build, %s: %w", path, ctx.Err()), f.Close())
		case <-tick.C:
		}
	}
}

func hashRecipe() (string, error) {
	h := sha256.New()
	err := fs.WalkDir(recipe, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, "_test.go") {
			return err
		}
		raw, err := recipe.ReadFile(path)
		fmt.Fprintf(h, "%s %d\n%s", path, len(raw), raw)
		return err
	})
	return hex.EncodeToString(h.Sum(nil))[:10], err
}

// hashPackages returns the hash of the versions of an image's packages. apt needs seconds to list them, so the hash
// is cached in the file memo until apt's lists change.
func hashPackages(ctx context.Context, img image, memo string) (string, error) {
	info, err := os.Stat(hostLists)
	if err != nil {
		return "", err
	}
	asOf := info.ModTime().UTC().Format(time.RFC3339Nano)
	if known, err := os.ReadFile(memo); err == nil {
		if hash, ok := strings.CutPrefix(string(known), asOf+" "); ok {
			return hash, nil
		}
	}
	apt, err := packagerFor(ctx, img.platform, filepath.Dir(memo))
	if err != nil {
		return "", err
	}
	names, err := img.packages(ctx, apt)
	if err != nil {
		return "", err
	}
	versions, err := apt.versions(ctx, names)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(versions))
	hash := hex.EncodeToString(sum[:])[:10]
	return hash, os.WriteFile(memo, []byte(asOf+" "+hash), 0o644)
}

// workshop is the working directory of one build.
type workshop struct {
	dir string
	log io.Writer
	apt packager
}

func (w *workshop) path(elem ...string) string {
	return filepath.Join(append([]string{w.dir}, elem...)...)
}

// run runs a tool in the workshop. If it fails, the error contains its output.
func (w *workshop) run(ctx context.Context, name string, args ...string) error {
	_, err := output(ctx, w.dir, name, args...)
	return err
}

// sh runs a shell script in the workshop.
func (w *workshop) sh(ctx context.Context, script string, args ...string) error {
	return w.run(ctx, "bash", append([]string{"-euo", "pipefail", "-c", script, "sh"}, args...)...)
}

// write creates a file in the workshop and its parent directories.
func (w *workshop) write(path string, content []byte, mode fs.FileMode) error {
	path = w.path(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, content, mode); err != nil {
		return err
	}
	return os.Chmod(path, mode)
}

// place writes a file of the recipe.
func (w *workshop) place(path, from string, mode fs.FileMode) error {
	content, err := recipe.ReadFile(from)
	if err != nil {
		return err
	}
	return w.write(path, content, mode)
}

// output runs a tool and returns its standard output. Its PATH includes the system administrator's tools.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "env", append([]string{name}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, stderr.String())
	}
	return string(out), nil
}
