//go:build system

package swtpm

import (
	"bytes"
	"crypto/x509"
	"reflect"
	"testing"
)

func TestANewTPMKeepsItsEndorsementKeys(t *testing.T) {
	dir := t.TempDir()
	tpm, off := switchOn(t, dir)
	keys, err := Manufacture(tpm)
	off()
	if err != nil || len(keys) != 2 {
		t.Fatal(len(keys), err)
	}
	tpm, off = switchOn(t, dir)
	defer off()
	for i, of := range templates() {
		const readPublic = 0x173
		answer, err := command(tpm, withoutSessions, readPublic, word(of.handle))
		public, _ := cutSized(answer)
		if err != nil || !bytes.Equal(public, keys[i].TPMT) {
			t.Errorf("%s: %x, %v; want %x", of.name, public, err, keys[i].TPMT)
		}
		want, err := of.parse(public[len(of.head)/2:])
		got, err2 := x509.ParsePKIXPublicKey(keys[i].DER)
		if err != nil || err2 != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s in DER: %v, %v", of.name, err, err2)
		}
	}
}
