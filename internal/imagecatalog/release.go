package imagecatalog

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// word matches what is safe in URLs, image names and SSM parameter names.
var word = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,39}$`)

// parse returns the distribution of NAME:VERSION, with its Version set.
func parse(reference string) (distribution, error) {
	name, version, _ := strings.Cut(reference, ":")
	var names []string
	for _, d := range distributions() {
		if d.Version = version; d.Name == name && word.MatchString(version) {
			return d, nil
		}
		names = append(names, d.Name)
	}
	return distribution{}, fmt.Errorf("image %q is not in the catalog: expected NAME:VERSION with one of the names %s",
		reference, strings.Join(names, ", "))
}

// Outline is Find for clients, which do not know the releases that an operator has added. The entry's locations and
// names still have their placeholders.
func Outline(reference, arch string) (Entry, error) {
	d, err := parse(reference)
	if err != nil {
		return Entry{}, err
	}
	return d.entries(map[string]string{"version": d.Version}).Find(reference, arch)
}

// With returns the catalog with another release of one of its distributions, or with other values for a release.
// variables has NAME=VALUE for each of the distribution's placeholders.
func (c Catalog) With(reference string, variables []string) (Catalog, error) {
	d, err := parse(reference)
	if err != nil {
		return c, err
	}
	release, valid := map[string]string{"version": d.Version}, true
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		valid = valid && word.MatchString(value) && release[name] == ""
		release[name] = value
	}
	newest := d.Releases[len(d.Releases)-1]
	if names := slices.Sorted(maps.Keys(newest)); !valid || !slices.Equal(names, slices.Sorted(maps.Keys(release))) {
		example := d.Name + ":" + newest["version"]
		for _, name := range names {
			if name != "version" {
				example += " " + name + "=" + newest[name]
			}
		}
		return c, fmt.Errorf("invalid variables for %s: follow the example %s", reference, example)
	}
	d.Added = true
	c = slices.DeleteFunc(slices.Clone(c), func(e Entry) bool { return e.Reference() == reference })
	c = append(c, d.entries(release)...)
	slices.SortStableFunc(c, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(versionKey(a.Version), versionKey(b.Version)))
	})
	return c, nil
}
