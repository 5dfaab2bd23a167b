package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha1" //nolint:gosec // manifests of OVF 1.0 have it
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// member is a file of an appliance.
type member struct {
	name    string
	content []byte
	kind    byte // a tar.Type…; 0: a regular file
	claims  int64
}

// ova writes an .ova, and returns its name. It is alone in its directory.
func ova(t *testing.T, members ...member) string {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, m := range members {
		h := &tar.Header{Name: m.name, Typeflag: m.kind, Size: int64(len(m.content)), Mode: 0o644}
		if m.kind == 0 {
			h.Typeflag = tar.TypeReg
		}
		if m.kind == tar.TypeSymlink || m.kind == tar.TypeLink {
			h.Linkname = "/etc/passwd"
		}
		if m.claims > 0 {
			h.Size = m.claims
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(m.content); err != nil {
			t.Fatal(err)
		}
		if m.claims > 0 { // the archive ends within this file
			break
		}
	}
	if members[len(members)-1].claims == 0 {
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "x.ova")
	if err := os.WriteFile(file, out.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// descriptor describes a machine with disks of 4 MiB, whose files are attached in the order of attached.
func descriptor(attached []int, files ...string) member {
	var refs, disks, items strings.Builder
	for i, name := range files {
		fmt.Fprintf(&refs, `<File ovf:id="file%d" ovf:href="%s"/>`, i, name)
		fmt.Fprintf(&disks, `<Disk ovf:diskId="disk%d" ovf:fileRef="file%[1]d" ovf:capacity="4" ovf:capacityAllocationUnits="byte * 2^20"/>`, i)
	}
	for _, i := range attached {
		fmt.Fprintf(&items, `<Item><rasd:HostResource>ovf:/disk/disk%d</rasd:HostResource><rasd:ResourceType>17</rasd:ResourceType></Item>`, i)
	}
	return member{name: "x.ovf", content: fmt.Appendf(nil, `<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1" xmlns:rasd="http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_ResourceAllocationSettingData">
<References>%s</References><DiskSection><Info/>%s</DiskSection>
<VirtualSystem ovf:id="x"><VirtualHardwareSection><Item><rasd:ResourceType>3</rasd:ResourceType></Item>%s</VirtualHardwareSection></VirtualSystem></Envelope>`,
		&refs, &disks, &items)}
}

func manifest(members ...member) member {
	var text strings.Builder
	for i, m := range members {
		if i%2 == 0 {
			fmt.Fprintf(&text, "SHA256(%s)= %x\n", m.name, sha256.Sum256(m.content))
		} else {
			fmt.Fprintf(&text, "SHA1(%s)= %x\r\n", m.name, sha1.Sum(m.content)) //nolint:gosec // as above
		}
	}
	return member{name: "x.mf", content: []byte(text.String())}
}

func gzipped(t *testing.T, content []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// diskAs returns a raw disk, and its content in a format of qemu-img.
func diskAs(t *testing.T, format, options string) (content, packed []byte) {
	t.Helper()
	src, content := raw(t, 4<<20)
	qemuImg(t, "convert", "-f", "raw", "-O", format, "-o", options, src, src+".packed")
	packed, err := os.ReadFile(src + ".packed")
	if err != nil {
		t.Fatal(err)
	}
	return content, packed
}

func TestADamagedOrHostileApplianceLeavesNothing(t *testing.T) {
	disk := member{name: "d.img", content: bytes.Repeat([]byte("disk"), 1<<18)}
	text := descriptor([]int{0}, "d.img")
	with := func(old, new string) member {
		return member{name: "x.ovf", content: bytes.ReplaceAll(text.content, []byte(old), []byte(new))}
	}
	zip := gzipped(t, disk.content)
	bomb := `<!DOCTYPE x [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;&a;&a;">]><Envelope>&b;</Envelope>`
	for name, c := range map[string]struct {
		want  error
		says  string
		files []member
	}{
		"the disk first":            {ErrAppliance, "first file", []member{disk, text}},
		"no disk":                   {ErrAppliance, "missing", []member{text}},
		"a link":                    {ErrUnsafe, "not a regular file", []member{text, {name: "d.img", kind: tar.TypeSymlink}}},
		"a hard link":               {ErrUnsafe, "not a regular file", []member{text, {name: "d.img", kind: tar.TypeLink}}},
		"a directory":               {ErrUnsafe, "not a regular file", []member{text, {name: "d/", kind: tar.TypeDir}, disk}},
		"an absolute path":          {ErrUnsafe, "/etc/passwd", []member{text, disk, {name: "/etc/passwd"}}},
		"a path upwards":            {ErrUnsafe, "../d.img", []member{text, {name: "../d.img"}}},
		"a path in the descriptor":  {ErrUnsafe, "/dev/sda", []member{with("d.img", "/dev/sda"), disk}},
		"a URL in the descriptor":   {ErrUnsafe, "http:", []member{with("d.img", "http://x/d.img"), disk}},
		"two files of one name":     {ErrAppliance, "two files", []member{text, disk, disk}},
		"a cut archive":             {ErrAppliance, "truncated", []member{text, {name: "d.img", content: disk.content, claims: 8 << 20}}},
		"a huge size":               {ErrAppliance, "", []member{text, {name: "d.img", claims: 1 << 62}}},
		"a huge descriptor":         {ErrSize, "maximum", []member{{name: "x.ovf", claims: 1 << 40}}},
		"no XML":                    {ErrAppliance, "descriptor", []member{{name: "x.ovf", content: []byte("hello")}, disk}},
		"an XML bomb":               {ErrAppliance, "descriptor", []member{{name: "x.ovf", content: []byte(bomb)}, disk}},
		"deep XML":                  {ErrAppliance, "descriptor", []member{{name: "x.ovf", content: []byte(strings.Repeat("<a>", 1<<20))}, disk}},
		"two machines":              {ErrAppliance, "multiple virtual machines", []member{with("</Envelope>", "<VirtualSystem/></Envelope>"), disk}},
		"a huge capacity":           {ErrSize, "16 TiB", []member{with(`capacity="4"`, `capacity="99999999"`), disk}},
		"a strange unit":            {ErrSize, "unit", []member{with("byte * 2^20", "furlong"), disk}},
		"a disk in chunks":          {ErrAppliance, "chunks", []member{with(`href=`, `chunkSize="9" ovf:href=`), disk}},
		"a difference to a parent":  {ErrUnsafe, "snapshots", []member{with(`ovf:capacity=`, `ovf:parentRef="d" ovf:capacity=`), disk}},
		"a wrong checksum":          {ErrAppliance, "SHA256 checksum", []member{text, {name: "x.mf", content: fmt.Appendf(nil, "SHA256(d.img)= %064x", 7)}, disk}},
		"another descriptor":        {ErrAppliance, "x.ovf", []member{text, {name: "x.mf", content: fmt.Appendf(nil, "SHA1(x.ovf)= %040x", 7)}, disk}},
		"a cut disk":                {ErrAppliance, "corrupt", []member{text, {name: "d.img", content: zip[:len(zip)/2]}}},
		"more than fits a capacity": {ErrSize, "larger than", []member{text, {name: "d.img", content: gzipped(t, make([]byte, 100<<20))}}},
		"an empty archive":          {ErrAppliance, "", []member{{name: "x.ovf"}}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			disks, err := Unpack(t.Context(), ova(t, c.files...), dir, nil)
			if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) || disks != nil {
				t.Errorf("%v, %v", disks, err)
			}
			if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
				t.Errorf("left: %v, %v", left, err)
			}
		})
	}
}

func TestUnpackingEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	dir := t.TempDir()
	_, err := Unpack(ctx, ova(t, descriptor(nil, "d.img"), member{name: "d.img", content: make([]byte, 4<<20)}), dir, func(int64, int64) { cancel() })
	if left, bad := os.ReadDir(dir); !errors.Is(err, context.Canceled) || bad != nil || len(left) != 0 {
		t.Errorf("%v, left %v, %v", err, left, bad)
	}
}

// The archives of other systems come from tar, with the names of its present directory.
func TestAnArchiveOfTarIsAnAppliance(t *testing.T) {
	dir := t.TempDir()
	text, disk := descriptor([]int{0}, "d.img"), bytes.Repeat([]byte{1}, 4<<20)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "x.ovf"), text.content, 0o600), os.WriteFile(filepath.Join(dir, "d.img"), disk, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"gnu", "ustar", "pax"} {
		cmd := exec.CommandContext(t.Context(), "tar", "--format="+format, "-cf", "x.ova", "./x.ovf", "./d.img")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		disks, err := Unpack(t.Context(), filepath.Join(dir, "x.ova"), t.TempDir(), nil)
		if err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		if got, err := os.ReadFile(disks[0]); err != nil || !bytes.Equal(got, disk) {
			t.Errorf("%s: %d bytes, %v", format, len(got), err)
		}
	}
}

func FuzzADescriptor(f *testing.F) {
	f.Add(descriptor([]int{0}, "d.img").content)
	f.Fuzz(func(t *testing.T, content []byte) {
		disks, err := readOVF(content)
		if (err == nil) != (len(disks) > 0) {
			t.Errorf("%v, %v", disks, err)
		}
		for _, d := range disks {
			if d.capacity <= 0 || d.capacity > MaxSize || strings.ContainsAny(d.name, "/\x00") {
				t.Errorf("%+v", d)
			}
		}
	})
}
