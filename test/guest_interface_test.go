//go:build system

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// interfaceMoves plugs a second interface into a running guest, unplugs it and plugs it in again. The following parts keep it.
func interfaceMoves(t *testing.T, l *lab) {
	a, b := l.describe(t, l.a.id), l.describe(t, l.b.id)
	made, err := l.via(1).CreateNetworkInterface(soon(t), &ec2.CreateNetworkInterfaceInput{SubnetId: a.SubnetId})
	must(t, err)
	n := *made.NetworkInterface
	attachment := l.attachInterface(t, n, l.a.id)
	dev := l.netDevice(t, l.a.id, *n.MacAddress)
	out := l.on(t, l.a.id, fmt.Sprintf(`printf '#!/bin/sh\n[ "$1" != bound ] || ip addr add $ip/32 dev $interface\n' >/tmp/dhcp && chmod +x /tmp/dhcp &&
		ip link set %[1]s up && udhcpc -f -q -n -t 10 -T 1 -i %[1]s -s /tmp/dhcp 2>&1 && ip -o addr show dev %[1]s`, dev))
	if !strings.Contains(out, *n.PrivateIpAddress+"/32") {
		t.Errorf("DHCP on the second interface: %s", out)
	}
	l.waitSh(t, l.a.id, "an answer by the second interface", fmt.Sprintf("ping -c 1 -W 5 -I %s %s", dev, *b.PrivateIpAddress))
	macs := l.on(t, l.a.id, `wget -q -O - http://169.254.169.254/latest/meta-data/network/interfaces/macs/ || :`)
	if macs != "" && !strings.Contains(macs, *n.MacAddress) { // it is empty where tokens are required
		t.Errorf("the metadata service tells %q", macs)
	}

	_, err = l.via(2).DetachNetworkInterface(soon(t), &ec2.DetachNetworkInterfaceInput{AttachmentId: &attachment})
	must(t, err)
	waitFor(t, *n.NetworkInterfaceId+" detached", func() error {
		if now := l.nic(t, n); now.Status != types.NetworkInterfaceStatusAvailable {
			return fmt.Errorf("it is %s", now.Status)
		}
		return nil
	})
	l.waitSh(t, l.a.id, "the device gone", "[ ! -e /sys/class/net/"+dev+" ]")

	attachment = l.attachInterface(t, n, l.a.id)
	l.netDevice(t, l.a.id, *n.MacAddress)
	_, err = l.via(3).ModifyNetworkInterfaceAttribute(soon(t), &ec2.ModifyNetworkInterfaceAttributeInput{
		NetworkInterfaceId: n.NetworkInterfaceId, Attachment: &types.NetworkInterfaceAttachmentChanges{AttachmentId: &attachment, DeleteOnTermination: aws.Bool(true)},
	})
	must(t, err)
}

func (l *lab) nic(t *testing.T, n types.NetworkInterface) types.NetworkInterface {
	t.Helper()
	client, _ := l.alive()
	out, err := client.DescribeNetworkInterfaces(soon(t), &ec2.DescribeNetworkInterfacesInput{NetworkInterfaceIds: []string{*n.NetworkInterfaceId}})
	must(t, err)
	return out.NetworkInterfaces[0]
}

// attachInterface attaches an interface to a running instance and returns the attachment's id.
func (l *lab) attachInterface(t *testing.T, n types.NetworkInterface, instance string) string {
	t.Helper()
	client, _ := l.alive()
	out, err := client.AttachNetworkInterface(soon(t), &ec2.AttachNetworkInterfaceInput{
		NetworkInterfaceId: n.NetworkInterfaceId, InstanceId: &instance, DeviceIndex: aws.Int32(1),
	})
	must(t, err)
	waitFor(t, *n.NetworkInterfaceId+" attached", func() error {
		if now := l.nic(t, n); now.Attachment == nil || now.Attachment.Status != types.AttachmentStatusAttached {
			return fmt.Errorf("%+v", now.Attachment)
		}
		return nil
	})
	return *out.AttachmentId
}

// netDevice waits for the interface with a MAC in a guest and returns its name there.
func (l *lab) netDevice(t *testing.T, instance, mac string) string {
	t.Helper()
	find := fmt.Sprintf(`for d in /sys/class/net/*; do [ "$(cat $d/address)" = %s ] && echo ${d##*/} && exit; done; exit 1`, mac)
	l.waitSh(t, instance, "the interface "+mac, find)
	return strings.TrimSpace(l.on(t, instance, find))
}

// macs lists the MACs of a guest's interfaces in the order in which it has found them.
func (l *lab) macs(t *testing.T, instance string) string {
	t.Helper()
	return l.on(t, instance, `for i in $(cat /sys/class/net/*/ifindex | sort -n); do for d in /sys/class/net/*; do [ "$(cat $d/ifindex)" = $i ] && cat $d/address; done; done; true`)
}
