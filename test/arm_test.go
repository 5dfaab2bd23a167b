//go:build system && nightly

package test

import (
	"strings"
	"testing"

	"hive/test/rig"
)

// forARM lets the kernel run programs for arm64 by emulation until the script ends, unless it can do so already.
const forARM = `formats=/proc/sys/fs/binfmt_misc
if [ ! -e $formats/register ]; then mount -t binfmt_misc none $formats; undo="umount $formats"; fi
if [ ! -e $formats/qemu-aarch64 ]; then
	zeros='\x00\x00\x00\x00\x00\x00\x00\x00\x00' most='\xff\xff\xff\xff\xff\xff\xff'
	echo ":qemu-aarch64:M::\x7fELF\x02\x01\x01$zeros\x02\x00\xb7\x00:$most\x00$most\xff\xfe\xff\xff\xff:/usr/bin/qemu-aarch64-static:F" >$formats/register
	undo="echo -1 >$formats/qemu-aarch64; ${undo:-}"
fi
`

// TestTheRPMForARMServesObjects installs the .rpm for arm64 into a directory and uses its program. The emulation has no
// netfilter, so the node has no networks.
//
//hive:test packages 12m
func TestTheRPMForARMServesObjects(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	ips, err := rig.Loopback(1)
	must(t, err)
	out := shWithin(t, buildLimit, dir, `ARCHS=arm64 KINDS=rpm "$REPO/packaging/release.sh" "$PWD/release" >/dev/null
		rpm --root "$PWD/root" --ignorearch --nodeps --noscripts -i release/hive-*.aarch64.rpm 2>/dev/null
		test -s root/usr/lib/systemd/system/hive.service
		`+forARM+`export PATH="$PWD/root/usr/bin:$PATH" HIVE_DIR="$PWD/node"
		trap 'hive stop; eval "${undo:-}"' EXIT
		hive version
		hive init --region eu-west-1 --node node1 --bind `+ips[0]+` --cap api --cap s3 >/dev/null
		head -c 5000000 /dev/urandom >file
		hive aws s3 mb s3://first
		hive aws s3 cp --no-progress file s3://first/file
		hive stop
		hive run 2>log &
		until hive status >/dev/null 2>&1; do kill -0 $! && sleep 1; done
		hive aws s3 cp --no-progress s3://first/file back
		cmp file back && echo the same`)
	if !strings.Contains(out, "linux/arm64") || !strings.Contains(out, "the same") {
		t.Error(out)
	}
}
