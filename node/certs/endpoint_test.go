package certs

import (
	"crypto/tls"
	"testing"
	"time"

	"hive/internal/pki/pkitest"
	"hive/node/peer"
)

func TestTheEndpointCertificateIsServedOnlyWhereItIsValid(t *testing.T) {
	now := time.Now()
	cert := &tls.Certificate{Leaf: pkitest.CA(t, nil, "root").Issue(t, 1, "*.example.test").Certificate}
	e := &Endpoint{
		Store: &Store{Identity: peer.NewIdentity("n-1", tls.Certificate{}, nil)}, Clock: func() time.Time { return now },
		NodeNames: func() []string { return []string{"host1.example.test"} },
	}
	e.current.Store(cert)
	expect := func(name string, want bool) {
		if got, err := e.GetCertificate(&tls.ClientHelloInfo{ServerName: name}); err != nil || (got == cert) != want {
			t.Errorf("%q: endpoint certificate %v, %v", name, got == cert, err)
		}
	}
	expect("Cloud.example.test", true)
	for _, name := range []string{"", "HOST1.example.test", "bucket.cloud.example.test", "aws.internal"} {
		expect(name, false)
	}
	now = now.AddDate(0, 0, 2)
	expect("cloud.example.test", false)
}
