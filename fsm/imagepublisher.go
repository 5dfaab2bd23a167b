package fsm

// Publisher is the AWS identity under which an operator has published an image. The image still belongs to its
// account. No operation of the AWS API sets or copies it.
type Publisher struct {
	OwnerID    string `cbor:"1,keyasint,omitempty"`
	OwnerAlias string `cbor:"2,keyasint,omitempty"`
	// Reference ("debian:12") and Checksum identify the source of a pulled image.
	Reference string `cbor:"3,keyasint,omitempty"`
	Checksum  string `cbor:"4,keyasint,omitempty"`
	Seed      string `cbor:"5,keyasint,omitempty"` // the default for Hardware.Seed
}

// ImagePull is the part of an import task that an operator has started from the image catalog.
type ImagePull struct {
	URL        string            `cbor:"1,keyasint"`
	Name       string            `cbor:"2,keyasint"`
	RootDevice string            `cbor:"3,keyasint"`
	RootSize   int64             `cbor:"4,keyasint"` // GiB, unless the disk is larger
	Publisher  Publisher         `cbor:"5,keyasint"`
	Parameters []PublicParameter `cbor:"6,keyasint"`
}

// PublicParameter is an SSM parameter to publish with an image.
type PublicParameter struct {
	Name  string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint,omitempty"` // "": the image's id
}

// OwnerID returns the owner that EC2 reports.
func (x Image) OwnerID() string {
	if x.Publisher != nil && x.Publisher.OwnerID != "" {
		return x.Publisher.OwnerID
	}
	return string(x.Account)
}

// Pulled reports whether the image came from the catalog.
func (x Image) Pulled() bool { return x.Publisher != nil && x.Publisher.Reference != "" }

// PublishParameters sets the public parameters of an image. Those that have their value already keep their version.
func PublishParameters(d *Draft, image ImageID, parameters []PublicParameter, now int64) {
	for _, p := range parameters {
		old, _ := ImageAliases.Read(d, p.Name)
		x := ImageAlias{Name: p.Name, Value: p.Value, Version: old.Version + 1, Modified: now}
		if p.Value == "" {
			x.Image = image
		}
		if x.Image != old.Image || x.Value != old.Value {
			ImageAliases.Save(d, p.Name, x)
		}
	}
}

// ImageAlias is a public parameter, such as /aws/service/ami-amazon-linux-latest/…: the operator's choice which image of the cluster every
// account finds under Amazon's name.
type ImageAlias struct {
	Meta
	Name     string  `cbor:"1,keyasint"`
	Image    ImageID `cbor:"2,keyasint"`
	Version  int64   `cbor:"3,keyasint"`           // grows with each change
	Modified int64   `cbor:"4,keyasint"`           // Unix ms
	Value    string  `cbor:"5,keyasint,omitempty"` // instead of Image: a text, such as an image's login user
}

// PublicPath begins the names of public parameters. No account can have a parameter there.
const PublicPath = "/aws/"

// ImageAliases has the public parameters. The key is the name.
var ImageAliases = NewTable(Schema[string, ImageAlias]{Name: "image-alias"})

// CatalogRelease is a release of a distribution that an operator has added to the image catalog.
type CatalogRelease struct {
	Meta
	Variables []string `cbor:"1,keyasint,omitempty"` // NAME=VALUE, for the distribution's placeholders
}

// CatalogReleases has the added releases. The key is NAME:VERSION.
var CatalogReleases = NewTable(Schema[string, CatalogRelease]{Name: "catalog-release"})
