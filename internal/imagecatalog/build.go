package imagecatalog

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"hive/internal/download"
	"hive/internal/textfile"
)

// Build is the file that a publisher currently offers for an entry.
type Build struct {
	File      string
	Checksum  download.Checksum
	ImageName string
}

var (
	bsdLine = regexp.MustCompile(`^SHA(?:256|512) ?\((.+)\) ?= ([[:xdigit:]]+)$`)
	gnuLine = regexp.MustCompile(`^([[:xdigit:]]+)\s+\*?(.+)$`)
	digits  = regexp.MustCompile(`\d+`)
)

// Latest returns the newest build in the entry's checksum file. It skips comments and PGP armor.
func (e Entry) Latest(checksums []byte, now time.Time) (Build, error) {
	text, err := textfile.Decode(checksums)
	if err != nil {
		return Build{}, fmt.Errorf("%s: %w", e.Checksums, err)
	}
	wanted := regexp.MustCompile(`^` + strings.Replace(regexp.QuoteMeta(e.File), `\*`, `[\d.-]{1,40}`, 1) + `$`)
	var latest Build
	for line := range strings.Lines(string(text)) {
		file, digest := e.parseLine(strings.TrimSpace(line))
		file = strings.TrimPrefix(file, "./")
		sum, err := download.ParseChecksum(digest)
		if err == nil && wanted.MatchString(file) && versionKey(file) > versionKey(latest.File) {
			latest = Build{File: file, Checksum: sum}
		}
	}
	if latest.File == "" {
		return Build{}, fmt.Errorf("%s has no checksum for %s", e.Checksums, e.File)
	}
	prefix, suffix, _ := strings.Cut(e.File, "*")
	number := strings.TrimSuffix(strings.TrimPrefix(latest.File, prefix), suffix)
	latest.ImageName = strings.Replace(e.ImageName, "*", cmp.Or(number, now.UTC().Format("20060102")), 1)
	return latest, nil
}

func (e Entry) parseLine(line string) (file, digest string) {
	if m := bsdLine.FindStringSubmatch(line); m != nil {
		return m[1], m[2]
	}
	if m := gnuLine.FindStringSubmatch(line); m != nil {
		return m[2], m[1]
	}
	return strings.TrimSuffix(e.Checksums, ".sha512"), line // Alpine's FILE.sha512 has only the digest
}

// versionKey pads numbers, so that 9.10 sorts after 9.9.
func versionKey(name string) string {
	return digits.ReplaceAllStringFunc(name, func(n string) string { return fmt.Sprintf("%040s", n) })
}
