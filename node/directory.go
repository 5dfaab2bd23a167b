package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"hive/internal/seal"
	"hive/node/peer"
)

// lock prevents a second daemon from using the directory.
func (n *Node) lock() (err error) {
	n.unlock, err = n.dir.lock()
	return err
}

func (d Dir) lock() (unlock func() error, err error) {
	f, err := os.OpenFile(d.path(fileLock), os.O_CREATE|os.O_RDWR, 0o600)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a node's directory: begin with `hive init` or `hive join`", d)
	}
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: another daemon runs on %s", ErrUsed, d), f.Close())
	}
	return f.Close, nil
}

// loadIdentity loads node.json, the node's keys and its certificate.
func (n *Node) loadIdentity() error {
	cfg, err := n.dir.LoadConfig()
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is not a node's directory, for it has no %s: begin with `hive init` or `hive join`", n.opts.Dir, fileNode)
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
		if err := n.changeDisks(func([]Disk) []Disk { return cfg.Disks }); err != nil {
			return err
		}
	}
	n.cfg = cfg
	sealKeys, err := n.dir.readKeys(fileSeal)
	if err != nil {
		return err
	}
	if n.box, err = seal.New(slices.Concat(sealKeys...), rand.Reader); err != nil {
		return err
	}
	ca, err := os.ReadFile(n.dir.path(fileCA))
	if err != nil {
		return err
	}
	n.ca.Store(&ca)
	chain, err := n.dir.certificate(ca)
	if err != nil {
		return fmt.Errorf("%s: %w", n.dir.path(fileCert), err)
	}
	roots, err := peer.Authorities(ca)
	if err != nil {
		return fmt.Errorf("%s is damaged: %w", n.dir.path(fileCA), err)
	}
	n.identity = peer.NewIdentity(cfg.Node, chain, roots)
	return n.checkCertificate(roots)
}

// override applies the options of this run on top of node.json.
func (n *Node) override(cfg *Config) error {
	if err := errors.Join(checkBind(n.opts.Bind), checkPeers(n.opts.Peers)); err != nil {
		return err
	}
	if n.opts.Bind != "" {
		cfg.Bind, cfg.Advertise = n.opts.Bind, ""
	}
	if n.opts.Advertise != "" {
		cfg.Advertise = n.opts.Advertise
	}
	if err := cfg.moved(n.opts.Disks); err != nil {
		return err
	}
	var err error
	cfg.Advertise, err = advertised(cfg.Bind, cfg.Advertise)
	return err
}
