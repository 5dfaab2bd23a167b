//go:build system

package image_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"hive/vm/image"
	"hive/vm/image/vma/vmatest"
)

const proxmoxConfig = `boot: order=ide2;scsi1
cores: 2
sockets: 2
memory: current=3072
name: web
bios: ovmf
efidisk0: local:100/vars.raw,efitype=4m
ide2: none,media=cdrom
scsi0: local-lvm:data.raw,size=1M
scsi1: local:100/root.qcow2,size=3M
scsihw: virtio-scsi-single

[before-upgrade]
memory: 1
`

const machineFiles = `
qemu-img convert -O qcow2 root.raw root.qcow2
qemu-img convert -O qcow2 -c root.raw packed.qcow2
qemu-img convert -O vmdk -o subformat=monolithicFlat root.raw 'my web.vmdk'
sed -i 's/FLAT \(".*"\) 0/VMFS \1/; s/$/\r/' 'my web.vmdk'
qemu-img convert -O vmdk -o subformat=twoGbMaxExtentSparse data.raw data.vmdk
qemu-img convert -O vmdk -o subformat=streamOptimized root.raw root.vmdk
qemu-img create -q -f vmdk -F vmdk -b data.vmdk -o subformat=twoGbMaxExtentSparse delta.vmdk
gzip -k web.vma; head -c -512 web.vma >cut.vma; head -c $(grep -abo VMAE web.vma | tail -1 | cut -d: -f1) web.vma >short.vma
cat >web.vmx <<END
displayName = "web"
numvcpus = "4"
memSize = "3072"
firmware = "efi"
ide0:0.present = "TRUE"
ide0:0.fileName = "/vmfs/volumes/other/data.vmdk"
scsi0:0.present = "TRUE"
scsi0:0.fileName = "my web.vmdk"
scsi0:1.present = "FALSE"
scsi0:1.fileName = "removed.vmdk"
END
cat >web.ovf <<END
<Envelope><References><File ovf:id="a" ovf:href="root.vmdk"/><File ovf:id="b" ovf:href="data.raw"/></References>
<DiskSection><Disk diskId="a" fileRef="a" capacity="9999999"/><Disk diskId="b" fileRef="b" capacity="9999999"/></DiskSection>
<VirtualSystem ovf:id="web"><VirtualHardwareSection><vmw:Config vmw:key="firmware" vmw:value="efi"/>
<Item><rasd:ResourceType>3</rasd:ResourceType><rasd:VirtualQuantity>4</rasd:VirtualQuantity></Item>
<Item><ResourceType>4</ResourceType><VirtualQuantity>3</VirtualQuantity><AllocationUnits>byte * 2^30</AllocationUnits></Item>
</VirtualHardwareSection></VirtualSystem></Envelope>
END
sha256sum web.ovf root.vmdk data.raw >web.mf; tar cf web.ova web.ovf web.mf root.vmdk data.raw
cp web.ovf wrong.ovf; sha256sum root.raw | sed s/raw/vmdk/ >wrong.mf
mkdir sub; sed 's|"my|"../my|' 'my web.vmdk' >sub/up.vmdk; cp 'my web.vmdk' sub/link.vmdk; ln -s '../my web-flat.vmdk' sub
sed 's/RW /RW 9/' 'my web.vmdk' >long.vmdk; cp 'my web.vmdk' guest.raw
`

func readMachine(t *testing.T, names string) (m *image.Machine, disks [][]byte, err error) {
	quiet := func(string, int64, int64) {}
	if m, err = (image.Opener{Scratch: t.TempDir(), Progress: quiet}).Open(t.Context(), strings.Split(names, ",")...); err != nil {
		return nil, nil, err
	}
	for _, d := range m.Disks {
		disks = append(disks, make([]byte, d.Size))
	}
	err = m.Blocks(t.Context(), func(b image.Block) error { copy(disks[b.Disk][b.Index*image.BlockSize:], b.Data); return nil }, quiet)
	return m, disks, errors.Join(err, m.Close())
}

func TestMachinesOfOtherHypervisorsAreRead(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name string, data []byte, err error) {
		if err := errors.Join(err, os.WriteFile(name, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var want [][]byte
	var saved []vmatest.Disk
	for i, name := range []string{"root", "data", "vars"} {
		data := make([]byte, (3-i)<<20+64<<10)
		_, err := rand.NewChaCha8([32]byte{byte(i)}).Read(data)
		clear(data[5000:700_000])
		write(name+".raw", data, err)
		content := io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
		want, saved = append(want, data), append(saved, vmatest.Disk{Name: "drive-" + []string{"scsi1", "scsi0", "efidisk0"}[i], SectionReader: content})
	}
	archive, err := vmatest.Archive(proxmoxConfig, saved...)
	write("web.vma", archive, err)
	write("100.conf", []byte(proxmoxConfig), nil)
	if out, err := exec.Command("sh", "-ec", machineFiles).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	proxmox := image.Hardware{Name: "web", VCPUs: 4, MemoryMiB: 3072, BootMode: "uefi"}
	vmware := proxmox
	vmware.SATA, vmware.E1000 = true, true
	for names, hardware := range map[string]image.Hardware{
		"web.vma": proxmox, "web.vma.gz": proxmox, "100.conf,vars.raw,data.raw,root.qcow2": proxmox,
		"web.vmx": vmware, "web.ovf": vmware, "web.ova": vmware, "my web.vmdk,data.raw": {}, "packed.qcow2,data.vmdk": {},
	} {
		m, disks, err := readMachine(t, names)
		if err != nil || !slices.EqualFunc(disks, want[:2], bytes.Equal) {
			t.Errorf("%s: the disks differ: %v", names, err)
		} else if m.Hardware != hardware || hardware == proxmox && !bytes.Equal(m.Variables, want[2]) {
			t.Errorf("%s: %+v with %d bytes of variables", names, m.Hardware, len(m.Variables))
		}
	}
	for names, words := range map[string]string{
		"cut.vma": "truncated", "short.vma": "truncated", "long.vmdk": "truncated", "delta.vmdk": "snapshot",
		"wrong.ovf": "checksum", "sub/up.vmdk": "same directory", "sub/link.vmdk": "same directory",
		"guest.raw": "not allowed", "100.conf,root.qcow2": "pvesm path",
	} {
		if _, _, err := readMachine(t, names); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v, want %q", names, err, words)
		}
	}
}
