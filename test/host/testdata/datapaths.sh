source "$(dirname "$0")/lib.sh"

create_host
power_on
install_package
on_host 'systemctl start openvswitch-switch'
set_up 2

# transfer FROM TO ADDRESS sends 1 MiB by TCP between two guests. ADDRESS is the receiver's private one.
transfer() {
  on "$2" 'nc -l -p 9000 -e dd of=/tmp/received >/dev/null 2>&1 &'
  await on "$1" "nc $3 9000 -e head -c 1048576 /dev/zero"
  await on "$2" 'test $(wc -c </tmp/received) = 1048576'
}

step 'A tagged VLAN'
on_host 'hive cluster settings network.encrypted=true && hive node cordon node1'
vpc=$(aws ec2 describe-vpcs --query 'Vpcs[0].VpcId')
subnet=$(aws ec2 create-subnet --vpc-id "$vpc" --cidr-block 172.31.240.0/24 --availability-zone eu-west-1a \
  --query Subnet.SubnetId)
on_host hive network bridge add "$subnet" --interface lan --vlan 40 --range 172.31.240.100-150 --gateway 172.31.240.1
aws ec2 authorize-security-group-ingress --group-name default --protocol all --cidr 172.31.240.0/24 >/dev/null
bridged=$(describe "$(launch "$image" t2.nano --subnet-id "$subnet")" PrivateIpAddress)
# The switch has the VLAN's only other address, from which it relays SSH.
on_host "ip -n switch link add link switch name vlan up type vlan id 40
  ip -n switch address add 172.31.240.1/24 dev vlan
  ip -n switch address add 192.0.2.60/24 dev switch
  systemd-run ip netns exec switch socat tcp-listen:22,fork tcp:$bridged:22"
first=192.0.2.60
await on $first true
expect 'the SSH client' '172.31.240.1 *' "$(on $first 'echo $SSH_CONNECTION')"

step "Open vSwitch's kernel datapath and the kernel's WireGuard"
on_host 'hive cluster settings network.driver=openvswitch && hive node uncordon node1 && hive node cordon node2'
id=$(launch "$image" t2.nano)
second=$(booted "$id")
transfer $first "$second" "$(describe "$id" PrivateIpAddress)"
transfer "$second" $first "$bridged"
expect "Open vSwitch's datapath" 'system@ovs-system:*lookups: hit:[1-9]*' "$(on_host ovs-dpctl show)"
expect 'WireGuard links that received over 1 MiB' 2 \
  "$(on_host ip -all netns exec ip -s link show type wireguard | awk '/RX:/ { getline; n += $1 > 2^20 } END { print n }')"
