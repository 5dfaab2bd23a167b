package s3

import (
	"bytes"
	"crypto/md5" //nolint:gosec // S3 checks the client's key with it
	"encoding/base64"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/auth/principal"
	"hive/internal/seal"
)

// customerKey has the headers with which a client sends its own key (SSE-C).
type customerKey struct{ algorithm, key, md5 *string }

// read returns the client's key, or nil if the request has none. Source: "Using server-side encryption with
// customer-provided keys (SSE-C)", Amazon S3 User Guide.
func (k customerKey) read(c *principal.Caller) ([]byte, error) {
	if !anySet(k.algorithm, k.key, k.md5) {
		return nil, nil
	}
	const header = "x-amz-server-side-encryption-customer-"
	refuse := func(why, name string) error {
		return invalidArgument.says(why, "ArgumentName", header+name, "ArgumentValue", "null")
	}
	switch {
	case !confidential(c):
		return nil, invalidRequest.says("Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.")
	case !anySet(k.algorithm):
		return nil, refuse("Requests specifying Server Side Encryption with Customer provided keys must provide a valid encryption algorithm.", "algorithm")
	case *k.algorithm != "AES256":
		return nil, badKeyAlgorithm.with("ArgumentName", header+"algorithm", "ArgumentValue", *k.algorithm)
	case !anySet(k.key):
		return nil, refuse("Requests specifying Server Side Encryption with Customer provided keys must provide an appropriate secret key.", "key")
	case !anySet(k.md5):
		return nil, refuse("Requests specifying Server Side Encryption with Customer provided keys must provide the client calculated MD5 of the secret key.", "key-MD5")
	}
	key, err := base64.StdEncoding.DecodeString(*k.key)
	if err != nil || len(key) != seal.KeySize {
		return nil, refuse("The secret key was invalid for the specified algorithm.", "key")
	}
	want, err := base64.StdEncoding.DecodeString(*k.md5)
	if sum := md5.Sum(key); err != nil || !bytes.Equal(sum[:], want) {
		return nil, invalidArgument.says("The calculated MD5 hash of the key did not match the hash that was provided.",
			"ArgumentName", header+"key-MD5", "ArgumentValue", aws.ToString(k.md5))
	}
	return key, nil
}

// confidential reports whether nobody else can read the request on its way: it came over TLS, or from this machine, where
// a proxy may have ended the client's TLS.
func confidential(c *principal.Caller) bool {
	if c.Secure {
		return true
	}
	ip, err := netip.ParseAddr(c.SourceIP)
	return err == nil && ip.Unmap().IsLoopback()
}
