//go:build system

package vm

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"hive/fsm"
	"hive/internal/uefivars"
	"hive/vm/qemu"
)

// flash writes a file of variables with zeros at its end, as large as arm64's flash memory.
func flash(t *testing.T, vars string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "flash")
	if err := errors.Join(os.WriteFile(name, []byte(vars), 0o600), os.Truncate(name, 64<<20)); err != nil {
		t.Fatal(err)
	}
	return name
}

func packed(t *testing.T, vars []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(vars)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestVariablesOfAnARMGuestTakeLittleRoom(t *testing.T) {
	want := "boot\x00order" + strings.Repeat("\x00", 200<<10) + "end" // blocks of zeros between them stay
	vars, zeros, err := readVariables(flash(t, want))
	if err != nil || string(vars) != want || int64(len(vars))+zeros != 64<<20 {
		t.Fatalf("%d bytes and %d zeros, %v", len(vars), zeros, err)
	}
	g := &guest{dir: t.TempDir()}
	if err := g.writeVariables(packed(t, vars), flash(t, "")); err != nil {
		t.Fatal(err)
	}
	back, again, err := readVariables(g.file(varsFile))
	if err != nil || string(back) != want || again != zeros {
		t.Errorf("%d bytes and %d zeros come back, %v", len(back), again, err)
	}
	info, err := os.Stat(g.file(varsFile))
	if err != nil {
		t.Fatal(err)
	}
	if used := info.Sys().(*syscall.Stat_t).Blocks * 512; used > 1<<20 { //nolint:forcetypeassert // on Linux it is that
		t.Errorf("they take %d KiB on the disk", used>>10)
	}
}

func TestVariablesOfAnotherFirmwareAreRefused(t *testing.T) {
	template := filepath.Join(t.TempDir(), "template")
	if err := os.WriteFile(template, []byte("four"), 0o600); err != nil {
		t.Fatal(err)
	}
	g := &guest{dir: t.TempDir()}
	for _, vars := range []string{"few", "many!"} {
		if err := g.writeVariables(packed(t, []byte(vars)), template); err == nil {
			t.Errorf("%q is taken in the place of 4 bytes", vars)
		}
	}
	if err := g.writeVariables(packed(t, []byte("five")), template); err != nil {
		t.Error(err)
	}
}

func TestAGuestWithSecureBootHasItsImagesVariablesOrDoesNotStart(t *testing.T) {
	want := []uefivars.Variable{{Name: "Mark", Attributes: 7, Data: []byte("x")}}
	first, err := uefivars.Encode(want)
	if err != nil {
		t.Fatal(err)
	}
	for _, arch := range []string{qemu.X86, qemu.ARM} {
		g := &guest{a: &Agent{}, dir: t.TempDir()}
		r := record{Instance: fsm.Instance{Arch: arch, SecureBoot: true}, variables: fsm.UEFIVariables{First: first}}
		f, err := g.firmware(r)
		if err != nil || !f.Secure {
			t.Fatalf("%+v, %v", f, err)
		}
		stored, _, err := readVariables(f.Vars)
		got, err2 := uefivars.FromFlash(stored)
		if err != nil || err2 != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v, %v", arch, got, err, err2)
		}
		r.variables = fsm.UEFIVariables{Node: other, Vars: []byte("damaged")}
		if _, err := g.firmware(r); err == nil {
			t.Errorf("%s: it starts without its variables", arch)
		}
	}
}
