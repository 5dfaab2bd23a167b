package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"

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
			if x.Image == "" {
				continue
			}
			image, _ := fsm.Images.Get(v, x.Image)
			out = append(out, admin.ImageAlias{Name: x.Name, Image: string(x.Image), Public: image.Public})
		}
		return nil
	})
}

// SetImageAlias has a public parameter lead to an image of the cluster.
func (o *Operator) SetImageAlias(ctx context.Context, in admin.ImageAlias) (admin.ImageAlias, error) {
	if err := admin.CheckPublicParameter(in.Name); err != nil {
		return in, err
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

// PublishImage makes an image public, with a publisher's identity and parameters.
func (o *Operator) PublishImage(ctx context.Context, id fsm.ImageID, in admin.ImagePublication) error {
	if err := in.Validate(); err != nil {
		return err
	}
	var parameters []fsm.PublicParameter
	for _, name := range slices.Compact(slices.Sorted(slices.Values(in.Parameters))) {
		parameters = append(parameters, fsm.PublicParameter{Name: name})
	}
	first, err := o.FirstAccount()
	if err != nil {
		return err
	}
	return o.decided(ctx, "PublishImage", map[string]any{"imageId": id, "publication": in}, func(d *fsm.Draft) error {
		image, _ := fsm.Images.Read(d, id)
		if image.Account != first {
			return fmt.Errorf("image %s not found in the cluster's initial account: see `hive image list`", id)
		}
		for _, m := range image.Mappings {
			if x, _ := fsm.Snapshots.Get(d.View(), m.Snapshot); len(x.Key) > 0 {
				return errors.New("an encrypted image cannot be public: disable EBS encryption by default for the import")
			}
		}
		image.Public = true
		if in.OwnerID != "" || in.OwnerAlias != "" {
			image.Publisher = &fsm.Publisher{OwnerID: in.OwnerID, OwnerAlias: in.OwnerAlias}
		}
		fsm.Images.Save(d, id, image)
		fsm.PublishParameters(d, id, parameters, o.cfg.Clock().UnixMilli())
		return nil
	})
}
