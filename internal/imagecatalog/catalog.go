// Package imagecatalog lists the distributions' cloud images: where their publishers serve them, and how the
// corresponding AMIs are identified in AWS. It contains no digests and downloads nothing.
//
// catalog.json has one object per distribution. Each combination of its releases and architectures is an entry, and
// their members replace the {placeholders} in the object's strings.
package imagecatalog

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
)

//go:embed catalog.json
var catalog []byte

// Entry is one release for one architecture.
type Entry struct {
	Name    string `json:"name"`
	Version string `json:"-"`
	Arch    string `json:"-"` // EC2's name
	Title   string `json:"title"`

	Directory string `json:"directory"` // URL with a trailing slash
	File      string `json:"file"`      // "*" matches the build number
	Checksums string `json:"checksums"`

	ImageName  string   `json:"image_name"` // "*" is the build number, or the date if File has none
	OwnerID    string   `json:"owner_id"`
	OwnerAlias string   `json:"owner_alias"`
	Namespace  string   `json:"namespace"`  // prefix of the publisher's SSM parameters
	Parameters []string `json:"parameters"` // relative to Namespace
	RootDevice string   `json:"root_device"`
	RootGiB    int64    `json:"root_gib"` // default size of the root volume, unless the disk is larger
	User       string   `json:"user"`
	// Seed names the program that reads a NoCloud seed disk, in images that ignore EC2's metadata service.
	Seed  string `json:"seed"`
	Added bool   `json:"-"` // by an operator
}

type distribution struct {
	Entry
	Releases      []map[string]string
	Architectures map[string]map[string]string
}

var distributions = sync.OnceValue(func() (all []distribution) {
	if err := json.Unmarshal(catalog, &all); err != nil {
		panic(err) // the file is embedded and tested
	}
	return all
})

func (d distribution) entries(release map[string]string) (out Catalog) {
	for _, arch := range []string{"x86_64", "arm64"} {
		d.Version, d.Arch = release["version"], arch
		out = append(out, d.expand(release).expand(d.Architectures[arch]))
	}
	return out
}

func (e Entry) expand(variables map[string]string) Entry {
	e.Parameters = slices.Clone(e.Parameters)
	fields := []*string{&e.Title, &e.Directory, &e.File, &e.Checksums, &e.ImageName}
	for i := range e.Parameters {
		fields = append(fields, &e.Parameters[i])
	}
	for name, value := range variables {
		for _, field := range fields {
			*field = strings.ReplaceAll(*field, "{"+name+"}", value)
		}
	}
	return e
}

// Catalog is ordered by name and version.
type Catalog []Entry

// Builtin returns the releases that this version of Hive knows.
func Builtin() (all Catalog) {
	for _, d := range distributions() {
		for _, release := range d.Releases {
			all = append(all, d.entries(release)...)
		}
	}
	return all
}

// Find returns the entry for NAME:VERSION.
func (c Catalog) Find(reference, arch string) (Entry, error) {
	var known []string
	for _, e := range c {
		if e.Arch != arch {
			continue
		}
		if e.Reference() == reference {
			return e, nil
		}
		known = append(known, e.Reference())
	}
	if known == nil {
		return Entry{}, fmt.Errorf("invalid architecture %q: expected x86_64 or arm64", arch)
	}
	return Entry{}, fmt.Errorf("image %q is not in the catalog: expected one of %s", reference, strings.Join(known, ", "))
}

// OwnerOf returns the AWS account that publishes an SSM parameter.
func OwnerOf(parameter string) (id string, ok bool) {
	for _, e := range distributions() {
		if e.Namespace != "" && strings.HasPrefix(parameter, e.Namespace) {
			return e.OwnerID, true
		}
	}
	return "", false
}

// Reference returns NAME:VERSION.
func (e Entry) Reference() string { return e.Name + ":" + e.Version }

// HiveParameter returns the name of one of Hive's own SSM parameters for the release: an architecture, or "user".
func (e Entry) HiveParameter(leaf string) string {
	return "/aws/service/hive/images/" + e.Name + "/" + e.Version + "/" + leaf
}

// URL returns the location of a file in the entry's directory. A mirror serves https://HOST/PATH as MIRROR/HOST/PATH.
func (e Entry) URL(mirror, file string) string {
	if mirror == "" {
		return e.Directory + file
	}
	return strings.TrimRight(mirror, "/") + "/" + strings.TrimPrefix(e.Directory, "https://") + file
}

// CheckMirror validates a mirror's URL, which may be empty. It refuses credentials, because the URL is stored and
// logged in plain text.
func CheckMirror(mirror string) error {
	u, err := url.Parse(mirror)
	if mirror != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		u.User != nil || strings.ContainsAny(mirror, "?#")) {
		return errors.New("invalid image mirror: expected an http:// or https:// URL without credentials or a query")
	}
	return nil
}
