package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/seal"
)

// Endpoint selects the certificate for clients of the API and the console. It keeps the endpoint certificate in
// memory, so a handshake never waits for the state or a disk.
type Endpoint struct {
	Store   *Store
	Control Control
	Sealer  *seal.Box
	// NodeNames always get the node's certificate, because their clients may trust only the cluster's CA.
	NodeNames func() []string
	Clock     func() time.Time
	Log       *slog.Logger

	current atomic.Pointer[tls.Certificate]
}

// GetCertificate is for tls.Config. Once the endpoint certificate has expired, it returns the node's, which the
// profiles of `hive login` also trust.
func (e *Endpoint) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, name := e.current.Load(), hello.ServerName
	if cert == nil || cert.Leaf.VerifyHostname(name) != nil || e.isNodeName(name) || e.Clock().After(cert.Leaf.NotAfter) {
		return e.Store.Certificate(), nil
	}
	return cert, nil
}

func (e *Endpoint) isNodeName(name string) bool {
	_, parent, _ := strings.Cut(name, ".")
	return slices.ContainsFunc(e.NodeNames(), func(own string) bool {
		return strings.EqualFold(own, name) || strings.EqualFold(own, "*."+parent)
	})
}

// Reload reads the endpoint certificate from the state. After an error, the previous one stays in use.
func (e *Endpoint) Reload() error {
	return e.Control.View(func(v *fsm.View) error {
		record, ok := fsm.EndpointCertificates.Get(v, fsm.Singleton)
		if !ok {
			e.current.Store(nil)
			return nil
		}
		key, err := e.Sealer.Open(record.Key, fsm.SealedEndpointKey)
		if err != nil {
			return fmt.Errorf("key of the endpoint certificate: %w", err)
		}
		cert := &tls.Certificate{Certificate: record.Chain}
		if cert.PrivateKey, err = x509.ParsePKCS8PrivateKey(key); err != nil {
			return err
		}
		if cert.Leaf, err = x509.ParseCertificate(record.Chain[0]); err != nil {
			return err
		}
		if old := e.current.Swap(cert); old == nil || !old.Leaf.Equal(cert.Leaf) {
			e.Log.Info("endpoint certificate loaded", "names", cert.Leaf.DNSNames, "expires", cert.Leaf.NotAfter)
		}
		return nil
	})
}
