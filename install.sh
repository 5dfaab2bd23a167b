#!/bin/sh
# Installs Hive on this machine, or removes it. See --help.
set -eu

usage() {
  cat <<'END'
usage: install.sh [--from DIR|URL]                                install the .deb or .rpm package
       install.sh [--tree DIR] [--prefix DIR] [--destdir DIR]   install from an unpacked archive
       install.sh --uninstall [--purge] [--prefix DIR] [--destdir DIR]

The first form takes the package from the directory of this script, or from the directory or base URL in --from.
SHA256SUMS must be next to it. The second form is used in an unpacked archive, and by `make install`; the default prefix is
/usr/local. Uninstalling stops the daemon and leaves the node's data in /var/lib/hive, unless you add --purge.
END
}

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
from='' tree='' prefix=/usr/local destdir='' uninstall='' purge=''
state=/var/lib/hive
while [ $# -gt 0 ]; do
  case $1 in
    --from | --tree | --prefix | --destdir)
      [ $# -gt 1 ] || fail "$1 requires a value: see --help"
      case $1 in
        --from) from=$2 ;;
        --tree) tree=$2 ;;
        --prefix) prefix=$2 ;;
        --destdir) destdir=$2 ;;
      esac
      shift
      ;;
    --uninstall) uninstall=yes ;;
    --purge) purge=yes ;;
    --help | -h) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
case $prefix in /*) ;; *) fail "invalid --prefix $prefix: expected an absolute path" ;; esac
[ -z "$purge" ] || [ -n "$uninstall" ] || fail "--purge requires --uninstall"
if [ -z "$tree$from" ] && [ -x "$here/bin/hive" ] && [ -e "$here/lib/systemd/system/hive.service" ]; then tree=$here; fi

# systemd tells whether it runs here and may be told of the installation.
systemd() { [ -z "$destdir" ] && [ -d /run/systemd/system ]; }

next() {
  echo
  echo "Hive is installed. Check that this host meets the requirements:"
  echo "  hive doctor"
  echo "Create a cluster, or join an existing one:"
  echo "  hive setup"
}

# as_root ARGS...: re-runs the script with sudo if the prefix is not writable, so that building needs no root.
as_root() {
  parent=$destdir$prefix
  while [ ! -e "$parent" ]; do parent=$(dirname "$parent"); done
  if [ -w "$parent" ] || [ "$(id -u)" -eq 0 ]; then return; fi
  command -v sudo >/dev/null || fail "$parent is not writable: run this script as root"
  echo "$parent is not writable: continuing with sudo"
  exec sudo "$here/install.sh" "$@" --prefix "$prefix" --destdir "$destdir"
}

# --- the files of an archive

install_tree() {
  root=$destdir$prefix
  echo "Installing Hive in $root"
  (cd "$tree" && find bin lib share -type f) | while IFS= read -r file; do
    mode=644
    case $file in bin/*) mode=755 ;; esac
    mkdir -p "$(dirname "$root/$file")"
    # A new file takes the place of the old one, so that a running program keeps its own.
    new=$root/$file.new
    if [ "$file" = lib/systemd/system/hive.service ]; then
      sed "s|@BINDIR@|$prefix/bin|" "$tree/$file" > "$new"
    else
      cp "$tree/$file" "$new"
    fi
    chmod "$mode" "$new"
    mv -f "$new" "$root/$file"
  done
  if systemd; then systemctl daemon-reload; fi
}

uninstall_tree() {
  root=$destdir$prefix
  [ -e "$root/bin/hive" ] || fail "Hive is not installed in $root: specify its --prefix"
  echo "Removing Hive from $root"
  rm -f "$root/bin/hive" "$root/lib/systemd/system/hive.service" "$root/lib/systemd/system/hive-guests.service" "$root/share/doc/hive/copyright" \
    "$root/share/man/man1/hive.1" "$root"/share/man/man1/hive-*.1 \
    "$root/share/bash-completion/completions/hive" "$root/share/zsh/site-functions/_hive" "$root/share/fish/vendor_completions.d/hive.fish"
  rmdir "$root/share/doc/hive" 2>/dev/null || true # others may have put files there
  if systemd; then systemctl daemon-reload; fi
}

# --- the packages

family() {
  if command -v dpkg >/dev/null && command -v apt-get >/dev/null; then
    echo deb
  elif command -v rpm >/dev/null; then
    echo rpm
  else
    fail "this system has neither apt nor rpm: unpack the archive (.tar.gz) and run the install.sh in it"
  fi
}

# get NAME: puts a file of the release into the directory $work.
get() {
  case $from in
    http://* | https://*)
      if command -v curl >/dev/null; then
        curl -fsSL -o "$work/$1" "${from%/}/$1"
      elif command -v wget >/dev/null; then
        wget -q -O "$work/$1" "${from%/}/$1"
      else
        fail "downloading requires curl or wget"
      fi || fail "cannot download ${from%/}/$1"
      ;;
    *) cp "$from/$1" "$work/$1" || fail "$1 not found in $from: specify the directory or URL of a release with --from" ;;
  esac
}

install_package() {
  [ "$(id -u)" -eq 0 ] || fail "root is required: run sudo $0"
  from=${from:-$here} kind=$(family)
  case $(uname -m) in
    x86_64) names='_amd64\.deb|\.x86_64\.rpm' ;;
    aarch64 | arm64) names='_arm64\.deb|\.aarch64\.rpm' ;;
    *) fail "no package is available for $(uname -m)" ;;
  esac
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  get SHA256SUMS
  name=$(sed -n 's/^[0-9a-f]\{64\}  //p' "$work/SHA256SUMS" | grep -E "^hive[-_][^/]*($names)\$" | grep "\.$kind\$" || true)
  [ "$(printf '%s\n' "$name" | grep -c .)" -eq 1 ] || fail "SHA256SUMS in $from does not list exactly one .$kind for $(uname -m)"
  get "$name"
  (cd "$work" && grep "  $name\$" SHA256SUMS | sha256sum -c --quiet -) || fail "$name is corrupt: its checksum does not match SHA256SUMS"
  echo "Installing $name from $from"
  chmod 755 "$work" # apt reads it as another user
  if [ "$kind" = deb ]; then
    apt-get install -y "$work/$name"
  elif command -v dnf >/dev/null; then
    dnf install -y "$work/$name"
  elif command -v zypper >/dev/null; then
    zypper --non-interactive install --allow-unsigned-rpm "$work/$name"
  else
    rpm -U --replacepkgs "$work/$name"
  fi
}

uninstall_package() {
  if command -v dpkg-query >/dev/null && dpkg-query -W -f '${Status}' hive 2>/dev/null | grep -q '^install'; then
    apt-get remove -y hive
  elif command -v rpm >/dev/null && rpm -q hive >/dev/null 2>&1; then
    if command -v dnf >/dev/null; then dnf remove -y hive; else rpm -e hive; fi
  else
    return 1
  fi
}

# --- removal

uninstall() {
  if [ -n "$purge" ] && [ -z "$destdir" ] && pgrep -f "qemu.*$state/" >/dev/null 2>&1; then
    fail "instances are running on this host, and --purge would delete their disks: stop them first (\`hive instance list\` shows them)"
  fi
  if systemd && [ -n "$(systemctl list-unit-files --no-legend hive.service)" ]; then
    systemctl disable --now hive
    systemctl stop hive-guests 2>/dev/null || true # earlier versions have none
  fi
  if [ -n "$destdir" ] || ! uninstall_package; then uninstall_tree; fi
  if [ ! -e "$destdir$state" ]; then return; fi
  if [ -z "$purge" ]; then
    echo "The node's data remains in $destdir$state."
    return
  fi
  echo "Removing the node's data in $destdir$state"
  rm -rf "$destdir$state"
}

if [ -n "$uninstall" ]; then
  as_root --uninstall ${purge:+--purge}
  uninstall
elif [ -n "$tree" ]; then
  as_root --tree "$(cd "$tree" && pwd)"
  install_tree
  if [ -z "$destdir" ]; then next; fi
else
  install_package
  next
fi
