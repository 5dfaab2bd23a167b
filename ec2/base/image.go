package base

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/fsm"
)

// Architectures and boot modes of images.
const (
	ArchX86  = "x86_64"
	ArchARM  = "arm64"
	BootUEFI = "uefi"
	BootBIOS = "legacy-bios"
)

// SnapshotSpec describes a snapshot that is written block by block.
type SnapshotSpec struct {
	Description string
	Size        int64         // GiB
	Parent      *fsm.Snapshot // the initial content; nil means zeroes
	Encrypted   bool
	Public      bool   // for a public image, so encryption by default does not apply
	Key         string // the KMS key as a request names it; "" means the parent's or the default
}

// SnapshotFactory returns the command that creates a pending snapshot and its hidden volume.
type SnapshotFactory func(SnapshotSpec) (*fsm.CreateSnapshot, error)

// Devices of the root volume that a request does not name.
const DefaultRootDevice = "/dev/sda1"

// MaxDescription limits the descriptions of snapshots and images.
const MaxDescription = 255

// CheckDescription refuses a description that is too long.
func CheckDescription(s *string) error {
	if len(aws.ToString(s)) > MaxDescription {
		return Invalid("The description exceeds the maximum length of %d characters.", MaxDescription)
	}
	return nil
}

// CheckArchitecture refuses an unknown architecture, or one without the boot mode.
func CheckArchitecture(image fsm.Image) error {
	if image.Arch != ArchX86 && image.Arch != ArchARM {
		return Bad(CodeUnsupported, "The architecture '%s' is not supported: specify %s or %s.", image.Arch, ArchX86, ArchARM)
	}
	if image.BootMode == BootBIOS && image.Arch == ArchARM {
		return Bad(CodeCombination, "The boot mode legacy-bios is not supported for the architecture arm64.")
	}
	return nil
}

// VisibleImage returns an image that an account may launch.
func VisibleImage(v *fsm.View, who fsm.AccountID, id fsm.ImageID) (fsm.Image, error) {
	x, ok := fsm.Images.Get(v, id)
	if !ok || !x.LaunchableBy(who) {
		return x, NotFound(string(id))
	}
	return x, nil
}

// OwnImage returns an image that an account owns.
func OwnImage(v *fsm.View, owner fsm.AccountID, id fsm.ImageID) (fsm.Image, error) {
	x, err := VisibleImage(v, owner, id)
	if err == nil && x.Account != owner {
		err = Bad("AuthFailure", "Not authorized for image:%s", id)
	}
	return x, err
}

// OwnSnapshot returns a snapshot that an account owns.
func OwnSnapshot(v *fsm.View, owner fsm.AccountID, id fsm.SnapshotID) (fsm.Snapshot, error) {
	x, ok := fsm.Snapshots.Get(v, id)
	if !ok || x.Account != owner {
		return x, NotFound(string(id))
	}
	return x, nil
}

// CompletedSnapshot returns a completed snapshot that an account owns.
func CompletedSnapshot(v *fsm.View, owner fsm.AccountID, id fsm.SnapshotID) (fsm.Snapshot, error) {
	x, err := OwnSnapshot(v, owner, id)
	if err == nil && x.State != fsm.SnapshotCompleted {
		err = Incomplete(x)
	}
	return x, err
}

// Incomplete is the error for a snapshot that is not completed.
func Incomplete(x fsm.Snapshot) error {
	return Bad("IncorrectState", "Snapshot '%s' is in the state '%s': it must be completed.", x.ID, x.State)
}

// Limits of an image's name. Source: RegisterImage, Amazon EC2 API Reference.
const (
	minImageName = 3
	maxImageName = 128
)

// CheckImageName refuses a malformed name.
func CheckImageName(name *string) error {
	n := aws.ToString(name)
	switch {
	case n == "":
		return Missing("Name")
	case len(n) < minImageName || len(n) > maxImageName || strings.ContainsFunc(n, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && !strings.ContainsRune("()[] ./-'@_", r)
	}):
		return Bad("InvalidAMIName.Malformed", "AMI names must be between %d and %d characters long, and may contain "+
			"letters, numbers, '(', ')', '[', ']', ' ', '.', '/', '-', ''', '@' and '_'",
			minImageName, maxImageName)
	}
	return nil
}

// CheckImageNameFree refuses a name that the account uses already.
func CheckImageNameFree(v *fsm.View, owner fsm.AccountID, name string) error {
	if x, ok := fsm.ImageNamed(v, owner, name); ok {
		return Bad("InvalidAMIName.Duplicate", "AMI name %s is already in use by AMI %s", name, x.ID)
	}
	return nil
}
