// Package jail has a program run as a user of its own, who has no network and sees only what the program needs of the host.
package jail

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// Flag comes before a Jail on a command line.
const Flag = "--jail"

// FirstUser begins 2^28 user ids that no distribution and no service manager gives out.
const FirstUser = 1879048192

// Jail says what a program may do.
type Jail struct {
	User  int      `json:"user"`            // also the number of its group
	Group int      `json:"group,omitempty"` // a further group; 0 for none
	Root  string   `json:"root"`            // an empty directory, on which the program's view of the host is put together
	Paths []string `json:"paths"`           // files and directories that it sees besides the host's programs
	// Devices are character devices that it may open. It gets files of its own for them, so those of the host stay root's.
	Devices []string `json:"devices,omitempty"`
	Locked  uint64   `json:"locked,omitempty"` // bytes of memory that it may lock; 0: as many as its parent
	// Moved maps paths in the jail to the directories of the host that appear there.
	Moved map[string]string `json:"moved,omitempty"`
}

// programs has the directories with the host's programs and their libraries, and the files by which they are found. Not every host has all.
var programs = []string{
	"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/nix", "/gnu", "/etc/ld.so.cache", "/dev/null", "/dev/urandom",
}

// Words returns the beginning of a command line, for the program that calls Enter.
func (j Jail) Words() ([]string, error) {
	raw, err := json.Marshal(j)
	return []string{Flag, string(raw)}, err
}

// Parse reads what Words has written, and returns the rest of the command line. Without a Jail, in is false.
func Parse(words []string) (j Jail, rest []string, in bool, err error) {
	if len(words) < 2 || words[0] != Flag {
		return j, words, false, nil
	}
	err = json.Unmarshal([]byte(words[1]), &j)
	return j, words[2:], true, err
}

// Enter puts the calling goroutine's thread into the jail. It needs root, and the program must exec next, from the same goroutine: other threads
// stay outside.
func (j Jail) Enter() error {
	if j.User <= 0 {
		return fmt.Errorf("user %d cannot be used for a jail", j.User)
	}
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS); err != nil {
		return fmt.Errorf("namespaces: %w", err)
	}
	umask := unix.Umask(0o022) // the user has to reach its files below the directories that root makes
	err := j.build()
	unix.Umask(umask)
	if err != nil {
		return err
	}
	// The host's mounts go with its root, so the jail does not hold a disk or a network that the host gives up.
	err = errors.Join(unix.Chdir(j.Root), unix.PivotRoot(".", "."), unix.Unmount(".", unix.MNT_DETACH), unix.Chdir("/"))
	if err != nil {
		return fmt.Errorf("jail root: %w", err)
	}
	return j.become()
}

// build mounts what the program may see below the jail's root.
func (j Jail) build() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("private mounts: %w", err)
	}
	if err := unix.Mount("tmpfs", j.Root, "tmpfs", unix.MS_NOSUID|unix.MS_NOEXEC, "mode=755,size=1m"); err != nil {
		return fmt.Errorf("%s: %w", j.Root, err)
	}
	for _, path := range programs {
		err := j.show(path, path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	for _, path := range j.Paths {
		if err := j.follow(path); err != nil {
			return err
		}
	}
	for inside, path := range j.Moved {
		if err := j.show(path, inside); err != nil {
			return err
		}
	}
	for _, path := range j.Devices {
		if err := j.give(path); err != nil {
			return fmt.Errorf("device %s: %w", path, err)
		}
	}
	return nil
}

// give makes a file for a device of the host at the same place in the jail.
func (j Jail) give(path string) error {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil {
		return err
	}
	if info.Mode&unix.S_IFMT != unix.S_IFCHR {
		return errors.New("not a character device")
	}
	at := filepath.Join(j.Root, path)
	if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
		return err
	}
	if err := unix.Mknod(at, unix.S_IFCHR|0o600, int(info.Rdev)); err != nil {
		return err
	}
	return os.Chown(at, j.User, j.User)
}

// follow shows a path at the same place in the jail. For a symbolic link, it also shows the target.
func (j Jail) follow(path string) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.Mode()&os.ModeSymlink != 0 {
		if _, err := os.Lstat(filepath.Join(j.Root, path)); err == nil { // the link came with its directory
			path = target
		}
	}
	return j.show(target, path)
}

// show mounts a path of the host at a path inside the jail.
func (j Jail) show(path, inside string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	at := filepath.Join(j.Root, inside)
	if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
		return err
	}
	switch {
	case info.Mode()&os.ModeSymlink != 0:
		to, err := os.Readlink(path)
		if err != nil {
			return err
		}
		return os.Symlink(to, at)
	case info.IsDir():
		err = os.MkdirAll(at, 0o755)
	default:
		var f *os.File
		if f, err = os.OpenFile(at, os.O_CREATE, 0o600); err == nil {
			err = f.Close()
		}
	}
	if err == nil {
		err = unix.Mount(path, at, "", unix.MS_BIND|unix.MS_REC, "")
	}
	if err != nil {
		return fmt.Errorf("show %s: %w", path, err)
	}
	return nil
}

// become gives up root for good.
func (j Jail) become() error {
	if j.Locked != 0 {
		if err := unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: j.Locked, Max: j.Locked}); err != nil {
			return fmt.Errorf("locked memory limit: %w", err)
		}
	}
	groups := []int{j.User}
	if j.Group != 0 {
		groups = append(groups, j.Group)
	}
	err := errors.Join(unix.Setgroups(groups), unix.Setresgid(j.User, j.User, j.User), unix.Setresuid(j.User, j.User, j.User))
	if err != nil {
		return fmt.Errorf("user %d: %w", j.User, err)
	}
	return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
}
