package nodedir

import (
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"hive/internal/seal"
	"hive/node/cluster"
)

// KeyMaterial has the secrets and certificates of a node.
type KeyMaterial struct {
	SealKey, GossipKey, NodeKey, Cert, CA, Bundle []byte
}

// WriteKeyMaterial writes them durably. Only the owner can read the secrets.
func (d Dir) WriteKeyMaterial(e KeyMaterial) error {
	return errors.Join(
		d.WriteKeys(FileSeal, slices.Collect(slices.Chunk(e.SealKey, seal.KeySize))),
		d.WriteKeys(FileGossip, [][]byte{e.GossipKey}),
		d.Write(FileKey, e.NodeKey, 0o600),
		d.Write(FileCert, e.Cert, 0o644),
		d.Write(FileCA, e.CA, 0o644),
		d.Write(FileBundle, e.Bundle, 0o644),
	)
}

// ReadKeys returns the keys of a file, which has one a line. The first one is in use. There are others while keys are
// rotated.
func (d Dir) ReadKeys(name string) (keys [][]byte, err error) {
	raw, err := os.ReadFile(d.Path(name))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(strings.TrimSpace(string(raw)) + "\n") {
		key, err := hex.DecodeString(strings.TrimSpace(line))
		if err != nil || len(key) != seal.KeySize {
			return nil, fmt.Errorf("%s is damaged: it is not %d bytes in hex", d.Path(name), seal.KeySize)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// WriteKeys replaces a file of keys. It has a line for each, and the first one is in use. Only the owner can read it.
func (d Dir) WriteKeys(name string, keys [][]byte) error {
	var text strings.Builder
	for _, k := range keys {
		text.WriteString(hex.EncodeToString(k) + "\n")
	}
	return d.Write(name, []byte(text.String()), 0o600)
}

// NodeKey returns this node's private key. A repeated join reuses the key of the earlier attempt, by which the
// cluster recognises the node.
func (d Dir) NodeKey() ([]byte, error) {
	key, err := os.ReadFile(d.Path(FileKey))
	if err == nil {
		if _, _, err := cluster.PublicKey(key); err == nil {
			return key, nil
		}
	}
	if key, err = cluster.NewNodeKey(); err != nil {
		return nil, err
	}
	return key, d.Write(FileKey, key, 0o600)
}

// Certificate reads the node's certificate and its key.
func (d Dir) Certificate(ca []byte) (tls.Certificate, error) {
	cert, err := os.ReadFile(d.Path(FileCert))
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(d.Path(FileKey))
	if err != nil {
		return tls.Certificate{}, err
	}
	chain, err := cluster.Chain(cert, key, ca)
	if next, missing := os.ReadFile(d.Path(FileNextKey)); err != nil && missing == nil { // a renewal was interrupted
		if renewed, wrong := cluster.Chain(cert, next, ca); wrong == nil {
			return renewed, d.Write(FileKey, next, 0o600)
		}
	}
	return chain, err
}

// Bundle reads and verifies cluster.json.
func (d Dir) Bundle(cfg Config) (cluster.Bundle, error) {
	raw, err := os.ReadFile(d.Path(FileBundle))
	if err != nil {
		return cluster.Bundle{}, err
	}
	b, err := cluster.VerifyBundle(raw, cfg.SigningKey)
	if err != nil && cfg.OtherSigningKey != nil {
		return cluster.VerifyBundle(raw, cfg.OtherSigningKey)
	}
	return b, err
}
