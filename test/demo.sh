#!/usr/bin/env bash
# `make demo` starts a cluster of three on this host and uses it with the ordinary aws command, also while one node is dead.
# It can be repeated at any time, and leaves the cluster running.
set -Eeuo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
hive=${HIVE:-bin/hive}
dir=${HIVE_DEV_DIR:-$HOME/.hive-dev}
export HIVE_DEV_DIR=$dir
scratch=$(mktemp -d)
outside=hive-demo-$$ # a server outside of the cluster; see world
trap 'jobs -pr | xargs -r kill || true; rm -rf "$scratch"; [ ! -e "/run/netns/$outside" ] || ip netns del "$outside"' EXIT
trap 'echo; echo "The demo failed at the step above. To investigate: $hive dev status; $hive dev logs. To start over: $hive dev stop --delete" >&2' ERR

step=0
say() { step=$((step + 1)); printf '\n%d. %s\n' "$step" "$*"; }
run() { printf '   $ %s\n' "$*"; test/scripts/progress.sh 'still running' "$@" 2>&1 | sed -u 's/^/     /'; }
same() { cmp "$1" "$2" && echo "     identical ($(wc -c <"$1") bytes)"; }

# pending prints the number of shards that await handoff, as node1 reports it.
pending() { "$hive" status --hive-dir "$dir/node1" --output json | sed -n 's/.*"owed_shards": *\([0-9]*\).*/\1/p' | head -n 1; }

say "Starting a three-node cluster: three processes, formed with init and join like a production cluster."
run "$hive" dev start --nodes 3

say "Creating a bucket through node1 with the standard aws CLI."
if "$hive" aws --node node1 s3api head-bucket --bucket demo >/dev/null 2>&1; then
  echo "     the bucket exists from an earlier demo"
else
  run "$hive" aws --node node1 s3 mb s3://demo
fi

say "Uploading the hive binary through node1. It is stored as two data shards and one parity shard, one per node."
run "$hive" aws --node node1 s3 cp --no-progress "$hive" s3://demo/hive

say "Downloading it through node2 and comparing."
run "$hive" aws --node node2 s3 cp --no-progress s3://demo/hive "$scratch/from-node2"
same "$hive" "$scratch/from-node2"

say "Killing node3 to simulate a crash."
run "$hive" dev kill node3

say "Reads still work: node3's shard is reconstructed from the other two."
run "$hive" aws --node node1 s3 cp --no-progress s3://demo/hive "$scratch/without-node3"
same "$hive" "$scratch/without-node3"

say "Writes still work: the other two nodes hold node3's shards until it returns."
head -c 3000000 /dev/urandom >"$scratch/new"
run "$hive" aws --node node2 s3 cp --no-progress "$scratch/new" s3://demo/written-while-node3-was-dead
echo "     shards pending for node3: $(pending)"

say "Restarting node3."
run "$hive" dev start-node node3

say "Waiting for the automatic handoff of the shards that node3 missed."
for ((i = 0; ; i++)); do
  left=$(pending)
  echo "     pending shards: $left"
  [ "$left" = 0 ] && break
  if ((i == 120)); then
    echo "     not repaired after two minutes" >&2
    false
  fi
  sleep 1
done

say "Reading the new object through node3, which was dead when it was written."
run "$hive" aws --node node3 s3 cp --no-progress s3://demo/written-while-node3-was-dead "$scratch/from-node3"
same "$scratch/new" "$scratch/from-node3"

say "Creating an IAM user and access key through node1, and using the key immediately through node2."
user=demo-$RANDOM$RANDOM
run "$hive" aws --node node1 iam create-user --user-name "$user" --query User.Arn --output text
run "$hive" aws --node node1 iam attach-user-policy --user-name "$user" --policy-arn arn:aws:iam::aws:policy/AmazonS3FullAccess
read -r id secret < <("$hive" aws --node node1 iam create-access-key --user-name "$user" --query 'AccessKey.[AccessKeyId,SecretAccessKey]' --output text)
echo "     key $id"
( # the user's key in place of root's
  eval "$("$hive" dev env --node node2)"
  export AWS_ACCESS_KEY_ID=$id AWS_SECRET_ACCESS_KEY=$secret
  run aws --endpoint-url "$AWS_ENDPOINT_URL" sts get-caller-identity --query Arn --output text
  run aws --endpoint-url "$AWS_ENDPOINT_URL" s3 ls s3://demo
)

# Virtual machines on node2. HIVE_DEMO_GUESTS=no omits them. The daemon reports whether this host supports them (root, taps, QEMU).
reason=$("$hive" status --hive-dir "$dir/node1" --output json | sed -n 's/.*"network": *"\(.*\)".*/\1/p' | head -n 1)
command -v qemu-system-x86_64 >/dev/null || reason=${reason:-qemu-system-x86_64 is not installed}
command -v ssh >/dev/null || reason=${reason:-ssh is not installed}

# login runs a command in the instance through node1.
login() {
  ssh -F none -i "$scratch/key" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR -o ConnectTimeout=20 \
    -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null \
    -o ProxyCommand="$hive instance connect %h --hive-dir $dir/node1" "root@$instance" "$@"
}

# inside prints a command and its output in the instance.
inside() {
  printf '   [%s] # %s\n' "$instance" "$*"
  login "$@" 2>&1 | sed 's/^/     /'
}

# ec2 QUERY COMMAND... prints an EC2 command, runs it through node1 and prints the queried value.
ec2() {
  local query=$1
  shift
  printf '   $ %s aws --node node1 ec2 %s\n' "$hive" "$*" >&2
  "$hive" aws --node node1 ec2 "$@" --query "$query" --output text
}

# world has this machine use a web server in the guest, and the guest one outside of its VPC: a network namespace with an address of its own.
world() {
  local allocation address group server
  say "Running a web server in the instance, behind an Elastic IP address and a security group that allows port 80."
  inside 'mkdir -p /srv/www; echo "hello, world, from $(hostname)" >/srv/www/index.html; httpd -h /srv/www && echo serving'
  read -r allocation address < <(ec2 '[AllocationId,PublicIp]' allocate-address)
  ec2 AssociationId associate-address --allocation-id "$allocation" --instance-id "$instance" | sed 's/^/     /'
  group=$("$hive" aws --node node1 ec2 describe-instances --instance-ids "$instance" --query 'Reservations[0].Instances[0].SecurityGroups[0].GroupId' --output text)
  ec2 Return authorize-security-group-ingress --group-id "$group" --protocol tcp --port 80 --cidr 0.0.0.0/0 | sed 's/^/     /'
  await 60 "the web server is reachable" curl -sf --max-time 3 "http://$address/"
  run curl -s "http://$address/"

  say "Downloading a file in the instance from a server outside its VPC."
  ip netns add "$outside"
  ip link add "hdemo$$" type veth peer name eth0 netns "$outside"
  ip addr add 198.19.53.1/30 dev "hdemo$$"
  ip link set "hdemo$$" up
  ip -n "$outside" addr add 198.19.53.2/30 dev eth0
  ip -n "$outside" link set eth0 up
  ip -n "$outside" route add default via 198.19.53.1
  mkdir "$scratch/outside"
  echo "hello, guest, from 198.19.53.2" >"$scratch/outside/index.html"
  ip netns exec "$outside" python3 -m http.server 80 --directory "$scratch/outside" >/dev/null 2>&1 &
  server=$!
  await 60 "the server responds" login wget -qO /dev/null http://198.19.53.2/
  inside "wget -qO- http://198.19.53.2/"
  kill "$server"
  wait "$server" 2>/dev/null || true

  ec2 Return revoke-security-group-ingress --group-id "$group" --protocol tcp --port 80 --cidr 0.0.0.0/0 | sed 's/^/     /'
  "$hive" aws --node node1 ec2 disassociate-address --public-ip "$address"
  "$hive" aws --node node1 ec2 release-address --allocation-id "$allocation"
}

guests() {
  local image ami key zone vpc volume snapshot find device pid boot of_image
  say "Importing a small Linux disk image, built from the distribution's packages, as an AMI."
  image=${HIVE_GUEST_IMAGE:-$(test/scripts/progress.sh '     building the image' go run -buildvcs=false ./test/guest/mkguest tiny)}
  run "$hive" image import "$image" --name "$user" --boot-mode uefi --hive-dir "$dir/node1"
  ami=$(ec2 'Images[0].ImageId' describe-images --filters "Name=name,Values=$user")

  say "Creating a key pair and launching an instance on node2, through node1."
  key=$user
  (umask 077 && ec2 KeyMaterial create-key-pair --key-name "$key" --key-type ed25519 >"$scratch/key")
  printf '#!/bin/sh\necho "user-data was here" >/root/mark\n' >"$scratch/user-data"
  zone=$(ec2 'AvailabilityZones[1].ZoneName' describe-availability-zones) # each node is in a zone of its own
  instance=$(ec2 'Instances[0].InstanceId' run-instances --image-id "$ami" --instance-type t2.nano --key-name "$key" \
    --user-data "file://$scratch/user-data" --placement "AvailabilityZone=$zone")
  run "$hive" aws --node node3 ec2 wait instance-running --instance-ids "$instance"
  run "$hive" instance list --hive-dir "$dir/node3"
  vpc=$("$hive" aws --node node2 ec2 describe-instances --instance-ids "$instance" --query 'Reservations[0].Instances[0].VpcId' --output text)

  say "Connecting with SSH through node1 to the instance on node2."
  await 240 "SSH is available" login true
  await 60 "user-data has run" login test -s /root/mark
  inside 'cat /root/mark; hostname; uname -sr'

  say "Attaching a second volume to the running instance and writing to it."
  volume=$(ec2 VolumeId create-volume --size 1 --availability-zone "$zone")
  run "$hive" aws --node node1 ec2 wait volume-available --volume-ids "$volume"
  ec2 State attach-volume --volume-id "$volume" --instance-id "$instance" --device /dev/sdf | sed 's/^/     /'
  find="for s in /sys/block/vd*/serial; do [ \"\$(cat \$s)\" = ${volume/-/} ] && d=\${s%/serial} && echo /dev/\${d##*/} && exit; done; exit 1"
  await 60 "the instance detects the volume" login "$find"
  device=$(login "$find")
  inside "mke2fs $device 2>/dev/null >&2; mount $device /mnt; echo 'hello, volume' >/mnt/hello; sync; df -h /mnt | tail -n 1"

  say "Creating a snapshot of the volume while it is in use."
  snapshot=$(ec2 SnapshotId create-snapshot --volume-id "$volume")
  run "$hive" aws --node node2 ec2 wait snapshot-completed --snapshot-ids "$snapshot"

  say "Killing the daemon of node2 while the instance writes to its disk every second."
  login "echo 'while echo tick >>/root/ticks && sync; do sleep 1; done; echo failed >>/root/ticks' >/root/count; setsid sh /root/count >/dev/null 2>&1 </dev/null &"
  boot=$(login cat /proc/sys/kernel/random/boot_id)
  pid=$(guest_processes)
  run "$hive" dev kill node2
  echo "     QEMU is still running: $(guest_processes)"
  run "$hive" dev start-node node2
  await 120 "SSH is available again" login true
  [ "$pid" = "$(guest_processes)" ]
  [ "$boot" = "$(login cat /proc/sys/kernel/random/boot_id)" ]
  await 60 "the writes have resumed" login '[ "$(grep -c tick /root/ticks)" -ge 10 ]'
  inside 'echo "$(grep -c tick /root/ticks) seconds counted, $(grep -c failed /root/ticks) failures"; uptime; cat /mnt/hello'

  world

  say "Terminating the instance and deleting its resources."
  ec2 'TerminatingInstances[0].CurrentState.Name' terminate-instances --instance-ids "$instance" | sed 's/^/     /'
  run "$hive" aws --node node1 ec2 wait instance-terminated --instance-ids "$instance"
  run "$hive" aws --node node2 ec2 wait volume-available --volume-ids "$volume"
  run "$hive" aws --node node2 ec2 delete-volume --volume-id "$volume"
  run "$hive" aws --node node2 ec2 delete-snapshot --snapshot-id "$snapshot"
  of_image=$(ec2 'Images[0].BlockDeviceMappings[0].Ebs.SnapshotId' describe-images --image-ids "$ami")
  run "$hive" aws --node node3 ec2 deregister-image --image-id "$ami"
  run "$hive" aws --node node3 ec2 delete-snapshot --snapshot-id "$of_image"
  run "$hive" aws --node node3 ec2 delete-key-pair --key-name "$key"

  say "Checking that nothing is left on this host."
  await 60 "its network is removed" no_network "$vpc"
  echo "     QEMU processes: $(guest_processes | wc -w)"
  run "$hive" aws --node node1 ec2 describe-volumes --query 'Volumes[].VolumeId' --output text
  [ -z "$(guest_processes)" ]
}

# await SECONDS WHAT COMMAND... repeats COMMAND until it succeeds.
await() {
  local limit=$1 what=$2 began=$SECONDS said=$SECONDS
  shift 2
  echo "     waiting until $what"
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS - said >= 8)); then
      said=$SECONDS
      echo "     still waiting ($((said - began)) s)"
    fi
    if ((SECONDS - began >= limit)); then
      echo "     timed out after $limit seconds" >&2
      return 1
    fi
    sleep 1
  done
}

no_network() { ! ls /run/netns 2>/dev/null | grep -q -- "-$1\$"; }

# guest_processes prints the pids of the cluster's guests.
guest_processes() { pgrep -f "qemu-system-[^ ]* .*$dir/" | tr '\n' ' ' || true; }

if [ "${HIVE_DEMO_GUESTS:-yes}" = no ]; then
  printf '\nNOT SHOWN: instances, volumes and snapshots, because HIVE_DEMO_GUESTS=no.\n'
elif [ -n "$reason" ]; then
  printf '\nNOT SHOWN: instances, volumes and snapshots. They require root, QEMU and ssh: %s\n' "$reason"
else
  guests
fi

say "Showing the cluster status."
run "$hive" status --hive-dir "$dir/node1"

cat <<EOF

Done. The cluster keeps running.

  Use it:    eval "\$($hive dev env)"        then any AWS tool; or: $hive aws s3 ls
  Console:   $hive console --hive-dir $dir/node1
  Inspect:   $hive dev status               $hive dev logs node1
  Stop:      $hive dev stop                 ($hive dev start restarts it with its data)
  Remove:    $hive dev stop --delete
EOF
