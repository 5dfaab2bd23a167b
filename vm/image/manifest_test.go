package image

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// utf16Of encodes ASCII text as Windows PowerShell does.
func utf16Of(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func unpackWith(t *testing.T, manifest, disk string) error {
	t.Helper()
	ovf := descriptor([]int{0}, "my%20disk.img")
	ovf.content = []byte(utf16Of(string(ovf.content)))
	file := ova(t, member{name: "._x.ovf"}, ovf, member{name: "x.mf", content: []byte(manifest)},
		member{name: "my disk.img", content: []byte(disk)})
	_, err := Unpack(t.Context(), file, t.TempDir(), nil)
	return err
}

func TestManifestsOfOtherProgramsDetectDamage(t *testing.T) {
	digits := fmt.Sprintf("%x", sha256.Sum256([]byte("intact")))
	line := "SHA256(my disk.img)= " + digits
	for name, text := range map[string]string{
		"byte-order mark": "\ufeff" + line + "\r\n",
		"UTF-16":          utf16Of(line + "\r\n"),
		"carriage return": "# checksums\r" + line + "\r",
		"OpenSSL 3":       "SHA2-256(./my disk.img)= " + digits,
		"sha256sum":       digits + " *my disk.img\n",
		"other case":      "sha256 (my%20disk.img) = " + strings.ToUpper(digits),
		"a removed ISO":   line + "\nSHA256(tools.iso)= " + digits,
	} {
		if err := unpackWith(t, text, "intact"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := unpackWith(t, text, "broken"); err == nil || !strings.Contains(err.Error(), "differs") {
			t.Errorf("%s, damaged: %v", name, err)
		}
	}
	for name, text := range map[string]string{
		"cut off":           line[:len(line)-1],
		"unknown algorithm": "BLAKE3(my disk.img)= " + digits,
		"another name":      "SHA256(MY DISK.IMG)= " + digits,
		"contradiction":     "SHA256(my disk.img)= " + strings.Repeat("0", 64) + "\n" + line,
	} {
		if err := unpackWith(t, text, "intact"); !errors.Is(err, ErrAppliance) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
