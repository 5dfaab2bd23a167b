//go:build system && nightly

package test

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"hive/test/rig"
)

// TestAnInstalledProgramDoesItsJobElsewhere installs Hive from a clone, from a release's archive and from the archive of its
// source, which has no need to build the console's pages. All ways give the same program, which needs neither the clone nor
// the archives any more.
//
//hive:test packages 5m
func TestAnInstalledProgramDoesItsJobElsewhere(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	// The clone has the commits only. The flags of whoever runs the tests are not the program's.
	shWithin(t, buildLimit, dir, `unset GOFLAGS
		git clone -q --shared "$REPO" clone
		make -s -C clone install DESTDIR="$PWD/a" >/dev/null
		ARCHS=`+runtime.GOARCH+` KINDS="tar source" clone/packaging/release.sh "$PWD/release" >/dev/null
		(cd release && sha256sum -c --quiet SHA256SUMS)
		rm -rf clone
		mkdir unpacked && tar -xzf release/hive-*-linux-*.tar.gz -C unpacked --strip-components=1
		unpacked/install.sh --prefix /opt/hive --destdir "$PWD/b" >/dev/null
		mkdir source && tar -xzf release/hive-*-source.tar.gz -C source --strip-components=1
		rm -r source/node/console/web
		make -s -C source build
		cmp source/bin/hive b/opt/hive/bin/hive
		rm -rf unpacked source release`)
	one, other := filepath.Join(dir, "a/usr/local"), filepath.Join(dir, "b/opt/hive")
	var programs [2][]byte
	for i, root := range []string{one, other} {
		raw, err := os.ReadFile(filepath.Join(root, "bin/hive"))
		must(t, err)
		programs[i] = raw
		unit, err := os.ReadFile(filepath.Join(root, "lib/systemd/system/hive.service"))
		must(t, err)
		if want := "ExecStart=" + strings.TrimPrefix(strings.TrimPrefix(root, dir+"/a"), dir+"/b") + "/bin/hive run"; !bytes.Contains(unit, []byte(want)) {
			t.Errorf("the unit lacks %s:\n%s", want, unit)
		}
		for _, name := range []string{"share/man/man1/hive-raft-promote.1", "share/bash-completion/completions/hive", "share/doc/hive/copyright"} {
			if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.Size() == 0 {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if !bytes.Equal(programs[0], programs[1]) {
		t.Error("the clone and the archive give different programs")
	}

	ips, err := rig.Loopback(1)
	must(t, err)
	out := sh(t, dir, `mkdir elsewhere && cd elsewhere
		export PATH="`+one+`/bin:$PATH" HIVE_DIR="$PWD/node"
		hive setup --new --region eu-west-1 --node node1 --bind `+ips[0]+` --hive-dir "$HIVE_DIR" >/dev/null </dev/null
		trap 'hive stop' EXIT
		echo content >file
		hive aws s3 mb s3://first
		hive aws s3 cp file s3://first/file
		hive aws s3 cp s3://first/file back
		cmp file back && echo the same`)
	if !strings.Contains(out, "the same") {
		t.Error(out)
	}

	sh(t, dir, `b/opt/hive/bin/hive version && sh "$REPO/install.sh" --uninstall --prefix /opt/hive --destdir "$PWD/b"`)
	if out := sh(t, dir, `find b -type f`); out != "" {
		t.Errorf("left after uninstalling:\n%s", out)
	}
}
