// Package sshkey parses the formats of public keys that EC2 accepts. It never handles private keys.
package sshkey

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strings"

	"golang.org/x/crypto/ssh"
)

// Parse reads a public key in OpenSSH or SSH2 format, or in DER, which may be wrapped in PEM or base64.
func Parse(material []byte) (ssh.PublicKey, error) {
	if public, _, _, _, err := ssh.ParseAuthorizedKey(material); err == nil {
		return public, nil
	}
	der := material
	if block, _ := pem.Decode(material); block != nil {
		der = block.Bytes
	} else if body, ok := ssh2Body(material); ok {
		der = body
	} else if raw, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(string(material)), "")); err == nil {
		der = raw
	}
	if public, err := ssh.ParsePublicKey(der); err == nil {
		return public, nil
	}
	if k, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return ssh.NewPublicKey(k)
	}
	k, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, err
	}
	return ssh.NewPublicKey(k)
}

// ssh2Body decodes an SSH2 public key file (RFC 4716, section 3). It skips the headers and their continuation lines.
func ssh2Body(material []byte) ([]byte, bool) {
	const begin, end = "---- BEGIN SSH2 PUBLIC KEY ----", "---- END SSH2 PUBLIC KEY ----"
	text, found := strings.CutPrefix(strings.TrimSpace(string(material)), begin)
	text, ended := strings.CutSuffix(text, end)
	if !found || !ended {
		return nil, false
	}
	var body strings.Builder
	inHeader := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if inHeader || strings.Contains(line, ":") {
			inHeader = strings.HasSuffix(line, `\`)
			continue
		}
		body.WriteString(line)
	}
	raw, err := base64.StdEncoding.DecodeString(body.String())
	return raw, err == nil
}
