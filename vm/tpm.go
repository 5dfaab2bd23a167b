package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/vm/jail"
	"hive/vm/qemu"
	"hive/vm/swtpm"
)

// A guest's TPM is a process of swtpm beside its QEMU. Its state is in a directory on the node, and the cluster keeps a sealed copy. Unlike the
// firmware's variables, a state is never replaced by a fresh one: the guest's disks may be encrypted with keys that only this TPM has.

// manufactureTime is how long swtpm may take for the keys of a new TPM. Usual is less than a second.
const manufactureTime = time.Minute

// tpmUserOf returns the id of the user as whom an instance's swtpm runs. It is not that of QEMU, which so cannot read the TPM's memory.
func tpmUserOf(id fsm.InstanceID) int { return UserOf(id + "/tpm") }

// plugTPM starts the guest's swtpm, and returns QEMU's end of the connection to it.
func (g *guest) plugTPM(ctx context.Context, spec qemu.Spec) (*os.File, error) {
	if err := g.unplugTPM(ctx); err != nil { // of an attempt that has failed
		return nil, err
	}
	if err := g.provideTPM(ctx, spec); err != nil {
		return nil, fmt.Errorf("TPM: %w", err)
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "QEMU's"), os.NewFile(uintptr(fds[1]), "swtpm's")
	if err := g.startTPM(spec, swtpm.ForGuest, theirs); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return ours, nil
}

// provideTPM sees to it that the node has the newest state of the TPM. Before the first start, it makes one.
func (g *guest) provideTPM(ctx context.Context, spec qemu.Spec) error {
	var kept fsm.TPM
	made := false
	if err := g.a.cfg.Control.View(func(v *fsm.View) error { kept, made = fsm.TPMs.Get(v, g.id); return nil }); err != nil {
		return err
	}
	if !made {
		return g.manufactureTPM(ctx, spec)
	}
	if _, err := swtpm.ReadState(g.file(tpmDir)); err == nil && kept.Node == g.a.cfg.Node {
		return nil
	}
	state, err := g.a.cfg.Sealer.Open(kept.State, fsm.TPMContext(g.id))
	if err == nil {
		err = g.emptyTPMDir()
	}
	if err != nil {
		return err
	}
	return replaceFile(filepath.Join(g.file(tpmDir), swtpm.StateFile), state)
}

func (g *guest) emptyTPMDir() error {
	if err := os.RemoveAll(g.file(tpmDir)); err != nil {
		return err
	}
	return os.MkdirAll(g.file(tpmDir), 0o700)
}

// manufactureTPM makes a TPM and records it. No guest has used what an earlier attempt has left.
func (g *guest) manufactureTPM(ctx context.Context, spec qemu.Spec) error {
	if err := g.emptyTPMDir(); err != nil {
		return err
	}
	conn, theirs, err := pair()
	if err != nil {
		return err
	}
	var keys []swtpm.Key
	if err = g.startTPM(spec, swtpm.ForCommands, theirs); err == nil {
		making, cancel := context.WithTimeout(ctx, manufactureTime)
		context.AfterFunc(making, func() { conn.Close() }) //nolint:errcheck // it only ends the wait
		if keys, err = swtpm.Manufacture(conn); err != nil {
			err = fmt.Errorf("%w: %s", err, lastLine(g.file(tpmLogFile)))
		}
		cancel()
	} else {
		err = errors.Join(err, conn.Close())
	}
	if err := errors.Join(err, g.unplugTPM(ctx)); err != nil {
		return err
	}
	var public []fsm.EndorsementKey
	for _, k := range keys {
		public = append(public, fsm.EndorsementKey(k))
	}
	g.log.Info("creating the instance's TPM")
	return g.saveTPM(ctx, public)
}

// startTPM starts swtpm in a jail of its own and in the guest's cgroup. It closes conn, which swtpm inherits.
func (g *guest) startTPM(spec qemu.Spec, args func(state string) []string, conn *os.File) error {
	defer conn.Close() //nolint:errcheck // swtpm has its own descriptor
	binary, err := swtpm.Find()
	if err != nil {
		return err
	}
	wrap, dir, err := g.confineTPM()
	if err != nil {
		return err
	}
	state, err := swtpm.StateOption(dir)
	if err != nil {
		return fmt.Errorf("%w: %w", qemu.ErrSpec, err)
	}
	g.tpm, err = qemu.Spawn(slices.Concat(g.limit(wrap, spec), []string{binary}, args(state)), g.file(tpmLogFile), conn)
	return err
}

// unplugTPM ends the guest's swtpm, also one that an earlier daemon has started.
func (g *guest) unplugTPM(ctx context.Context) error {
	if p := g.tpm; p != nil {
		g.tpm = nil
		return end(ctx, p, nil)
	}
	return endTPM(ctx, g.dir)
}

// confineTPM returns the words before swtpm's command line and its path to the state, which it gives to its user.
func (g *guest) confineTPM() (wrap []string, inside string, err error) {
	if !g.a.jails() {
		return g.a.cfg.Wrap, g.file(tpmDir), nil
	}
	user, dir := tpmUserOf(g.id), g.file(tpmDir)
	if err := os.Lchown(filepath.Join(dir, swtpm.StateFile), user, user); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	if err := os.Chown(dir, user, user); err != nil {
		return nil, "", err
	}
	inside = swtpm.JailedDir(dir)
	wrap, err = g.a.wrapIn(jail.Jail{User: user, Moved: map[string]string{inside: dir}})
	return wrap, inside, err
}

// endTPM ends the swtpm of the instance with this directory, if there is one. It has written all that it has confirmed to the guest.
func endTPM(ctx context.Context, dir string) error {
	dir = filepath.Join(dir, tpmDir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // none was ever started
	}
	p, err := findTPM(dir)
	return end(ctx, p, err)
}

// findTPM returns the swtpm with a state directory, whether or not it is jailed, or qemu.ErrGone.
func findTPM(dir string) (*qemu.Process, error) {
	for _, seen := range []string{swtpm.JailedDir(dir), dir} {
		state, err := swtpm.StateOption(seen)
		if err != nil {
			break // none can have been started
		}
		if p, err := qemu.FindByOption("--tpmstate", state); !errors.Is(err, qemu.ErrGone) {
			return p, err
		}
	}
	return nil, qemu.ErrGone
}

// keepTPM saves the state of the TPM if it has changed, and empties swtpm's log if a guest has made it long.
func (g *guest) keepTPM(ctx context.Context) error {
	if info, err := os.Stat(g.file(tpmLogFile)); err == nil && info.Size() > logMax {
		if err := os.Truncate(g.file(tpmLogFile), 0); err != nil {
			g.log.Warn("swtpm log", "err", err)
		}
	}
	return g.saveTPM(ctx, nil)
}

// saveTPM records the node's state of the TPM. keys are those of a new TPM. A node that has lost the instance saves nothing.
func (g *guest) saveTPM(ctx context.Context, keys []fsm.EndorsementKey) error {
	state, err := swtpm.ReadState(g.file(tpmDir))
	if errors.Is(err, fs.ErrNotExist) && keys == nil {
		return nil // it has no TPM
	}
	if err != nil {
		return err
	}
	var cmd fsm.Command
	err = g.a.cfg.Control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		i, _ := fsm.Instances.Read(d, g.id)
		kept, made := fsm.TPMs.Get(v, g.id)
		switch mine := g.st != nil && i.Node == g.a.cfg.Node && i.Boot == g.st.Boot && i.Runs(); {
		case keys != nil && (!mine || made):
			return fsm.RefuseID(fsm.ErrConflict, g.id)
		case keys != nil:
			kept.Keys = keys
		case !mine || !made || g.st.Process == nil: // before QEMU starts, the file may be one of an earlier time here
			return nil
		case kept.Node == g.a.cfg.Node:
			if old, err := g.a.cfg.Sealer.Open(kept.State, fsm.TPMContext(g.id)); err == nil && bytes.Equal(old, state) {
				return nil
			}
		}
		kept.Node = g.a.cfg.Node
		kept.State, err = g.a.cfg.Sealer.Seal(state, fsm.TPMContext(g.id))
		fsm.TPMs.Save(d, g.id, kept)
		cmd = d.Command()
		return err
	})
	if err != nil || cmd == nil {
		return err
	}
	return g.a.cfg.Control.Propose(ctx, cmd)
}
