# Helpers of the scripts. They run outside the host, at 192.0.2.1 in its LAN, and need these variables:
#   HOST     the directory of build.sh      RELEASE  the directory with the .deb
#   GUEST    the tiny guest's image         WORK     an empty directory
#   EMULATOR the program of emulator.sh
set -Eeuo pipefail
shopt -s inherit_errexit
testdata=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
repository=$testdata/../../..
cd "$WORK"
unset "${!AWS_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_PAGER= PYTHONWARNINGS=ignore::SyntaxWarning

step() { printf '\n--- %s (second %d)\n' "$*" $SECONDS >&2; }

trap 'echo "FAILED at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2' ERR
trap '[ $? = 0 ] || { tail -n 20 console.log; on_host journalctl -n 100 -o short-monotonic -u "hive*"; }' EXIT

# expect WHAT WANTED FOUND compares with a pattern of the shell.
expect() {
  echo "$1: $3" >&2
  [[ $3 == $2 ]] || { echo "expected: $2" >&2 && return 1; }
}

# await COMMAND... repeats a command until it succeeds.
await() {
  local deadline=$((SECONDS + 1800))
  until "$@" >await.log 2>&1; do
    ((SECONDS < deadline)) && kill -0 $emulator || { echo "gave up on $*: $(<await.log)" >&2 && return 1; }
    sleep 4
  done
}

# on ADDRESS COMMAND runs a command as root. The post-quantum key exchange takes seconds under emulation.
on() {
  ssh -n -F none -i key -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR \
    -o KexAlgorithms=curve25519-sha256 -o ConnectTimeout=120 -o ServerAliveInterval=60 -l root "$@"
}
on_host() { on -o ControlMaster=auto -o ControlPath=ssh.socket -o ControlPersist=1h 192.0.2.11 "$@"; }

# create_host prepares the LAN and the disks. The host gets what the directory files has.
create_host() {
  ip tuntap add lan mode tap
  ip address add 192.0.2.1/24 dev lan
  ip link set lan up
  ssh-keygen -q -t ed25519 -N '' -C test -f key
  install -D key.pub files/root/.ssh/authorized_keys
  install -t files/root "$RELEASE"/* "$testdata/lan.sh"
  cp "$GUEST" files/root/tiny.qcow2
  mkdir -p files/etc/systemd/system/multi-user.target.wants
  printf '%s\n' '[Unit]' Before=network-online.target '[Service]' Type=oneshot ExecStart=/root/lan.sh \
    >files/etc/systemd/system/lan.service
  ln -s ../lan.service files/etc/systemd/system/multi-user.target.wants/
  tar -c -f files.tar -C files etc root
  qemu-img create -q -f qcow2 -F raw -b "$HOST/disk.raw" disk.qcow2
}

# power_on [KERNEL ARGUMENT] boots the host with an emulator that uses the host's libraries. The host's time counts
# instructions, which keeps Hive's timeouts valid at any speed.
power_on() {
  local usr=$HOST/root/usr lib=$HOST/root/usr/lib/x86_64-linux-gnu
  rm -f ssh.socket
  "$lib/ld-linux-x86-64.so.2" --library-path "$lib" "$EMULATOR" \
    -L "$usr/share/qemu" -L "$usr/share/seabios" -nodefaults -display none -no-reboot -serial file:console.log \
    -machine q35,smm=off -accel tcg,tb-size=1024 -icount shift=0 -cpu max,la57=off -m 5G -device virtio-rng-pci \
    -kernel "$HOST"/root/boot/vmlinuz-* -initrd "$HOST/initrd" -append "console=ttyS0 quiet panic=-1 rw net.ifnames=0 \
      mitigations=off nokaslr norandmaps init_on_alloc=0 cryptomgr.notests tsc=reliable no_timer_check nowatchdog $*" \
    -drive file=disk.qcow2,if=virtio -drive file=files.tar,format=raw,if=virtio \
    -netdev tap,id=lan,ifname=lan,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile= &
  emulator=$!
  await on_host true
}

cut_power() {
  kill -KILL $emulator
  wait $emulator || [ $? = 137 ]
}

# shut_down reboot|poweroff returns when the host has reached its firmware.
shut_down() {
  on_host systemctl "$1" || [ $? = 255 ] # the connection may end first
  wait $emulator
  expect 'processes that delayed the shutdown' '' "$(sed -n '/Waiting for process/p' console.log)"
}

# aws runs the CLI with the host's time, which lags.
aws() {
  faketime "$(on_host date -R)" "$repository/.tools/awscli/bin/aws" --output text --cli-read-timeout 600 "$@"
}

install_package() { on_host 'DEBIAN_FRONTEND=noninteractive ./install.sh'; }

# set_up NODES forms a cluster and prepares launches. Further nodes get copies of the package's unit.
set_up() {
  step "Set up $1 node(s)"
  on_host hive setup --new --detach --region eu-west-1 --az eu-west-1a --node node1 --nodes "$1" --bind 192.0.2.11 \
    --address-pool 192.0.2.32/28 >setup.log
  eval "$(grep '^ *export ' setup.log | grep -v CA_BUNDLE)"
  local n join
  for ((n = 2; n <= $1; n++)); do
    join=$(sed -n 's/^ *hive admin join //p' setup.log)
    on_host "sed -e '/^Condition/d' -e 's|^ExecStart=.*|ExecStart=nsenter --net=/run/netns/node$n hive start \
      --foreground --bind 192.0.2.1$n ${join/NAME/node$n}$n|' /usr/lib/systemd/system/hive.service \
      >/etc/systemd/system/hive$n.service && systemctl enable --now --no-block hive$n"
  done
  await on_host "hive status | grep 'kvm: '"
  await aws ec2 import-key-pair --key-name test --public-key-material fileb://key.pub
  aws ec2 authorize-security-group-ingress --group-name default --protocol all --cidr 192.0.2.0/24 >/dev/null
  image=$(on_host hive image import tiny.qcow2 --name tiny --boot-mode legacy-bios)
}

# launch IMAGE TYPE [OPTION...] prints an instance's ID. A shutdown that Hive misreads would terminate it.
launch() {
  aws ec2 run-instances --image-id "$1" --instance-type "$2" --key-name test --query 'Instances[0].InstanceId' \
    --instance-initiated-shutdown-behavior terminate "${@:3}"
}
describe() { aws ec2 describe-instances --instance-ids "$1" --query "Reservations[0].Instances[0].$2"; }
node_of() { on_host hive instance list | grep "$1" | grep -o 'node[0-9]'; }
qemu_of() { on_host "pgrep -af '[g]uest=$1'"; }
boot_id() { on "$1" cat /proc/sys/kernel/random/boot_id; }

# booted ID [FIELD] waits for SSH and prints the address.
booted() {
  local address
  address=$(describe "$1" "${2:-PublicIpAddress}")
  await on "$address" true
  echo "$address"
}

# write_cached ADDRESS TEXT writes a file that only a clean shutdown saves.
write_cached() { on "$1" "sysctl -q -w vm.dirty_writeback_centisecs=0; echo $2 >/root/$2"; }

# expect_clean ADDRESS TEXT checks that the last shutdown saved it, and unmounted the file system.
expect_clean() {
  expect 'the unsynced file' "$2" "$(on "$1" cat "/root/$2")"
  expect 'journal recoveries' '' "$(on "$1" "dmesg | sed -n '/EXT4.*recover/p'")"
}
