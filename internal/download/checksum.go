package download

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// Checksum is "sha256:" or "sha512:" followed by a digest in lowercase hex.
type Checksum string

var checksumForm = regexp.MustCompile(`^(?:(?:sha256:)?([0-9a-f]{64})|(?:sha512:)?([0-9a-f]{128}))$`)

// ParseChecksum parses a digest with an optional algorithm prefix.
func ParseChecksum(text string) (Checksum, error) {
	switch m := checksumForm.FindStringSubmatch(strings.ToLower(text)); {
	case m == nil:
		return "", fmt.Errorf("invalid checksum %q: expected sha256:HEX or sha512:HEX", text)
	case m[1] != "":
		return Checksum("sha256:" + m[1]), nil
	default:
		return Checksum("sha512:" + m[2]), nil
	}
}

// Verify reads r to its end, and returns ErrChecksum if the content has another digest.
func (c Checksum) Verify(r io.Reader) error {
	algorithm, _, _ := strings.Cut(string(c), ":")
	h := sha256.New()
	if algorithm == "sha512" {
		h = sha512.New()
	}
	if _, err := io.Copy(h, r); err != nil {
		return err
	}
	if got := fmt.Sprintf("%s:%x", algorithm, h.Sum(nil)); got != string(c) {
		return fmt.Errorf("%w: got %s, expected %s", ErrChecksum, got, c)
	}
	return nil
}
