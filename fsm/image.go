package fsm

import "slices"

// ImageID is "ami-" and 17 hex digits, unique in the cluster and never used again.
type ImageID string

// BlockMapping is a block device of an image.
type BlockMapping struct {
	Device              string     `cbor:"1,keyasint"`           // "/dev/sda1"
	Snapshot            SnapshotID `cbor:"2,keyasint,omitempty"` // none: an empty volume
	Size                int64      `cbor:"3,keyasint"`           // GiB
	Type                string     `cbor:"4,keyasint"`           // "gp3"
	DeleteOnTermination bool       `cbor:"5,keyasint,omitempty"`
	IOPS                int32      `cbor:"6,keyasint,omitempty"`
	Throughput          int32      `cbor:"7,keyasint,omitempty"` // MiB/s
	Encrypted           bool       `cbor:"8,keyasint,omitempty"` // an empty volume is encrypted; others are if their snapshot is
}

// StoreMapping is an instance store device of an image.
type StoreMapping struct {
	Device string `cbor:"1,keyasint"` // "/dev/sdb"
	Name   string `cbor:"2,keyasint"` // "ephemeral0"
}

// Image is an AMI: snapshots, and how to boot from them.
type Image struct {
	Meta
	ID          ImageID        `cbor:"1,keyasint"`
	Account     AccountID      `cbor:"2,keyasint"`
	Name        string         `cbor:"3,keyasint"` // unique in the account but for copies
	Description string         `cbor:"4,keyasint,omitempty"`
	Arch        string         `cbor:"5,keyasint"` // x86_64, arm64
	BootMode    string         `cbor:"6,keyasint"` // uefi, uefi-preferred, legacy-bios; "": the default of its architecture
	RootDevice  string         `cbor:"7,keyasint"`
	Mappings    []BlockMapping `cbor:"8,keyasint"`
	Created     int64          `cbor:"9,keyasint"` // Unix ms
	Public      bool           `cbor:"10,keyasint,omitempty"`
	Source      InstanceID     `cbor:"11,keyasint,omitempty"` // CreateImage: the instance
	TokensOnly  bool           `cbor:"12,keyasint,omitempty"` // ImdsSupport v2.0
	Users       []AccountID    `cbor:"13,keyasint,omitempty"` // other accounts that may launch it
	NoENA       bool           `cbor:"14,keyasint,omitempty"` // registered without EnaSupport
	Stores      []StoreMapping `cbor:"15,keyasint,omitempty"` // shown but not used: no instance type has instance store
	Deprecated  int64          `cbor:"16,keyasint,omitempty"` // Unix ms from which listings of other accounts leave it out; 0: never
	Disabled    bool           `cbor:"17,keyasint,omitempty"` // nobody may launch it
	// Protection is how it is protected against DeregisterImage, in EC2's words. "" is no protection, once ProtectedUntil has passed.
	Protection     string     `cbor:"18,keyasint,omitempty"`
	ProtectedUntil int64      `cbor:"19,keyasint,omitempty"` // Unix ms
	CopyOf         ImageID    `cbor:"20,keyasint,omitempty"` // CopyImage: the original
	Publisher      *Publisher `cbor:"21,keyasint,omitempty"`
	TPM            bool       `cbor:"30,keyasint,omitempty"` // TpmSupport v2.0
	Variables      []byte     `cbor:"31,keyasint,omitempty"` // UefiData: the first UEFI variables of its instances, in EC2's format
}

// LaunchedByAll is the value of the index ByLauncher for images that every account may launch.
const LaunchedByAll = "all"

func launchers(x *Image) []string {
	out := append(Under(x.Users...), string(x.Account))
	if x.Public {
		out = append(out, LaunchedByAll)
	}
	return out
}

// LaunchableBy reports whether an account may launch instances of the image.
func (x Image) LaunchableBy(who AccountID) bool {
	return x.Account == who || x.Public || slices.Contains(x.Users, who)
}

// KeyPair is the public half of an SSH key pair that guests receive.
type KeyPair struct {
	Meta
	ID          string    `cbor:"1,keyasint"` // "key-…"
	Account     AccountID `cbor:"2,keyasint"`
	Name        string    `cbor:"3,keyasint"`
	Type        string    `cbor:"4,keyasint"` // rsa, ed25519
	Fingerprint string    `cbor:"5,keyasint"`
	PublicKey   string    `cbor:"6,keyasint"` // an OpenSSH line
	Created     int64     `cbor:"7,keyasint"` // Unix ms
}

// ImportTask is the import of a disk file as an image or a snapshot.
type ImportTask struct {
	Meta
	ID          string     `cbor:"1,keyasint"` // "import-ami-…", "import-snap-…"
	Account     AccountID  `cbor:"2,keyasint"`
	Node        NodeID     `cbor:"3,keyasint"` // the node that runs the import
	Status      string     `cbor:"4,keyasint"` // active, completed, deleted (EC2's word for failed)
	Progress    int        `cbor:"5,keyasint,omitempty"`
	Message     string     `cbor:"6,keyasint,omitempty"`
	Format      string     `cbor:"7,keyasint,omitempty"` // RAW, QCOW2, VMDK, VHD, OVA; "" until it is detected
	Bucket      string     `cbor:"8,keyasint"`
	Key         string     `cbor:"9,keyasint"`
	Description string     `cbor:"10,keyasint,omitempty"`
	Arch        string     `cbor:"11,keyasint,omitempty"`
	BootMode    string     `cbor:"12,keyasint,omitempty"`
	Size        int64      `cbor:"13,keyasint,omitempty"` // bytes of the disk
	Snapshot    SnapshotID `cbor:"14,keyasint,omitempty"`
	Image       ImageID    `cbor:"15,keyasint,omitempty"` // the image that was imported, if any
	Created     int64      `cbor:"16,keyasint"`           // Unix ms
	Tags        []Tag      `cbor:"17,keyasint,omitempty"`
	// More has the disks of an appliance after the first, which Size and Snapshot are about.
	More []ImportedDisk `cbor:"18,keyasint,omitempty"`
	// Pull replaces Bucket and Key as the source.
	Pull *ImagePull `cbor:"19,keyasint,omitempty"`
}

// States of an import, as EC2 names them.
const (
	ImportActive    = "active"
	ImportCompleted = "completed"
	ImportDeleted   = "deleted" // also of one that has failed
)

// ImportedDisk is a further disk of an import.
type ImportedDisk struct {
	Snapshot SnapshotID `cbor:"1,keyasint"`
	Size     int64      `cbor:"2,keyasint"` // bytes
}

// Tables of the control group about images, keys and imports.
var (
	Images = NewTable(Schema[ImageID, Image]{
		Name: "image", Watch: watchImage, Owner: func(x *Image) AccountID { return x.Account },
		Guest: func(_ *View, x *Image, who AccountID) bool { return x.LaunchableBy(who) },
		Is: Resource{
			Type: "image", Prefix: "ami", Service: "ec2", Trail: "AWS::EC2::Ami", Quota: QuotaImages, Shared: true, Needs: []string{"snapshot"},
		},
		Indexes: []TableIndex[Image]{
			{ByLauncher, launchers},
			{BySnapshot, func(x *Image) (out []string) {
				for _, m := range x.Mappings {
					out = append(out, string(m.Snapshot))
				}
				return out
			}},
		},
	})
	ImportTasks = NewTable(Schema[string, ImportTask]{
		Name: "import-task", Owner: func(x *ImportTask) AccountID { return x.Account },
		Is:      Resource{Type: "import-task", Prefix: "import", Service: "ec2"},
		Indexes: []TableIndex[ImportTask]{{ByState, func(x *ImportTask) []string { return Under(x.Status) }}},
	})

	imageNames = NewTable(Schema[string, ImageID]{Name: "image-name"}) // account, zero byte, name
	keyPairs   = NewTable(Schema[string, KeyPair]{                     // account, zero byte, name
		Name: "key-pair", Owner: func(x *KeyPair) AccountID { return x.Account }, ID: func(x *KeyPair) string { return x.ID },
		Is: Resource{Type: "key-pair", Prefix: "key", Service: "ec2", Trail: "AWS::EC2::KeyPair", Quota: QuotaKeyPairs, Event: "Key Pair"},
	})
)

var imageKinds = []KindEntry{
	{550, Control, func() Command { return new(RegisterImage) }},
	{551, Control, func() Command { return new(DeregisterImage) }},
	{552, Control, func() Command { return new(PutKeyPair) }},
	{553, Control, func() Command { return new(DeleteKeyPair) }},
	{554, Control, func() Command { return new(PutImportTask) }},
	{555, Control, func() Command { return new(ModifyImage) }},
}

func ImageNamed(v *View, account AccountID, name string) (Image, bool) {
	id, ok := imageNames.Get(v, Key(string(account), name))
	if !ok {
		return Image{}, false
	}
	return Images.Get(v, id)
}

func KeyPairNamed(v *View, account AccountID, name string) (KeyPair, bool) {
	return keyPairs.Get(v, Key(string(account), name))
}

// KeyPairsOf returns an account's key pairs in order of name.
func KeyPairsOf(v *View, account AccountID) []KeyPair {
	var out []KeyPair
	for _, k := range keyPairs.Scan(v, Key(string(account), "")) {
		out = append(out, k)
	}
	return out
}

// RegisterImage creates an image from snapshots.
type RegisterImage struct {
	Image Image        `cbor:"1,keyasint"`
	Tags  []Tag        `cbor:"2,keyasint,omitempty"`
	Once  *ClientToken `cbor:"3,keyasint,omitempty"`
	Copy  bool         `cbor:"4,keyasint,omitempty"` // the name may be taken
}

// Check refuses a name that is taken (ErrExists), an id or client token that is taken (ErrConflict), and snapshots that
// the account does not have (ErrNotFound).
func (c *RegisterImage) Check(v *View) error {
	if err := c.Once.check(v); err != nil {
		return err
	}
	switch {
	case !c.Copy && imageNames.Has(v, Key(string(c.Image.Account), c.Image.Name)):
		return Refuse(ErrExists, "image", c.Image.Name)
	case Images.Has(v, c.Image.ID):
		return RefuseID(ErrConflict, c.Image.ID)
	}
	if err := checkQuota(v, c.Image.Account, QuotaImages, 1); err != nil {
		return err
	}
	for _, m := range c.Image.Mappings {
		if s, ok := Snapshots.Get(v, m.Snapshot); m.Snapshot != "" && (!ok || s.Account != c.Image.Account) {
			return RefuseID(ErrNotFound, m.Snapshot)
		}
	}
	return nil
}

func (c *RegisterImage) Record(w *Writer) {
	Images.Put(w, c.Image.ID, c.Image)
	if name := Key(string(c.Image.Account), c.Image.Name); !c.Copy || !imageNames.Has(&w.View, name) {
		imageNames.Put(w, name, c.Image.ID)
	}
	putTags(w, c.Image.Account, string(c.Image.ID), c.Tags)
	c.Once.put(w)
}

// SaveImage puts a new image into a decision. Its name must be free in the draft's view.
func SaveImage(d *Draft, x Image) {
	Images.Save(d, x.ID, x)
	imageNames.Save(d, Key(string(x.Account), x.Name), x.ID)
}

// DeregisterImage removes an image but keeps its snapshots.
type DeregisterImage struct {
	ID      ImageID   `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Recycle int64     `cbor:"3,keyasint,omitempty"` // Unix ms from which retention rules keep it; 0: they do not apply
}

// Check refuses an image that the account does not have (ErrNotFound).
func (c *DeregisterImage) Check(v *View) error {
	if i, ok := Images.Get(v, c.ID); !ok || i.Account != c.Account {
		return RefuseID(ErrNotFound, c.ID)
	}
	return nil
}

func (c *DeregisterImage) Record(w *Writer) {
	i, _ := Images.Get(&w.View, c.ID)
	recycleImage(w, i, c.Recycle)
	Images.Delete(w, c.ID)
	giveUpName(w, i)
	resourceTags.Delete(w, string(c.ID))
}

// giveUpName gives the name of a removed image to a copy that has the same one, or else makes it free.
func giveUpName(w *Writer, gone Image) {
	name := Key(string(gone.Account), gone.Name)
	if id, _ := imageNames.Get(&w.View, name); id != gone.ID {
		return
	}
	for id, x := range Images.By(&w.View, ByAccount, string(gone.Account)) {
		if x.Name == gone.Name {
			imageNames.Put(w, name, id)
			return
		}
	}
	imageNames.Delete(w, name)
}

// ModifyImage changes the description of an image, and which accounts may launch it.
type ModifyImage struct {
	ID          ImageID     `cbor:"1,keyasint"`
	Account     AccountID   `cbor:"2,keyasint"`
	Rev         uint64      `cbor:"3,keyasint"` // the revision that the decision was based on
	Description string      `cbor:"4,keyasint,omitempty"`
	Public      bool        `cbor:"5,keyasint,omitempty"`
	Users       []AccountID `cbor:"6,keyasint,omitempty"`
}

// Check refuses an image that the account does not have (ErrNotFound) or that was changed since (ErrConflict).
func (c *ModifyImage) Check(v *View) error {
	i, ok := Images.Get(v, c.ID)
	switch {
	case !ok || i.Account != c.Account:
		return RefuseID(ErrNotFound, c.ID)
	case i.Rev != c.Rev:
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

func (c *ModifyImage) Record(w *Writer) {
	i, _ := Images.Get(&w.View, c.ID)
	i.Description, i.Public, i.Users = c.Description, c.Public, c.Users
	Images.Put(w, c.ID, i)
}

// PutKeyPair adds a key pair.
type PutKeyPair struct {
	Key  KeyPair `cbor:"1,keyasint"`
	Tags []Tag   `cbor:"2,keyasint,omitempty"`
}

// Check refuses a name that is taken (ErrExists).
func (c *PutKeyPair) Check(v *View) error {
	if keyPairs.Has(v, Key(string(c.Key.Account), c.Key.Name)) {
		return Refuse(ErrExists, "key-pair", c.Key.Name)
	}
	return checkQuota(v, c.Key.Account, QuotaKeyPairs, 1)
}

func (c *PutKeyPair) Record(w *Writer) {
	keyPairs.Put(w, Key(string(c.Key.Account), c.Key.Name), c.Key)
	putTags(w, c.Key.Account, c.Key.ID, c.Tags)
}

// DeleteKeyPair removes a key pair. Guests that have received the key keep it.
type DeleteKeyPair struct {
	Account AccountID `cbor:"1,keyasint"`
	Name    string    `cbor:"2,keyasint"`
}

// Check refuses an unknown key pair (ErrNotFound).
func (c *DeleteKeyPair) Check(v *View) error {
	if !keyPairs.Has(v, Key(string(c.Account), c.Name)) {
		return Refuse(ErrNotFound, "key-pair", c.Name)
	}
	return nil
}

func (c *DeleteKeyPair) Record(w *Writer) {
	k, _ := KeyPairNamed(&w.View, c.Account, c.Name)
	keyPairs.Delete(w, Key(string(c.Account), c.Name))
	resourceTags.Delete(w, k.ID)
}

// PutImportTask creates the record of an import if Rev is 0. Otherwise it replaces the record with that Rev.
type PutImportTask struct {
	Task ImportTask   `cbor:"1,keyasint"`
	Rev  uint64       `cbor:"2,keyasint,omitempty"`
	Once *ClientToken `cbor:"3,keyasint,omitempty"`
}

// Check refuses a Rev that is not the present one, and a client token that is taken (ErrConflict).
func (c *PutImportTask) Check(v *View) error {
	if err := c.Once.check(v); err != nil {
		return err
	}
	if t, _ := ImportTasks.Get(v, c.Task.ID); t.Rev != c.Rev {
		return RefuseID(ErrConflict, c.Task.ID)
	}
	return nil
}

func (c *PutImportTask) Record(w *Writer) {
	ImportTasks.Put(w, c.Task.ID, c.Task)
	if c.Rev == 0 {
		putTags(w, c.Task.Account, c.Task.ID, c.Task.Tags)
	}
	c.Once.put(w)
}
