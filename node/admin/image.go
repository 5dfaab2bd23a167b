package admin

import (
	"fmt"
	"regexp"
)

// CatalogImage is an image that an operator can pull. GET /v1/images/catalog lists them.
type CatalogImage struct {
	Reference    string `json:"reference"` // "debian:12"
	Title        string `json:"title"`
	Arch         string `json:"architecture"`
	OwnerID      string `json:"owner_id"`
	RootDevice   string `json:"root_device_name"`
	User         string `json:"user"`
	URL          string `json:"url"` // "*" stands for the build number
	ChecksumsURL string `json:"checksums_url"`
	NeedsSeed    bool   `json:"needs_seed,omitempty"` // its instances get a NoCloud seed disk
	Image        string `json:"image_id,omitempty"`   // if it was pulled
	Added        bool   `json:"added,omitempty"`      // by an operator
}

// CatalogRelease is the body of PUT /v1/images/catalog. DELETE /v1/images/catalog/REFERENCE removes it.
type CatalogRelease struct {
	Reference string   `json:"reference"`
	Variables []string `json:"variables,omitempty"` // NAME=VALUE
}

// ImagePullRequest is the body of POST /v1/images/pulls.
type ImagePullRequest struct {
	Reference string `json:"reference"`
	Arch      string `json:"architecture"`
	Mirror    string `json:"mirror,omitempty"` // overrides the setting images.mirror
}

// ImagePull is the state of a pull, which runs until it has an Image or an Error. GET /v1/images/pulls/TASK returns it.
type ImagePull struct {
	Task    string `json:"task_id,omitempty"` // empty if the image was up to date
	Name    string `json:"name"`
	Step    string `json:"step,omitempty"`
	Percent int    `json:"percent"`
	Image   string `json:"image_id,omitempty"`
	Error   string `json:"failure,omitempty"`
}

// ImagePublication is the body of POST /v1/images/ID/publish, which makes an image public under a publisher's identity.
type ImagePublication struct {
	OwnerID    string        `json:"owner_id,omitempty"`
	OwnerAlias string        `json:"owner_alias,omitempty"`
	Parameters []string      `json:"parameters,omitempty"`
	IDs        FixedImageIDs `json:"fixed_ids,omitempty"`
}

// FixedImageIDs are AMI IDs that an operator has chosen. Each becomes an image that shares another one's snapshots.
type FixedImageIDs []string

const maxFixedImageIDs = 100 // in one request

// Validate refuses IDs that EC2 would call malformed.
func (ids FixedImageIDs) Validate() error {
	if len(ids) > maxFixedImageIDs {
		return fmt.Errorf("too many image IDs: specify at most %d at a time", maxFixedImageIDs)
	}
	for _, id := range ids {
		if !imageID.MatchString(id) {
			return fmt.Errorf("invalid image ID %q: expected ami- and 8 or 17 lowercase hexadecimal digits", id)
		}
	}
	return nil
}

var (
	imageID    = regexp.MustCompile(`^ami-([0-9a-f]{8}|[0-9a-f]{17})$`)
	ownerID    = regexp.MustCompile(`^\d{12}$`)
	publicName = regexp.MustCompile(`^/aws/service(/[A-Za-z0-9_.\-]+)+$`)
)

// Validate lets a client refuse bad input before it uploads the image.
func (p ImagePublication) Validate() error {
	if p.OwnerID != "" && !ownerID.MatchString(p.OwnerID) {
		return fmt.Errorf("invalid owner ID %q: expected 12 digits", p.OwnerID)
	}
	if p.OwnerAlias != "" && p.OwnerAlias != "amazon" && p.OwnerAlias != "aws-marketplace" {
		return fmt.Errorf("invalid owner alias %q: expected amazon or aws-marketplace", p.OwnerAlias)
	}
	for _, name := range p.Parameters {
		if err := CheckPublicParameter(name); err != nil {
			return err
		}
	}
	return p.IDs.Validate()
}

// CheckPublicParameter refuses a name that lacks the form of Amazon's public parameters.
func CheckPublicParameter(name string) error {
	if !publicName.MatchString(name) {
		return fmt.Errorf("invalid public parameter name %q: it must start with /aws/service/, "+
			"such as /aws/service/debian/release/13/latest/amd64", name)
	}
	return nil
}
