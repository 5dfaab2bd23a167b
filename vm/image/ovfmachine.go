package image

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"hive/internal/textfile"
	"hive/internal/words"
)

// ovfHardware is the part of a descriptor that sizes an instance. The firmware is in the vendors' extensions.
type ovfHardware struct {
	System struct {
		ID    string `xml:"id,attr"`
		Name  string
		Items []struct{ ResourceType, ResourceSubType, VirtualQuantity, AllocationUnits string } `xml:"VirtualHardwareSection>Item"`
		OS    struct {
			VMware     string `xml:"osType,attr"`
			VirtualBox string `xml:"OSType"`
		} `xml:"OperatingSystemSection"`
		VMware []struct {
			Key   string `xml:"key,attr"`
			Value string `xml:"value,attr"`
		} `xml:"VirtualHardwareSection>Config"`
		VirtualBox struct {
			Type string `xml:"type,attr"`
		} `xml:"Machine>Hardware>Firmware"`
	} `xml:"VirtualSystem"`
}

// Resource types of CIM_ResourceAllocationSettingData.
const (
	resourceCPU    = 3
	resourceMemory = 4
)

func readHardware(descriptor []byte) (Hardware, error) {
	var x ovfHardware
	if err := textfile.UnmarshalXML(descriptor, &x); err != nil {
		return Hardware{}, err
	}
	s, config := x.System, settings{}
	for _, c := range s.VMware {
		config[c.Key] = c.Value
	}
	h := Hardware{
		Name: cmp.Or(s.Name, s.ID), SecureBoot: config.is("bootOptions.efiSecureBootEnabled", "true"),
		Windows: strings.HasPrefix(strings.ToLower(s.OS.VMware+s.OS.VirtualBox), "win"), SATA: true, E1000: true,
	}
	if firmware := strings.ToLower(config["firmware"] + s.VirtualBox.Type); firmware != "" {
		h.BootMode = bootMode(strings.HasPrefix(firmware, "efi"))
	}
	units := strings.NewReplacer("MegaBytes", "byte*2^20", "GigaBytes", "byte*2^30")
	for _, item := range s.Items {
		h.TPM = h.TPM || item.ResourceSubType == "vmware.vtpm"
		switch count(item.ResourceType) {
		case resourceCPU:
			h.VCPUs = cmp.Or(h.VCPUs, count(item.VirtualQuantity))
		case resourceMemory:
			if size, err := capacityOf(item.VirtualQuantity, units.Replace(item.AllocationUnits)); err == nil {
				h.MemoryMiB = cmp.Or(h.MemoryMiB, size>>20)
			}
		}
	}
	return h, nil
}

func (o opening) openOVA(ctx context.Context, file, name string) error {
	f, err := o.openFile(file, 0)
	if err != nil {
		return err
	}
	a, err := readAppliance(f)
	if err != nil {
		return err
	}
	if o.Hardware, err = readHardware(a.descriptor); err != nil {
		return err
	}
	disks, err := Unpack(ctx, file, o.temp, o.step("unpacking "+name))
	for n, disk := range disks {
		if err := o.addDisk(ctx, disk, fmt.Sprintf("disk %d of %s", n+1, name)); err != nil {
			return err
		}
	}
	return err
}

// openOVF opens an appliance whose files are in a directory.
func (o opening) openOVF(ctx context.Context, file string) error {
	a, err := readUnpacked(file)
	if err != nil {
		return err
	}
	if o.Hardware, err = readHardware(a.descriptor); err != nil {
		return err
	}
	for _, d := range a.disks {
		disk, err := beside(file, d.name)
		if err != nil {
			return err
		}
		f, err := o.openFile(disk, 0)
		if err != nil {
			return err
		}
		var done int64
		read := func(n int64) { done += n; o.Progress("verifying "+words.Printable(d.name), done, a.files[d.name]) }
		if err := a.verify(d.name, &countingReader{ctx: ctx, r: f, read: read}); err != nil {
			return err
		}
		if err := o.addFiles(ctx, disk); err != nil {
			return err
		}
	}
	return nil
}

// readUnpacked is readAppliance for a descriptor's directory.
func readUnpacked(file string) (a *appliance, err error) {
	a = &appliance{files: map[string]int64{}}
	entries, err := os.ReadDir(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // otherwise it is gone
			a.files[e.Name()] = info.Size()
		}
	}
	if a.descriptor, err = readDescription(file); err != nil {
		return nil, err
	}
	if a.disks, err = readOVF(a.descriptor); err != nil {
		return nil, err
	}
	for i, d := range a.disks {
		a.disks[i].name = a.resolve(d.name)
	}
	manifest := strings.TrimSuffix(file, filepath.Ext(file)) + ".mf"
	text, err := readDescription(manifest)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sums, err := readManifest(manifest, text)
	return a, cmp.Or(err, a.assign(sums), a.verify(filepath.Base(file), bytes.NewReader(a.descriptor)))
}
