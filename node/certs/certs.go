// Package certs loads and renews a node's certificates. The node signs them itself: its seal key opens the CA's key.
package certs

import (
	"crypto/x509"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/node/nodedir"
	"hive/node/peer"
)

// Store holds this node's certificate and the CAs that it trusts.
type Store struct {
	*peer.Identity
	dir nodedir.Dir
	ca  atomic.Pointer[[]byte]
}

// Load reads and verifies the certificates in a node's directory.
func Load(dir nodedir.Dir, node fsm.NodeID) (*Store, error) {
	ca, err := os.ReadFile(dir.Path(nodedir.FileCA))
	if err != nil {
		return nil, err
	}
	chain, err := dir.Certificate(ca)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir.Path(nodedir.FileCert), err)
	}
	roots, err := peer.Authorities(ca)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", dir.Path(nodedir.FileCA), err)
	}
	s := &Store{Identity: peer.NewIdentity(node, chain, roots), dir: dir}
	s.ca.Store(&ca)
	return s, s.verify(node, roots)
}

// verify rejects a certificate that no peer would accept. It accepts an expired one, which Renewer
// renews.
func (s *Store) verify(node fsm.NodeID, roots *x509.CertPool) error {
	leaf := s.Certificate().Leaf
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: leaf.NotBefore.Add(time.Hour)})
	if err == nil && leaf.Subject.CommonName != string(node) {
		err = fmt.Errorf("it was issued to %s", leaf.Subject.CommonName)
	}
	if err != nil {
		return fmt.Errorf("%s is damaged: %w", s.dir.Path(nodedir.FileCert), err)
	}
	return nil
}

// CA returns the certificates of the cluster's CA, in PEM. There are two while the CA is rotated; the first one is in
// use.
func (s *Store) CA() []byte { return *s.ca.Load() }

// trust replaces the trusted CAs.
func (s *Store) trust(ca []byte) error {
	roots, err := peer.Authorities(ca)
	if err != nil {
		return fmt.Errorf("cluster record: %w", err)
	}
	if err := s.dir.Write(nodedir.FileCA, ca, 0o644); err != nil {
		return err
	}
	s.ca.Store(&ca)
	s.Trust(roots)
	return nil
}
