//go:build system && clients

package test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"hive/node/admin"
	"hive/test/guest"
	"hive/test/rig"
	"hive/vm/image/vma/vmatest"
)

// month is a site of three hosts, whose operator works on a fourth.
type month struct {
	*endpointSite
	lab      *lab
	mail     mailbox
	instance string
	data     []byte // the start of the machine's second disk
}

// TestTheFirstMonth follows the manual from the import of a machine to its restore.
//
//hive:test clients 5m mailpit
func TestTheFirstMonth(t *testing.T) {
	m := &month{endpointSite: newEndpointSite(t, 3), data: make([]byte, 4<<20)}
	rand.Read(m.data)
	m.mail = newMailbox(t, m.addr(m.client), m.wrap(m.client), "--smtp-require-starttls")
	m.lab = newLab(t, 3, m.options, func(o *rig.Options) {
		o.Zones = 1
		o.Init = []string{"--cluster-name", "cloud.example.com", "--floating-address", m.floating, "--address-pool", m.net + ".32/28"}
		o.Env = func(int) []string { return []string{"SSL_CERT_FILE=" + m.mail.dir + "/mail.pem"} }
	})
	m.lab.keyFile = m.dir + "/key"
	m.env = slices.Concat(m.env, m.lab.k.env(), []string{"HIVE=" + program(t), "HIVE_DIR=" + m.lab.Nodes[0].Dir,
		"AWS_CA_BUNDLE=" + m.lab.CA, "AWS_ENDPOINT_URL=https://cloud.example.com:9999"})
	m.awaitHolder(-1)
	m.startResolver()

	m.run("hive alert configure --email ops@example.com --smtp-from cloud@example.com --smtp-url smtp://cloud:p%40ssword@" +
		m.mail.ip + ":1025")
	m.mail.await(t, "test")
	m.moveIn()
	m.useNames()
	m.scheduleBackups()
	m.loseDisk()
	m.restore()
	m.await(`"$HIVE" usage --csv`, `vcpu_hours.*\n\d{4}-`)
	m.lab.terminateAll(t)
	m.loseQuorum()
}

func (m *month) run(script string) string {
	m.t.Helper()
	out, err := m.try(`hive() { "$HIVE" "$@"; }
		aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" --output text "$@"; }
		` + script)
	must(m.t, err)
	return strings.TrimSpace(out)
}

func (m *month) moveIn() {
	t := m.t
	sh(t, m.dir, "qemu-img convert -O raw "+guest.Tiny(t)+" root.raw")
	root, err := os.ReadFile(m.dir + "/root.raw")
	must(t, err)
	disk := func(name string, content []byte) vmatest.Disk {
		return vmatest.Disk{Name: name, SectionReader: io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))}
	}
	archive, err := vmatest.Archive(`bios: ovmf
boot: order=virtio0
cores: 1
memory: 512
name: web
virtio0: local-lvm:vm-100-disk-0
virtio1: local-lvm:vm-100-disk-1
`, disk("drive-virtio0", root), disk("drive-virtio1", m.data))
	must(t, err)
	m.write("vzdump-qemu-100.vma", string(archive))
	m.instance = m.run(`umask 077; aws ec2 create-key-pair --key-name lab --key-type ed25519 --query KeyMaterial >key
		aws ec2 enable-ebs-encryption-by-default >/dev/null
		gzip -1 <vzdump-qemu-100.vma | hive instance import - --key-name lab`)
	m.instance = m.instance[strings.LastIndex(m.instance, "\n")+1:] // after the progress
	m.checkMachine()
	m.lab.on(t, m.instance, "echo order 7 >/root/orders; sync")
}

func (m *month) checkMachine() {
	m.lab.booted(m.t, m.instance)
	got := m.lab.on(m.t, m.instance, "ls -d /sys/firmware/efi; nproc; dd if=/dev/vdb bs=1M count=4 | sha256sum")
	if want := fmt.Sprintf("/sys/firmware/efi\n1\n%x  -\n", sha256.Sum256(m.data)); got != want {
		m.t.Errorf("%s has %q, want %q", m.instance, got, want)
	}
}

// useNames reaches a load balancer from outside and the API from the guest, both by name.
func (m *month) useNames() {
	balancer := m.run(`aws ec2 authorize-security-group-ingress --group-name default --protocol tcp --port 80 --cidr 0.0.0.0/0 >/dev/null
		aws elbv2 create-load-balancer --name web --query 'LoadBalancers[0].LoadBalancerArn' \
			--subnets $(aws ec2 describe-subnets --query 'Subnets[].SubnetId')`)
	name := m.run(`aws elbv2 create-listener --load-balancer-arn ` + balancer + ` --protocol HTTP --port 80 >/dev/null \
			--default-actions 'Type=fixed-response,FixedResponseConfig={StatusCode=200,MessageBody=welcome}'
		aws elbv2 describe-load-balancers --query 'LoadBalancers[0].DNSName'`)
	m.await("curl -fsS -m 5 http://"+name, "welcome")
	link := m.run(`{ aws elbv2 delete-load-balancer --load-balancer-arn ` + balancer + `
		aws s3 mb s3://shared; echo hello | aws s3 cp - s3://shared/note; } >/dev/null; aws s3 presign s3://shared/note`)
	// The guest has no TLS client.
	if got := m.lab.on(m.t, m.instance, "wget -qO- '"+strings.Replace(link, "https", "http", 1)+"'"); got != "hello\n" {
		m.t.Errorf("the guest reads %q from %s", got, link)
	}
}

func (m *month) scheduleBackups() {
	m.await(`"$HIVE" status`, "no scheduled backup")
	m.run(`hive backup key >backup.key; mkdir backups; hive backup schedule --every 1h --keep 24 --data --to "$PWD/backups"`)
	m.await(`"$HIVE" backup browse --key backup.key`, "instance.*"+m.instance)
}

func (m *month) loseDisk() {
	disk := m.dir + "/disk"
	must(m.t, os.Mkdir(disk, 0o700))
	m.hive(m.lab.Nodes[1], "disk", "add", disk)
	must(m.t, os.Rename(disk, disk+".pulled"))
	if text := m.mail.await(m.t, disk); !strings.Contains(text, "FIRING") {
		m.t.Errorf("the mail says %q", text)
	}
	m.hive(m.lab.Nodes[1], "disk", "remove", disk, "--yes")
	m.mail.await(m.t, "RESOLVED")
	m.await("curl -fsS 'http://"+m.mail.ip+":8025/api/v1/search?query="+disk+"'", `"messages_count":2,`)
}

func (m *month) restore() {
	m.lab.terminateAll(m.t)
	var job admin.RestoreJob
	hiveJSON(m.t, m.lab.Nodes[2], &job, "backup", "restore-resource", "instance", "web", "--key", m.dir+"/backup.key")
	m.instance = job.Restored
	m.checkMachine()
	if got := m.lab.on(m.t, m.instance, "cat /root/orders"); got != "order 7\n" {
		m.t.Errorf("the restored instance has the orders %q", got)
	}
	if got := m.run("aws ec2 describe-volumes --query 'Volumes[].Encrypted'"); got != "True\tTrue" {
		m.t.Errorf("the volumes' encryption is %q", got)
	}
}

func (m *month) loseQuorum() {
	must(m.t, m.lab.Nodes[0].Kill())
	must(m.t, m.lab.Nodes[1].Kill())
	m.t.Log(m.mail.await(m.t, "FIRING"))
	must(m.t, m.lab.StartAll(soon(m.t)))
	m.t.Log(m.mail.await(m.t, "RESOLVED"))
}
