#!/usr/bin/env bash
# Usage: image.sh FILE VERSION ARCH BINARY [COPYRIGHT]. Writes a container image with the binary as an OCI archive.
# Its manifest.json is for Docker, whose classic image store does not read the OCI index.
set -euo pipefail
file=${1:?usage: image.sh FILE VERSION ARCH BINARY [COPYRIGHT]} version=$2 arch=$3 binary=$4 copyright=${5:-}
epoch=${SOURCE_DATE_EPOCH:-0}
user=65532
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root image=$work/image
mkdir -p "$root"/{usr/bin,var/lib,run} "$work"/owned/{var/lib/hive,run/hive-join} "$image/blobs/sha256"

pack() { # pack OWNER TAR-ARGUMENTS...
  LC_ALL=C tar --sort=name --owner="$1" --group="$1" --numeric-owner --format=gnu --mtime="@$epoch" "${@:2}"
}

digest() { sha256sum "$work/$1" | cut -d' ' -f1; }

blob() { # blob NAME TYPE: adds a file to the image and prints the members of its descriptor
  cp "$work/$1" "$image/blobs/sha256/$(digest "$1")"
  printf '"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %d' \
    "$2" "$(digest "$1")" "$(stat -c %s "$work/$1")"
}

install -m 755 "$binary" "$root/usr/bin/hive"
[ -z "$copyright" ] || install -D -m 644 "$copyright" "$root/usr/share/doc/hive/copyright"
mkdir -m 1777 "$root/tmp"
chmod 700 "$work"/owned/{var/lib/hive,run/hive-join}
pack 0 -C "$root" -cf "$work/layer" run tmp usr var
pack "$user" -C "$work/owned" -rf "$work/layer" run/hive-join var/lib/hive
gzip -nk "$work/layer"

cat >"$work/config" <<JSON
{
  "created": "$(date -u -d "@$epoch" +%Y-%m-%dT%H:%M:%SZ)",
  "architecture": "$arch",
  "os": "linux",
  "config": {
    "User": "$user:$user",
    "Env": ["PATH=/usr/bin", "HOME=/tmp", "HIVE_DIR=/var/lib/hive", "HIVE_CAP=api,s3,nats"],
    "Entrypoint": ["hive"],
    "Cmd": ["start", "--foreground"],
    "ExposedPorts": {"9443/tcp": {}, "9999/tcp": {}},
    "Volumes": {"/var/lib/hive": {}},
    "Labels": {"org.opencontainers.image.title": "Hive", "org.opencontainers.image.version": "$version"}
  },
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest layer)"]}
}
JSON
cat >"$work/manifest" <<JSON
{
  "schemaVersion": 2,
  "mediaType": "application/vnd.oci.image.manifest.v1+json",
  "config": {$(blob config config.v1+json)},
  "layers": [{$(blob layer.gz layer.v1.tar+gzip)}]
}
JSON
cat >"$image/index.json" <<JSON
{
  "schemaVersion": 2,
  "manifests": [{
    $(blob manifest manifest.v1+json),
    "platform": {"architecture": "$arch", "os": "linux"},
    "annotations": {
      "io.containerd.image.name": "localhost/hive:$version",
      "org.opencontainers.image.ref.name": "localhost/hive:$version"
    }
  }]
}
JSON
cat >"$image/manifest.json" <<JSON
[{
  "Config": "blobs/sha256/$(digest config)",
  "RepoTags": ["localhost/hive:$version"],
  "Layers": ["blobs/sha256/$(digest layer.gz)"]
}]
JSON
echo '{"imageLayoutVersion": "1.0.0"}' >"$image/oci-layout"
pack 0 -C "$image" -c blobs index.json manifest.json oci-layout >"$file"
