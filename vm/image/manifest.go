package image

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/md5"  //nolint:gosec // detects damage, not forgery
	"crypto/sha1" //nolint:gosec // manifests of OVF 1.0 have it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"regexp"
	"strings"

	"hive/internal/textfile"
)

// sum is a checksum of a manifest.
type sum struct {
	file      string
	algorithm crypto.Hash
	value     []byte
}

// A line of a manifest is "SHA256(disk.vmdk)= 0a1b…". OpenSSL 3 writes SHA2-256, and sha256sum "0a1b…  disk.vmdk".
var (
	taggedLine = regexp.MustCompile(`(?i)^(?:MD5|SHA-?1|SHA(?:2?-)?(?:224|256|384|512))\s*\((.+)\)\s*=\s*(\w+)$`)
	plainLine  = regexp.MustCompile(`^(\w+)\s+\*?(.+)$`)
)

// algorithms has the hash functions by the size of their checksums.
var algorithms = map[int]crypto.Hash{
	md5.Size: crypto.MD5, sha1.Size: crypto.SHA1, sha256.Size224: crypto.SHA224,
	sha256.Size: crypto.SHA256, sha512.Size384: crypto.SHA384, sha512.Size: crypto.SHA512,
}

// readManifest refuses a line that it cannot parse, because skipping it would leave a file unverified.
func readManifest(name string, raw []byte) ([]sum, error) {
	text, err := textfile.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: the manifest %.100q cannot be read: %w", ErrAppliance, name, err)
	}
	var out []sum
	for line := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == '\r' || r == '\n' }) {
		if line = strings.Trim(line, " \t\x00\ufeff"); line == "" || line[0] == '#' {
			continue
		}
		var file, digits string
		if m := taggedLine.FindStringSubmatch(line); m != nil {
			file, digits = m[1], m[2]
		} else if m := plainLine.FindStringSubmatch(line); m != nil {
			file, digits = m[2], m[1]
		}
		value, err := hex.DecodeString(digits)
		algorithm, known := algorithms[len(value)]
		if err != nil || !known {
			return nil, fmt.Errorf("%w: the manifest %.100q has the invalid line %.200q; expected SHA256(FILE)= CHECKSUM",
				ErrAppliance, name, line)
		}
		out = append(out, sum{file, algorithm, value})
	}
	return out, nil
}

// assign finds the files of a manifest's checksums. A checksum without a file is harmless if every disk has its own.
// Otherwise it may be that of a renamed disk.
func (a *appliance) assign(sums []sum) error {
	a.sums = map[string]sum{}
	missing := ""
	for _, s := range sums {
		name := a.resolve(s.file)
		if _, ok := a.files[name]; !ok {
			missing = s.file
		}
		if other := a.sums[name]; other.algorithm == s.algorithm && !bytes.Equal(other.value, s.value) {
			return fmt.Errorf("%w: the manifest has two different checksums for %.100q; export the appliance again",
				ErrAppliance, name)
		}
		a.sums[name] = s
	}
	for _, d := range a.disks {
		if _, ok := a.sums[d.name]; !ok && missing != "" {
			return fmt.Errorf("%w: the manifest lists the missing file %.100q, but not the disk %.100q; correct the name",
				ErrAppliance, missing, d.name)
		}
	}
	return nil
}

func (s sum) hash() hash.Hash { return cmp.Or(s.algorithm, crypto.SHA256).New() }

func (s sum) compare(name string, h hash.Hash) error {
	if !bytes.Equal(h.Sum(nil), s.value) {
		return fmt.Errorf("%w: %.100q differs from its %s checksum in the manifest; copy or export the appliance again",
			ErrAppliance, name, strings.ReplaceAll(s.algorithm.String(), "-", ""))
	}
	return nil
}
