package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"

	"hive/internal/seal"
	"hive/node/certs"
	"hive/node/nodedir"
)

// loadIdentity loads node.json, the node's keys and its certificate.
func (d *daemon) loadIdentity() error {
	cfg, err := d.dir.LoadConfig()
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is not a Hive data directory (%s is missing): run `hive init` or `hive join` first",
			d.opts.Dir, nodedir.FileNode)
	}
	if err != nil {
		return err
	}
	if err := d.guard.CheckRecorded(cfg); err != nil {
		return err
	}
	if err := d.override(&cfg); err != nil {
		return err
	}
	if len(d.opts.Disks) > 0 {
		if err := d.dir.ChangeDisks(func([]nodedir.Disk) []nodedir.Disk { return cfg.Disks }); err != nil {
			return err
		}
	}
	d.cfg = cfg
	sealKeys, err := d.dir.ReadKeys(nodedir.FileSeal)
	if err != nil {
		return err
	}
	if d.box, err = seal.New(slices.Concat(sealKeys...), rand.Reader); err != nil {
		return err
	}
	d.identity, err = certs.Load(d.dir, cfg.Node)
	return err
}

// override applies the options of this run on top of node.json.
func (n *Node) override(cfg *nodedir.Config) error {
	if err := errors.Join(nodedir.CheckBind(n.opts.Bind), nodedir.CheckPeers(n.opts.Peers)); err != nil {
		return err
	}
	if n.opts.Bind != "" {
		cfg.Bind, cfg.Advertise = n.opts.Bind, ""
	}
	if n.opts.Advertise != "" {
		cfg.Advertise = n.opts.Advertise
	}
	if err := cfg.RelocateDisks(n.opts.Disks); err != nil {
		return err
	}
	var err error
	cfg.Advertise, err = nodedir.AdvertiseAddress(cfg.Bind, cfg.Advertise)
	return err
}
