#!/usr/bin/env bash
# Usage: install.sh NEED. Installs what is missing for a make target, a group of tests or a client, and lists it. The
# needs are the cases below. If nothing is missing, it uses neither network nor root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/aws/bin:$PATH"
target=${1:?usage: install.sh NEED}

packages=()
need() { # need "CHECK" PACKAGE...: PACKAGEs are wanted unless CHECK succeeds
  local check=$1
  shift
  PATH="$PATH:/usr/sbin:/sbin" bash -c "$check" >/dev/null 2>&1 || packages+=("$@")
}

# guest_tools lists the tools for building the guests' images. The images' own packages are downloaded, not installed.
lists=
guest_tools() {
  need 'command -v qemu-img' qemu-utils
  need 'command -v mcopy' mtools
  need 'command -v mkfs.vfat' dosfstools
  need 'command -v sgdisk' gdisk
  need 'command -v mkfs.ext4 && command -v debugfs' e2fsprogs
  need 'command -v cpio' cpio
  need 'command -v xorriso' xorriso
  need 'command -v xz' xz-utils
  need 'command -v zstd' zstd
  apt-cache show --no-all-versions dropbear-bin >/dev/null 2>&1 || lists=missing
}

# guests lists the packages for running guests. Guests need root (taps and network namespaces), so other users run without them.
guests() {
  if [ "$(id -u)" -ne 0 ]; then
    echo "Not root: make $target runs no guests, and installs nothing for them."
    return
  fi
  guest_tools
  need 'command -v qemu-system-x86_64' qemu-system-x86
  need 'ls /usr/share/OVMF/OVMF_CODE*.fd' ovmf
  need 'ls /usr/share/seabios/bios-256k.bin' seabios
  need 'ls /usr/lib/ipxe/qemu/efi-virtio.rom' ipxe-qemu
  need 'command -v ip' iproute2
  need 'command -v nft' nftables
  need 'command -v pgrep' procps
  need 'command -v curl' curl
  need 'command -v python3' python3
  need 'command -v ssh && command -v ssh-keygen' openssh-client
}

# product lists the packages for the pass over the whole product.
product() {
  need 'command -v aws' awscli
  need '/usr/bin/python3 -c "import boto3"' python3-boto3
  need 'command -v rclone' rclone
  need 'command -v node && command -v npm' nodejs npm # the web console
  need 'command -v chromium || command -v google-chrome-stable || ls .tools/browser/chromium' chromium
  guests
}

need 'command -v go' golang-go
need 'test -s /etc/ssl/certs/ca-certificates.crt' ca-certificates
case $target in
  go) ;;
  lint)
    need 'command -v node && command -v npm' nodejs npm # the web console
    ;;
  guest) guest_tools ;;
  guest-debian)
    guest_tools
    need 'command -v mmdebstrap' mmdebstrap
    need 'command -v systemd-nspawn' systemd-container # machines with systemd for the test of the package
    need 'command -v qemu-aarch64-static' qemu-user-static # the program for arm64
    need 'command -v rpm' rpm
    ;;
  hosts)
    guests
    need 'command -v mmdebstrap' mmdebstrap
    need 'ls /usr/share/keyrings/debian-archive-keyring.gpg' debian-archive-keyring
    need 'command -v faketime' faketime
    need 'command -v node && command -v npm' nodejs npm # the package has the web console
    test/scripts/conda.sh awscli 'awscli>=2.34'
    ;;
  kubernetes)
    need 'command -v jq' jq
    test/scripts/conda.sh kubernetes kubernetes-server=1.34 kubernetes-client=1.34 etcd
    test/scripts/conda.sh grpcurl grpcurl
    ;;
  demo)
    need 'command -v aws' awscli
    need 'command -v node && command -v npm' nodejs npm # the web console
    guests
    ;;
  bench) # without root it leaves out what is not there, and says so
    need 'command -v ip' iproute2
    test/scripts/conda.sh minio minio-server
    guests
    if [ "$(id -u)" -eq 0 ]; then
      need 'command -v fio' fio
      need 'command -v ovs-vswitchd && command -v ovs-vsctl' openvswitch-switch
      need 'ls /usr/lib/postgresql/*/bin/pgbench' postgresql # the benchmark starts its own; its service is not used
      need 'command -v unshare && command -v setpriv' util-linux
      need 'command -v haproxy' haproxy
      need 'command -v ceph-mon && command -v ceph-osd' ceph-mon ceph-osd # the benchmark starts its own cluster
      need 'command -v nbdkit' nbdkit
      need 'command -v qemu-nbd' qemu-utils
    fi
    ;;
  test) [ "$(id -u)" -ne 0 ] || product ;; # other users test with the clients that they have
  race) need 'command -v gcc && test -e /usr/include/stdlib.h' gcc libc6-dev ;; # for cgo
  system)
    product
    need 'command -v qemu-system-aarch64' qemu-system-arm
    need 'ls /usr/share/AAVMF/AAVMF_CODE*.fd' qemu-efi-aarch64
    need 'command -v swtpm' swtpm
    need 'command -v iptables-nft && command -v iptables-legacy' iptables # tests use it in their own namespaces
    need 'command -v sysctl' procps
    need 'command -v openssl' openssl # verifies identity documents as guests would
    need 'command -v unshare && command -v mount' util-linux mount
    need 'command -v ovs-vswitchd && command -v ovs-vsctl' openvswitch-switch # tests start their own; its service is not used
    need 'command -v bird' bird2 # a router for tests, which start their own; its service is not used
    need 'command -v dig' bind9-dnsutils
    need 'command -v unbound' unbound # a recursive resolver; tests start their own
    need 'command -v dnsmasq' dnsmasq-base
    need 'command -v nbdinfo && command -v nbdcopy' libnbd-bin # clients of the volumes' server that are not ours
    need '/usr/bin/python3 -c "import nbd"' python3-libnbd
    need 'command -v qemu-img && command -v qemu-io' qemu-utils
    need 'command -v fio' fio
    need 'ls /usr/lib/postgresql/*/bin/postgres' postgresql # tests start their own; its service is not used
    need 'command -v haproxy' haproxy # a Proxy Protocol receiver; tests start their own
    need 'command -v pebble' pebble # an ACME CA for tests
    need 'command -v restic' restic # clients of S3
    need 'command -v s3cmd' s3cmd
    ;;
  matrix)
    guests
    need 'command -v swtpm' swtpm
    need 'command -v node && command -v npm' nodejs npm
    ;;
  opentofu) test/scripts/conda.sh opentofu opentofu=1.11 terraform-provider-aws=6.46 ;;
  terraform) test/scripts/conda.sh terraform terraform 'terraform-provider-aws>=6.46' ;;
  packer) test/scripts/conda.sh packer packer=1.9 ;; # later releases download the amazon plugin instead of including it
  mailpit) test/scripts/conda.sh mailpit mailpit ;;
  celery) test/scripts/conda.sh celery celery boto3 pycurl ;;
  podman) need 'command -v podman && command -v runc' podman runc ;;
  minio)
    test/scripts/conda.sh minio minio-server
    test/scripts/conda.sh mc minio-client
    ;;
  dex)
    need 'command -v slapd' slapd # tests start their own; its service is not used
    need 'command -v etcd' etcd-server # likewise
    ;;
  s3-clients)
    need 'command -v s3fs' s3fs
    need 'command -v duplicity' duplicity
    ;;
  *)
    echo "install.sh: no such need: $target" >&2
    exit 2
    ;;
esac

root=()
if ((${#packages[@]})) || [ -n "$lists" ]; then
  if ((${#packages[@]})); then
    echo "Installing these packages for $1: ${packages[*]}"
  else
    echo "Updating the lists of packages for $1."
  fi
  if ! command -v apt-get >/dev/null; then
    echo "There is no apt-get here: install them (or what your system calls them) and try again." >&2
    exit 1
  fi
  if [ "$(id -u)" -ne 0 ]; then
    echo "Installing them with sudo apt-get."
    root=(sudo)
  fi
  "${root[@]}" apt-get -q update
fi

# Ubuntu 24.04 and later have no awscli package, so it is installed from Python's package index to .tools/aws.
venv=
if [[ " ${packages[*]} " == *" awscli "* ]] && ! apt-cache show awscli >/dev/null 2>&1; then
  venv=yes
  packages=("${packages[@]/#awscli/python3-venv}")
fi
# Ubuntu has Chromium as a snap only. node/console/browser.sh gets one for the tests, which needs these libraries.
if [[ " ${packages[*]} " == *" chromium "* ]] && ! apt-cache show chromium >/dev/null 2>&1; then
  packages=("${packages[@]/#chromium/libnss3}")
fi
if ((${#packages[@]})); then
  "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends "${packages[@]}"
fi
if [ -n "$venv" ]; then
  echo "There is no awscli package here: installing it from Python's package index into .tools/aws."
  python3 -m venv .tools/aws
  test/scripts/progress.sh 'Installing awscli' .tools/aws/bin/pip --quiet install awscli
fi
test/scripts/toolchain.sh
case $target in
  test | system) node/console/build.sh --if-possible ;;
  kubernetes) test/scripts/kubernetes.sh ;;
  matrix)
    test/scripts/matrix.sh
    make --no-print-directory build PROGRAM=bin/hive
    ;;
  dex)
    test/scripts/dex.sh
    test/scripts/matrix.sh # the current aws CLI and boto3
    ;;
esac
