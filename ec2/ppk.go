package ec2

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // the format's
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"

	"golang.org/x/crypto/ssh"
)

// ppkLine is the length of the lines of base64 in a PPK file.
const ppkLine = 64

// marshalPPK is a private key, without a passphrase, in version 2 of PuTTY's format, which every PuTTY reads.
// Source: "PPK file format", appendix C of PuTTY's manual.
func marshalPPK(private any, comment string) (string, error) {
	var public any
	var secret []byte
	switch k := private.(type) {
	case *rsa.PrivateKey:
		k.Precompute()
		public = k.Public()
		secret = ssh.Marshal(struct{ D, P, Q, Inverse *big.Int }{k.D, k.Primes[0], k.Primes[1], k.Precomputed.Qinv})
	case ed25519.PrivateKey:
		public, secret = k.Public(), ssh.Marshal(struct{ Seed []byte }{k.Seed()})
	default:
		return "", fmt.Errorf("keys of type %T cannot be encoded as PPK", private)
	}
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		return "", err
	}
	const encryption = "none"
	whole := ssh.Marshal(struct {
		Type, Encryption, Comment string
		Public, Private           []byte
	}{key.Type(), encryption, comment, key.Marshal(), secret})
	macKey := sha1.Sum([]byte("putty-private-key-file-mac-key")) //nolint:gosec // the format's
	mac := hmac.New(sha1.New, macKey[:])
	mac.Write(whole) // never fails
	var out strings.Builder
	fmt.Fprintf(&out, "PuTTY-User-Key-File-2: %s\nEncryption: %s\nComment: %s\n", key.Type(), encryption, comment)
	writePPKLines(&out, "Public", key.Marshal())
	writePPKLines(&out, "Private", secret)
	fmt.Fprintf(&out, "Private-MAC: %x\n", mac.Sum(nil))
	return out.String(), nil
}

func writePPKLines(out *strings.Builder, name string, raw []byte) {
	text := base64.StdEncoding.EncodeToString(raw)
	fmt.Fprintf(out, "%s-Lines: %d\n", name, (len(text)+ppkLine-1)/ppkLine)
	for len(text) > 0 {
		n := min(ppkLine, len(text))
		fmt.Fprintln(out, text[:n])
		text = text[n:]
	}
}
