package nodedir

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"hive/fsm"
	"hive/internal/vfs"
	"hive/node/cluster"
	"hive/shard"
)

// Disk is a disk of the node in node.json.
type Disk struct {
	Dir     string `json:"dir,omitempty"`     // where it is mounted; "" stands for the node's own directory
	ID      string `json:"disk_id,omitempty"` // as in the file disk.json on it
	Leaving bool   `json:"leaving,omitempty"` // it is being emptied
}

// ShardDir is the directory of the segment files on a disk, and in the node's directory.
const ShardDir = "shard"

// CheckDisks refuses directories that cannot be disks of a node.
func CheckDisks(own string, dirs []string) error {
	for i, dir := range dirs {
		info, err := os.Stat(dir)
		switch {
		case !filepath.IsAbs(dir):
			return fmt.Errorf("%w: disk %s: specify an absolute path", cluster.ErrBadInput, dir)
		case errors.Is(err, os.ErrNotExist) && dir != own:
			return fmt.Errorf("%w: disk %s: no such directory: mount the disk there first", cluster.ErrBadInput, dir)
		case err != nil && dir != own:
			return fmt.Errorf("%w: disk %s: %w", cluster.ErrBadInput, dir, err)
		case err == nil && !info.IsDir():
			return fmt.Errorf("%w: disk %s: specify the directory where the disk is mounted", cluster.ErrBadInput, dir)
		case slices.Contains(dirs[:i], dir):
			return fmt.Errorf("%w: disk %s is specified more than once", cluster.ErrBadInput, dir)
		}
	}
	return nil
}

// PrepareDisks marks directories as disks of a new node. own is the node's directory, which can be one of them.
func PrepareDisks(own string, node fsm.NodeID, dirs []string, random io.Reader) (out []Disk, err error) {
	for _, dir := range dirs {
		disk := Disk{}
		if dir != own {
			if disk, err = NewDisk(dir, random); err != nil {
				return nil, err
			}
			if err := shard.PrepareDisk(vfs.OS{}, filepath.Join(dir, ShardDir), node, disk.ID); err != nil {
				return nil, fmt.Errorf("--disk %s: %w", dir, err)
			}
		}
		out = append(out, disk)
	}
	return out, nil
}

func NewDisk(dir string, random io.Reader) (Disk, error) {
	id := make([]byte, 8)
	_, err := io.ReadFull(random, id)
	return Disk{Dir: dir, ID: "d-" + hex.EncodeToString(id)}, err
}

// Spec returns the disk as the shard store knows it.
func (d Disk) Spec(own Dir) shard.DiskSpec {
	if d.Dir == "" {
		return shard.DiskSpec{Dir: own.Path(ShardDir), Leaving: d.Leaving}
	}
	return shard.DiskSpec{Dir: filepath.Join(d.Dir, ShardDir), ID: d.ID, Leaving: d.Leaving}
}

// DiskSpecs returns the node's disks, or nil for a node that was created without --disk.
func (c Config) DiskSpecs(own Dir) (out []shard.DiskSpec) {
	for _, d := range c.Disks {
		out = append(out, d.Spec(own))
	}
	return out
}

// RelocateDisks records the current mount points of disks.
func (c *Config) RelocateDisks(dirs []string) error {
	for _, dir := range dirs {
		id, err := shard.DiskID(vfs.OS{}, filepath.Join(dir, ShardDir), c.Node)
		if err != nil {
			return fmt.Errorf("--disk %s: %w", dir, err)
		}
		i := slices.IndexFunc(c.Disks, func(d Disk) bool { return d.ID == id })
		if i < 0 {
			return fmt.Errorf("--disk %s: it is not one of this node's disks: start the node without it, and then use `hive disk add %s`",
				dir, dir)
		}
		c.Disks[i].Dir = dir
	}
	return nil
}

// ChangeDisks changes the list of disks in node.json.
func (d Dir) ChangeDisks(change func([]Disk) []Disk) error {
	return d.UpdateConfig(func(cfg *Config) {
		if len(cfg.Disks) == 0 {
			cfg.Disks = []Disk{{}}
		}
		if cfg.Disks = change(cfg.Disks); slices.Equal(cfg.Disks, []Disk{{}}) {
			cfg.Disks = nil
		}
	})
}

func (d Dir) ListDisks() ([]Disk, error) {
	cfg, err := d.LoadConfig()
	if len(cfg.Disks) == 0 {
		cfg.Disks = []Disk{{}}
	}
	return cfg.Disks, err
}
