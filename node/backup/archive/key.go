package archive

import (
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"

	"hive/internal/textfile"
)

// ErrKey means that a key is none, or opens something else.
var ErrKey = errors.New("the key does not decrypt this backup")

// Key opens backups. Nobody but the operator has it: a cluster knows only the recipient, with which it writes backups.
type Key struct{ identity *age.X25519Identity }

// NewKey draws a key.
func NewKey() (Key, error) {
	identity, err := age.GenerateX25519Identity()
	return Key{identity}, err
}

// ParseKey reads a key from the text of a file, which may have lines of comment, as those of the tool age do.
func ParseKey(text string) (Key, error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		identity, err := age.ParseX25519Identity(line)
		if err != nil {
			break // the error would show the line
		}
		return Key{identity}, nil
	}
	return Key{}, fmt.Errorf("%w: expected a line that starts with AGE-SECRET-KEY-1", ErrKey)
}

// LoadKey reads a key's file.
func LoadKey(path string) (Key, error) {
	raw, err := textfile.Read(path)
	if err != nil {
		return Key{}, fmt.Errorf("backup key: %w", err)
	}
	k, err := ParseKey(string(raw))
	if err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return k, err
}

// Secret is the text to be kept.
func (k Key) Secret() string { return k.identity.String() }

// Recipient is the public part, with which backups are written.
func (k Key) Recipient() string { return k.identity.Recipient().String() }

// CheckRecipient refuses what backups cannot be written for.
func CheckRecipient(text string) error {
	if _, err := age.ParseX25519Recipient(text); err != nil {
		return fmt.Errorf("invalid recipient %q: expected a public key starting with age1, as printed by `hive backup key` or `age-keygen -y`", text)
	}
	return nil
}
