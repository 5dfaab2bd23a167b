package fsm

import "slices"

// Hardware selects the emulated devices of an instance. The zero value is virtio without CD-ROM drives. It never
// changes while the instance runs, so both sides of a migration derive the same devices from it.
type Hardware struct {
	SATA   bool `cbor:"1,keyasint,omitempty"`
	E1000  bool `cbor:"2,keyasint,omitempty"`
	CDROM  bool `cbor:"3,keyasint,omitempty"` // the drives are added with the first medium, and remain
	HyperV bool `cbor:"4,keyasint,omitempty"` // the enlightenments for Windows
	// Seed names the program for which the guest gets a NoCloud seed disk; "": it gets none.
	Seed string `cbor:"5,keyasint,omitempty"`
}

// Programs that read a seed disk.
const (
	SeedCloudInit = "cloud-init"
	SeedNuageinit = "nuageinit" // FreeBSD's
)

// CDROMDrive returns the number of the CD-ROM drive with a device name. ok is false for the name of a disk.
func CDROMDrive(device string) (drive int, ok bool) {
	drive = slices.Index([]string{"/dev/sr0", "/dev/sr1"}, device)
	return drive, drive >= 0
}

// IsCDROM reports whether a device name is that of a CD-ROM drive.
func IsCDROM(device string) bool {
	_, ok := CDROMDrive(device)
	return ok
}

// InCDROM reports whether the volume is the medium of a CD-ROM drive.
func (x Volume) InCDROM() bool { return x.Attachment != nil && IsCDROM(x.Attachment.Device) }

// HotPlugs reports whether a volume with a device name can be attached and detached while the instance runs.
func (h Hardware) HotPlugs(device string) bool {
	if IsCDROM(device) {
		return h.CDROM
	}
	return !h.SATA
}
