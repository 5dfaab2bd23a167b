package operator

import (
	"context"
	"fmt"
	"regexp"

	"hive/fsm"
	"hive/node/admin"
)

// ImageAliases returns the public parameters that lead to images.
func (o *Operator) ImageAliases(ctx context.Context) ([]admin.ImageAlias, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	out := []admin.ImageAlias{}
	return out, o.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range fsm.ImageAliases.Scan(v, "") {
			image, _ := fsm.Images.Get(v, x.Image)
			out = append(out, admin.ImageAlias{Name: x.Name, Image: string(x.Image), Public: image.Public})
		}
		return nil
	})
}

// publicName is the form of the names that Amazon gives its public parameters.
var publicName = regexp.MustCompile(`^/aws/service(/[A-Za-z0-9_.\-]+)+$`)

// SetImageAlias has a public parameter lead to an image of the cluster.
func (o *Operator) SetImageAlias(ctx context.Context, in admin.ImageAlias) (admin.ImageAlias, error) {
	if !publicName.MatchString(in.Name) {
		return in, fmt.Errorf("invalid public parameter name %q: it must start with /aws/service/, "+
			"such as /aws/service/debian/release/13/latest/amd64", in.Name)
	}
	return in, o.decided(ctx, "SetImageAlias", map[string]any{"name": in.Name, "imageId": in.Image}, func(d *fsm.Draft) error {
		image, ok := fsm.Images.Get(d.View(), fsm.ImageID(in.Image))
		if !ok {
			return fmt.Errorf("image %s not found: see `hive image list`", in.Image)
		}
		in.Public = image.Public
		x, _ := fsm.ImageAliases.Read(d, in.Name)
		fsm.ImageAliases.Save(d, in.Name, fsm.ImageAlias{Name: in.Name, Image: image.ID, Version: x.Version + 1, Modified: o.cfg.Clock().UnixMilli()})
		return nil
	})
}

// RemoveImageAlias removes a public parameter.
func (o *Operator) RemoveImageAlias(ctx context.Context, name string) error {
	return o.decided(ctx, "RemoveImageAlias", map[string]any{"name": name}, func(d *fsm.Draft) error {
		if _, ok := fsm.ImageAliases.Read(d, name); !ok {
			return fmt.Errorf("image alias %s not found: see `hive image alias list`", name)
		}
		fsm.ImageAliases.Remove(d, name)
		return nil
	})
}
