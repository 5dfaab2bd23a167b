package ebs

import (
	"fmt"

	"hive/ebs/qlog"
	"hive/fsm"
)

// Keys opens the sealed data keys of volumes, implemented by package keystore.
type Keys interface {
	Open(v *fsm.View, account fsm.AccountID, use string, sealed []byte) ([]byte, error)
}

// openKey returns the cipher of a volume or a snapshot, or nil if its sealed key is empty.
func (m *Manager) openKey(account fsm.AccountID, lineage string, sealed []byte) (*sectors, error) {
	if len(sealed) == 0 {
		return nil, nil //nolint:nilnil // nil is the cipher that changes nothing
	}
	if m.cfg.Keys == nil {
		return nil, fmt.Errorf("the content of lineage %s is encrypted, and this node has no key store", lineage)
	}
	var key []byte
	err := m.cfg.Control.View(func(v *fsm.View) (err error) {
		key, err = m.cfg.Keys.Open(v, account, fsm.VolumeKeyUse(lineage), sealed)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(key) != fsm.VolumeKeySize {
		return nil, fmt.Errorf("data key is %d bytes, expected %d", len(key), fsm.VolumeKeySize)
	}
	return newSectors(key)
}

// sealed returns the bytes of a record for the log, and a function that releases them.
func (v *volume) sealed(data []byte, off int64) (record []byte, release func()) {
	if v.key == nil || data == nil {
		return data, func() {}
	}
	record = v.getFill(len(data))
	v.key.seal(record, data, off/sectorSize)
	return record, func() { v.putFill(record) }
}

// readLog reads a part of a record. sector is the number of its first sector in the volume.
func (v *volume) readLog(p []byte, at qlog.Position, skip, sector int64) error {
	if err := v.log.ReadAt(p, at, skip); err != nil {
		return err
	}
	v.key.open(p, sector)
	return nil
}

// kindStep is a log record without a meaning. A checkpoint that only encrypts shared content adds one, because the chunks
// of a checkpoint must be of a later record than the volume's map. Otherwise a sweep would take them for garbage.
const kindStep qlog.Kind = 17

// encryptAtOnce is how many pages that nobody writes to a checkpoint encrypts. So a write does not wait for the whole
// volume if the log is full.
const encryptAtOnce = 8

// plainLocked reports whether the volume is encrypted but shares content with a snapshot that is not.
func (v *volume) plainLocked() bool {
	if v.key == nil {
		return false
	}
	for _, e := range v.base.pages {
		if !e.sealed {
			return true
		}
	}
	return false
}

func (v *volume) plain() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.plainLocked()
}

// stepLocked freezes a layer without changes, if content is left to encrypt and there is no other layer.
func (v *volume) stepLocked() error {
	if v.changedLocked() || !v.plainLocked() {
		return nil
	}
	at, err := v.log.Append(kindStep, 0, 0, nil)
	if err != nil {
		return err
	}
	v.seq = at.Seq
	v.layers[0].bytes = recordCost
	return nil
}

// plainPages returns the pages that a checkpoint encrypts besides those that it changes: all if a snapshot ends with it,
// because a snapshot of an encrypted volume is encrypted.
func (w *mapWriter) plainPages() (out []uint32) {
	if w.v.key == nil {
		return nil
	}
	for _, e := range w.base.pages {
		if !e.sealed && (len(out) < encryptAtOnce || len(w.layer.marks) > 0) {
			out = append(out, e.index)
		}
	}
	return out
}
