#!/usr/bin/env bash
# Usage: make-0.3.0.sh HIVE. How five-0.3.0.tgz and backup-0.3.0.tgz were written, as root, by the binary of 0.3.0.
# The five nodes run no guests, so that their directories open on any host. The DB instance stays in the status creating.
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --pid --kill-child --mount-proc bash "$0" "$@"
ip link set lo up
mount -t tmpfs tmpfs /run
hive=$1 here=$(realpath "$(dirname "$0")") net=127.179.5
cd "$(mktemp -d)"
export HIVE_DIR=$PWD/node1 AWS_DEFAULT_REGION=eu-west-1 AWS_ENDPOINT_URL=http://$net.1:9999
export AWS_ACCESS_KEY_ID=AKIARELEASED000000001 AWS_SECRET_ACCESS_KEY=released-secret-key-0123456789abcdefghij
mkdir node5
mount -t tmpfs -o size=1g,mode=0700 tmpfs node5
trap 'jobs -pr | xargs -r kill -9; wait; umount node5; rm -rf "$PWD"' EXIT

await() { for _ in {1..30}; do "$@" >/dev/null 2>&1 && return; sleep 1; done; "$@"; }
zones=(- a b c a b a)
node() { "$hive" "${@:2}" --region eu-west-1 --az "eu-west-1${zones[$1]}" --node "node$1" --hive-dir "$PWD/node$1" \
  --bind "$net.$1" --cap "${caps:-api,s3,ebs,nats}" --foreground --output json >"out$1" 2>"log$1" & }
node 1 init --nodes 5 --account 111122223333 --access-key "$AWS_ACCESS_KEY_ID" --secret-key "$AWS_SECRET_ACCESS_KEY"
await "$hive" index list
for i in 2 3 4 5; do node $i join --host "$net.1:8443" --token "$(grep -om1 'hive1\.[a-z0-9]*' out1)"; done
await aws s3 ls
"$hive" cluster settings index.replicas=3 >/dev/null
# Auto Scaling and RDS need a host for their instance types. It is lost afterward.
caps=ec2,vpc node 6 join --host "$net.1:8443" --token "$("$hive" token create | grep -om1 'hive1\.[a-z0-9]*')"
await bash -c 'aws ec2 describe-instance-type-offerings | grep t3.nano'

# A blank disk stands in for PostgreSQL's image.
admin() { curl -sS --fail-with-body --unix-socket node1/admin.sock -X POST "http://hive/v1/rds$1" "${@:2}"; }
admin ''
disk=$(admin /aws/ebs/snapshots --json '{"VolumeSize": 1}' | grep -o 'snap-[0-9a-f]*')
admin "/aws/ebs/snapshots/completion/$disk" -H 'x-amz-ChangedBlocksCount: 0'
admin /aws/ec2/ -d 'Action=RegisterImage&Version=2016-11-15&Name=postgres/17.0/x86_64/blank&Architecture=x86_64' \
  -d 'VirtualizationType=hvm&RootDeviceName=/dev/xvda&BlockDeviceMapping.1.DeviceName=/dev/xvda' \
  -d "BlockDeviceMapping.1.Ebs.SnapshotId=$disk"
python3 "$here/fill.py" $net.1 | python3 "$here/fill-0.2.0.py" $net.2 | python3 "$here/fill-0.3.0.py" $net.3 >made.json
kill -9 $!
await "$hive" node remove node6 --yes

settled() { ! "$hive" index list | grep -E 'moving|creating|splitting|filling|unavailable'; }
for at in released/size/4096 +queues/queue-8; do
  await "$hive" index split index-0 --at $at
  await settled
done

# An object that is written while a node is full is a narrow blob.
aws s3 mb s3://narrow
fallocate -l $(($(df -B1 --output=avail node5 | tail -n 1) - (20 << 20))) node5/filler
await bash -c "$hive status | grep -i full"
head -c 30000 /dev/zero | aws s3 cp - s3://narrow/zeros
rm node5/filler

"$hive" backup key >backup.key
"$hive" backup create --data --to "$PWD/backups"
"$hive" index list
jobs -pr | xargs kill -9
wait
tar -czf "$here/five-0.3.0.tgz" --exclude=admin.sock --exclude=hive.pid node[1-5] made.json
tar -czf "$here/backup-0.3.0.tgz" backups backup.key made.json
