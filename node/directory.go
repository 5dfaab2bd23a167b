package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"

	"hive/internal/seal"
	"hive/node/nodedir"
	"hive/node/peer"
)

// lock prevents a second daemon from using the directory.
func (n *Node) lock() (err error) {
	n.unlock, err = n.dir.Lock()
	return err
}

// loadIdentity loads node.json, the node's keys and its certificate.
func (n *Node) loadIdentity() error {
	cfg, err := n.dir.LoadConfig()
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is not a node's directory, for it has no %s: begin with `hive init` or `hive join`", n.opts.Dir, nodedir.FileNode)
	}
	if err != nil {
		return err
	}
	if cfg.Superseded != "" {
		n.standing.evicted.Store(true) // the last run may have been killed before it stopped its guests
		return fmt.Errorf("%w: %s", ErrEvicted, cfg.Superseded)
	}
	if err := n.override(&cfg); err != nil {
		return err
	}
	if len(n.opts.Disks) > 0 {
		if err := n.dir.ChangeDisks(func([]nodedir.Disk) []nodedir.Disk { return cfg.Disks }); err != nil {
			return err
		}
	}
	n.cfg = cfg
	sealKeys, err := n.dir.ReadKeys(nodedir.FileSeal)
	if err != nil {
		return err
	}
	if n.box, err = seal.New(slices.Concat(sealKeys...), rand.Reader); err != nil {
		return err
	}
	ca, err := os.ReadFile(n.dir.Path(nodedir.FileCA))
	if err != nil {
		return err
	}
	n.ca.Store(&ca)
	chain, err := n.dir.Certificate(ca)
	if err != nil {
		return fmt.Errorf("%s: %w", n.dir.Path(nodedir.FileCert), err)
	}
	roots, err := peer.Authorities(ca)
	if err != nil {
		return fmt.Errorf("%s is damaged: %w", n.dir.Path(nodedir.FileCA), err)
	}
	n.identity = peer.NewIdentity(cfg.Node, chain, roots)
	return n.checkCertificate(roots)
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
