package imds

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // guests name staples by this fingerprint; nothing relies on its strength
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"

	"hive/fsm"
)

// managedKeys is the directory that AWS's package ec2-instance-connect reads in a guest, at each attempt to log in:
//
//	active-keys/USER   the user's keys; not found if there are none
//	signer-cert        the certificate of who has signed them, then that of its CA, in PEM
//	signer-ocsp/SHA1   an OCSP response in base64 for the certificate with that fingerprint
//
// An empty line ends each key. The signature is RSASSA-PSS with SHA-256 and a salt of 32 bytes, over the lines before it:
//
//	#Timestamp=END IN UNIX SECONDS
//	#Instance=ID
//	#Caller=ARN
//	#Request=ID
//	ssh-ed25519 KEY
//	SIGNATURE IN BASE64
const managedKeys = "meta-data/managed-ssh-keys"

// KeySigner signs the keys of EC2 Instance Connect.
type KeySigner struct {
	Key      *rsa.PrivateKey
	Cert, CA *x509.Certificate
	Staple   []byte // an OCSP response of CA about Cert, in DER
}

// SignerName returns the common name that guests expect in the certificate of a region's KeySigner.
func SignerName(region string) string { return "managed-ssh-signer." + region + "." + serviceDomain }

// addManagedKeys adds the directory only for a client that asks for it while the instance has keys. So cloud-init, which reads all that is listed,
// has nothing signed.
func (s *Server) addManagedKeys(t tree, i Instance, below string) error {
	keys := i.Pushed.ValidAt(s.cfg.Clock().UnixMilli())
	if s.cfg.KeySigner == nil || len(keys) == 0 || !strings.HasPrefix(below, managedKeys) {
		return nil
	}
	signer, err := s.cfg.KeySigner()
	if err != nil {
		return fmt.Errorf("signer of SSH keys: %w", err)
	}
	for _, cert := range []*x509.Certificate{signer.Cert, signer.CA} {
		t[managedKeys+"/signer-cert"] += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}))
	}
	t[fmt.Sprintf("%s/signer-ocsp/%X", managedKeys, sha1.Sum(signer.Cert.Raw))] = base64.StdEncoding.EncodeToString(signer.Staple) //nolint:gosec // see the import
	for _, k := range keys {
		at, signed := managedKeys+"/active-keys/"+k.User, ""
		if at == below { // listings need only the name
			if signed, err = signer.sign(i.ID, k); err != nil {
				return err
			}
		}
		t[at] += signed
	}
	return nil
}

func (s KeySigner) sign(id fsm.InstanceID, k fsm.PushedKey) (string, error) {
	text := fmt.Sprintf("#Timestamp=%d\n#Instance=%s\n#Caller=%s\n#Request=%s\n%s\n", k.Until/1000, id, k.Caller, k.Request, k.Key)
	digest := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPSS(rand.Reader, s.Key, crypto.SHA256, digest[:], &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
	if err != nil {
		return "", fmt.Errorf("sign an SSH key for %s: %w", id, err)
	}
	return text + lines(signature) + "\n\n", nil
}
