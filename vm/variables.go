package vm

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"hive/fsm"
	"hive/internal/uefivars"
	"hive/vm/qemu"
)

// The firmware's variables are in a file on the node. The cluster keeps a copy, so that they are there after a start on another node. Firmware stores
// something at its first boot, and hardly ever again.

const (
	variablesEvery = time.Minute // while the guest runs; its end is saved too
	variablesMax   = 64 << 10    // compressed; usual are 2 KiB
)

// firmware returns the UEFI for a guest, with its own copy of the variables.
func (g *guest) firmware(r record) (qemu.Firmware, error) {
	find := qemu.FindFirmware
	if r.SecureBoot {
		find = qemu.FindSecureFirmware
	}
	f, err := find(r.Arch)
	if err != nil {
		return f, err
	}
	if err := os.MkdirAll(g.dir, 0o700); err != nil { // a guest that comes from another node has none yet
		return f, err
	}
	own := qemu.Firmware{Code: f.Code, Vars: g.file(varsFile), Secure: f.Secure}
	_, err = os.Stat(own.Vars)
	if here := err == nil; here && (r.variables.Vars == nil || r.variables.Node == g.a.cfg.Node) {
		return own, nil
	}
	if r.SecureBoot { // it never begins without its variables, because it would then boot anything
		if err := g.secureVariables(r.variables, f.Vars); err != nil {
			return f, fmt.Errorf("UEFI variables: %w", err)
		}
		return own, nil
	}
	if r.variables.Vars != nil {
		err := g.writeVariables(r.variables.Vars, f.Vars)
		if err == nil {
			return own, nil
		}
		g.log.Warn("starting the firmware without its saved variables", "err", err)
	}
	fresh, zeros, err := readVariables(f.Vars)
	if err == nil {
		err = g.placeVariables(fresh, int64(len(fresh))+zeros)
	}
	if err != nil {
		return f, fmt.Errorf("UEFI variables: %w", err)
	}
	return own, nil
}

// secureVariables gives a guest with Secure Boot what a node has saved, or else the variables of its image.
func (g *guest) secureVariables(kept fsm.UEFIVariables, template string) error {
	if kept.Vars != nil {
		return g.writeVariables(kept.Vars, template)
	}
	vars, err := uefivars.Decode(kept.First, nil)
	if err != nil {
		return err
	}
	form, zeros, err := readVariables(template)
	if err == nil {
		form, err = uefivars.ToFlash(form, vars)
	}
	if err != nil {
		return err
	}
	return g.placeVariables(form, int64(len(form))+zeros)
}

// readVariables returns a file of variables without the zeros at its end, and their number. The file for arm64 is as large as the machine's flash
// memory, which is 64 MiB, and has less than 1 MiB of variables. Those for x86_64 have no such end.
func readVariables(file string) (vars []byte, zeros int64, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close() //nolint:errcheck // only read
	block := make([]byte, 64<<10)
	for {
		n, err := io.ReadFull(f, block)
		if used := len(bytes.TrimRight(block[:n], "\x00")); used > 0 {
			vars = append(append(vars, make([]byte, zeros)...), block[:used]...)
			zeros = int64(n - used)
		} else {
			zeros += int64(n)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return vars, zeros, nil
		}
		if err != nil {
			return nil, 0, err
		}
	}
}

// placeVariables gives the guest a file of variables. Its size includes zeros at the end, which take no room on the disk.
func (g *guest) placeVariables(vars []byte, size int64) error {
	name := g.file(varsFile)
	f, err := os.OpenFile(name+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(vars)
	if err = errors.Join(err, f.Truncate(size), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

// writeVariables writes what another node has saved. The firmware must be of the same size here.
func (g *guest) writeVariables(saved []byte, template string) error {
	fresh, zeros, err := readVariables(template)
	if err != nil {
		return err
	}
	size := int64(len(fresh)) + zeros
	unpack, err := gzip.NewReader(bytes.NewReader(saved))
	if err != nil {
		return err
	}
	all, err := io.ReadAll(io.LimitReader(unpack, size+1))
	if err != nil {
		return err
	}
	if n := int64(len(all)); n > size || n < size && zeros == 0 {
		return fmt.Errorf("the variable store is %d bytes, but this node's firmware expects %d", n, size)
	}
	return g.placeVariables(all, size)
}

// keepVariables saves the variables if they have changed, at most once in a while unless the guest has ended.
func (g *guest) keepVariables(ctx context.Context, ended bool) error {
	info, err := os.Stat(g.file(varsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it boots by BIOS
	}
	if err != nil {
		return err
	}
	if info.ModTime().Equal(g.kept) || !ended && g.since(g.keptAt) < variablesEvery {
		return nil
	}
	raw, _, err := readVariables(g.file(varsFile))
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	pack := gzip.NewWriter(&packed)
	_, err = pack.Write(raw)
	if err := errors.Join(err, pack.Close()); err != nil {
		return err
	}
	if packed.Len() > variablesMax {
		return fmt.Errorf("the UEFI variables (%d KiB) are too large to store in the cluster", packed.Len()>>10)
	}
	var cmd fsm.Command
	err = g.a.cfg.Control.View(func(v *fsm.View) error {
		if have, _ := fsm.VariablesOf.Get(v, g.id); fsm.Instances.Has(v, g.id) && (have.Node != g.a.cfg.Node || !bytes.Equal(have.Vars, packed.Bytes())) {
			d := fsm.NewDraft(v)
			fsm.VariablesOf.Save(d, g.id, fsm.UEFIVariables{Node: g.a.cfg.Node, Vars: packed.Bytes()})
			cmd = d.Command()
		}
		return nil
	})
	if err == nil && cmd != nil {
		err = g.propose(ctx, cmd)
	}
	if errors.Is(err, fsm.ErrNewer) {
		return nil // later
	}
	if err == nil {
		g.kept, g.keptAt = info.ModTime(), g.a.cfg.Clock()
	}
	return err
}
