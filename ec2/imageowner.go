package ec2

import (
	"slices"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/imagecatalog"
)

// amazon is the owner alias of Amazon's images, which most configurations look for.
const amazon = "amazon"

// imageOwners has the owners by which a request finds an image.
type imageOwners struct {
	ids   []string
	alias string
}

// ownersOf returns the owners of an image to which the given public parameters point. Without an explicit publisher,
// the parameters imply one. A pulled image is not listed as its account's own, as in AWS.
func ownersOf(x fsm.Image, parameters []string) imageOwners {
	out := imageOwners{ids: []string{x.OwnerID()}}
	if x.Publisher != nil {
		out.alias = x.Publisher.OwnerAlias
		if !x.Pulled() {
			out.ids = append(out.ids, string(x.Account))
		}
		return out
	}
	for _, name := range parameters {
		out.alias = amazon
		if id, ok := imagecatalog.OwnerOf(name); ok {
			out.ids = append(out.ids, id)
		}
	}
	return out
}

// match reports whether the Owners of a request (account ids, aliases or self) select the image.
func (o imageOwners) match(c *principal.Caller, owners []string) bool {
	return len(owners) == 0 || slices.ContainsFunc(owners, func(owner string) bool {
		if owner == "self" {
			owner = c.Account
		}
		return slices.Contains(o.ids, owner) || o.alias != "" && owner == o.alias
	})
}
