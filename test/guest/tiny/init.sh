#!/bin/sh
# The first process of the tiny guest. It gets an address by DHCP, reads the instance's metadata, starts SSH and runs
# user-data. It shuts down on the power button. It prints each stage on the console.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
say() {
  read -r up _ </proc/uptime
  echo "tiny: $up $*" >/dev/console
}
mkdir -p /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /tmp
say userspace

# TERM and INT (ctrl-alt-del) reboot the guest. USR2 and the power button switch it off.
down() {
  say "going down: $1"
  kill -9 -1
  sync
  umount -a -r 2>/dev/null # what is busy stays, read-only
  "$1" -f
}
trap 'down reboot' TERM INT
trap 'down poweroff' USR2
echo 0 >/proc/sys/kernel/ctrl-alt-del
acpid -d -l /dev/null >/dev/null 2>&1 &
if [ -x /usr/sbin/qemu-ga ]; then
  port=$(grep -l org.qemu.guest_agent.0 /sys/class/virtio-ports/*/name | cut -d/ -f5)
  [ -e /etc/fsfreeze-hook ] || { echo '#!/bin/sh' >/etc/fsfreeze-hook && chmod +x /etc/fsfreeze-hook; }
  qemu-ga --path "/dev/$port" --statedir /run --fsfreeze-hook=/etc/fsfreeze-hook &
fi

ip link set lo up
nic=
for try in $(seq 100); do
  nic=$(ls /sys/class/net | grep -v '^lo$' | head -n 1)
  [ -n "$nic" ] && break
  usleep 50000
done
ip link set "$nic" up
# The client stays in the background to renew the lease.
until udhcpc -i "$nic" -n -t 10 -T 1 -A 1 -O mtu -O staticroutes -s /etc/udhcpc.sh >/run/udhcpc.log 2>&1; do say "no DHCP answer on $nic yet"; done
say "address $(ip -4 -o addr show dev "$nic" | awk '{print $4}')"

# imds METHOD PATH HEADER prints the answer's body, and fails unless the status is 200. The request comes from a FIFO that
# stays open, because some servers treat a half-closed connection as abandoned.
mkfifo /run/request
imds() {
  exec 3<>/run/request
  printf '%s /latest/%s HTTP/1.0\r\nHost: 169.254.169.254\r\n%s\r\n\r\n' "$1" "$2" "$3" >&3
  : >/run/answer
  nc -w 5 169.254.169.254 80 <&3 >/run/answer 2>/dev/null
  exec 3>&-
  status=
  read -r _ status _ </run/answer
  [ "$status" = 200 ] && sed '1,/^\r*$/d' /run/answer
}
get() { imds GET "$1" "X-aws-ec2-metadata-token: $token"; }
token=
for try in $(seq 30); do
  token=$(imds PUT api/token 'X-aws-ec2-metadata-token-ttl-seconds: 21600') && [ -n "$token" ] && break
  sleep 1
done
first=
if [ -n "$token" ]; then
  id=$(get meta-data/instance-id)
  say "instance $id"
  name=$(get meta-data/local-hostname) && hostname "$name"
  keys=$(get meta-data/public-keys/ | cut -d= -f1)
  for k in $keys; do
    get "meta-data/public-keys/$k/openssh-key"
    echo
  done >/root/.ssh/authorized_keys
  cp /root/.ssh/authorized_keys /home/ec2-user/.ssh/
  chown -R ec2-user:ec2-user /home/ec2-user
  if [ "$(cat /var/lib/instance-id 2>/dev/null)" != "$id" ]; then # the first boot of this instance
    rm -f /etc/dropbear/*_key
    get user-data >/var/lib/user-data && [ "$(head -c 2 /var/lib/user-data)" = '#!' ] && first=yes
    echo "$id" >/var/lib/instance-id
  fi
else
  say "no metadata"
fi

key=/etc/dropbear/ed25519_key
[ -s $key ] || dropbearkey -t ed25519 -f $key >/dev/null 2>&1
dropbear -s -r $key
say "SSHD-READY"
if [ -n "$first" ]; then
  say "user-data starts"
  chmod +x /var/lib/user-data
  /var/lib/user-data >/var/log/user-data.log 2>&1
  say "user-data ended with $?"
fi
sync
say "READY"
console=$(sed 's/.* //' /sys/class/tty/console/active) # ttyS0, or ttyAMA0 on arm64
# The password of ec2-user is hive. SSH takes none.
while :; do
  setsid getty -L 115200 "$console" vt100
  sleep 1
done &
while :; do
  sleep 3600 &
  wait
done
