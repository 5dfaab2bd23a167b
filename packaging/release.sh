#!/usr/bin/env bash
# Usage: release.sh DIR. Writes an archive, a .deb, a .rpm and a container image for each architecture to DIR, with
# SHA256SUMS, the list of all modules in the binary (CycloneDX) and the source. The source has the web console built, so
# that `make build` needs no Node.js there. The same commit always gives the same bytes.
# The clients for macOS and Windows have only the commands that sign in.
#
# ARCHS and KINDS limit the work: ARCHS=amd64 KINDS=tar release.sh DIR.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
out=${1:?usage: release.sh DIR}
read -ra archs <<<"${ARCHS:-amd64 arm64}"
read -ra kinds <<<"${KINDS:-tar deb rpm oci sbom client source}"
version=$(sed -n 's/^const Version = "\(.*\)"$/\1/p' node/cluster/node.go)
# All dates are the commit's, so that they do not depend on the day of the build.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC
date=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
unset GOFLAGS # the Makefile has the flags of the program
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$out"
mkdir -p "$out"

tool() { # tool NAME ARGS...: one of packaging/tools/go.mod
  local path
  path=$(CGO_ENABLED=0 go -C packaging/tools tool -n "$1")
  "$path" "${@:2}"
}

archive() { # archive ARCH TREE
  local name=hive-$version-linux-$1
  cp -r "$2" "$work/$name"
  cp -r install.sh README.md SECURITY.md docs "$work/$name/"
  tar --sort=name --owner=0 --group=0 --numeric-owner --format=gnu --mtime="@$SOURCE_DATE_EPOCH" -C "$work" -c "$name" | gzip -9n >"$out/$name.tar.gz"
}

package() { # package KIND ARCH TREE
  local qemu_deb='qemu-system-x86, ovmf, seabios' qemu_rpm='qemu-kvm-core, edk2-ovmf, seabios-bin, ipxe-roms-qemu' zsh=vendor-completions
  if [ "$2" = arm64 ]; then qemu_deb='qemu-system-arm, qemu-efi-aarch64' qemu_rpm='qemu-kvm-core, edk2-aarch64, ipxe-roms-qemu'; fi
  if [ "$1" = rpm ]; then zsh=site-functions; fi
  sed -e "s|@ARCH@|$2|; s|@VERSION@|$version|; s|@DATE@|$date|; s|@TREE@|$3|; s|@ZSH@|$zsh|; s|@DEB_QEMU@|$qemu_deb|; s|@RPM_QEMU@|$qemu_rpm|" \
    packaging/nfpm.yaml >"$work/nfpm.yaml"
  tool nfpm package --config "$work/nfpm.yaml" --packager "$1" --target "$out/"
}

node/console/build.sh # a release has the web console

for arch in "${archs[@]}"; do
  echo "--- $arch"
  GOARCH=$arch make --no-print-directory build PROGRAM="$work/hive"
  tree=$work/tree-$arch
  packaging/tree.sh "$tree" "$work/hive"
  find "$tree" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  for kind in "${kinds[@]}"; do
    case $kind in
      tar) archive "$arch" "$tree" ;;
      deb | rpm)
        cp -r -p "$tree" "$work/packaged"
        sed -i 's|@BINDIR@|/usr/bin|' "$work/packaged/lib/systemd/system/hive.service"
        touch -d "@$SOURCE_DATE_EPOCH" "$work/packaged/lib/systemd/system/hive.service"
        package "$kind" "$arch" "$work/packaged"
        rm -rf "$work/packaged"
        ;;
      oci)
        packaging/image.sh "$out/hive-$version-linux-$arch.oci.tar" "$version" "$arch" "$tree/bin/hive" \
          "$tree/share/doc/hive/copyright"
        ;;
      sbom)
        tool cyclonedx-gomod bin -json -noserial -version "v$version" -output "$work/sbom" "$tree/bin/hive"
        sed "s|\"timestamp\": \"[^\"]*\"|\"timestamp\": \"$date\"|" "$work/sbom" >"$out/hive-$version-linux-$arch.cdx.json"
        ;;
      client)
        GOOS=darwin GOARCH=$arch packaging/client.sh "$out/hive-client-$version-darwin-$arch" "$version"
        GOOS=windows GOARCH=$arch packaging/client.sh "$out/hive-client-$version-windows-$arch.exe" "$version"
        cp "$tree/share/doc/hive/copyright" "$out/hive-client-$version-copyright.txt"
        ;;
      source) ;; # once for all architectures, below
      *) echo "release.sh: unknown package format: $kind" >&2; exit 2 ;;
    esac
  done
done
if [[ " ${kinds[*]} " == *" source "* ]]; then
  name=hive-$version-source
  mkdir "$work/$name"
  git ls-files -z | xargs -0 cp --parents -t "$work/$name"
  cp -r node/console/dist "$work/$name/node/console/"
  tar --sort=name --owner=0 --group=0 --numeric-owner --format=gnu --mtime="@$SOURCE_DATE_EPOCH" -C "$work" -c "$name" | gzip -9n >"$out/$name.tar.gz"
fi
cp install.sh "$out/"
(cd "$out" && sha256sum -- * >"$work/SHA256SUMS" && mv "$work/SHA256SUMS" .)
ls -l "$out"
