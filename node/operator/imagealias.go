package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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

// PublishImage makes an image public, with a publisher's identity, parameters and fixed IDs.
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
			p := *cmp.Or(image.Publisher, &fsm.Publisher{})
			p.OwnerID = cmp.Or(in.OwnerID, p.OwnerID)
			p.OwnerAlias = cmp.Or(in.OwnerAlias, p.OwnerAlias)
			image.Publisher = &p
		}
		fsm.Images.Save(d, id, image)
		fsm.PublishParameters(d, id, parameters, o.cfg.Clock().UnixMilli())
		return saveFixedIDs(d, image, in.IDs)
	})
}

// saveFixedIDs registers an image again under each ID. The copies are ordinary images, so every operation reports the
// ID that it was given. They have their own names, so that a lookup by name still has one result.
func saveFixedIDs(d *fsm.Draft, source fsm.Image, ids admin.FixedImageIDs) error {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		x := source
		x.ID, x.Name, x.CopyOf = fsm.ImageID(id), "fixed/"+id, source.ID
		x.Protection, x.ProtectedUntil = "", 0
		if p := source.Publisher; p != nil { // without the checksum, by which a pull finds the source
			x.Publisher = &fsm.Publisher{OwnerID: p.OwnerID, OwnerAlias: p.OwnerAlias, Seed: p.Seed}
		}
		if other, ok := fsm.Images.Read(d, x.ID); ok {
			if other.Account == x.Account && slices.Equal(other.Mappings, x.Mappings) {
				continue
			}
			return fmt.Errorf("image ID %s is in use for another disk: deregister that image first", id)
		}
		if _, ok := fsm.RecycleBin.Read(d, id); ok {
			return fmt.Errorf("image ID %s is in the Recycle Bin: restore it, or wait until its retention ends", id)
		}
		if other, ok := fsm.ImageNamed(d.View(), x.Account, x.Name); ok {
			return fmt.Errorf("image name %s is in use: deregister %s first", x.Name, other.ID)
		}
		fsm.SaveImage(d, x)
		// Tags with this prefix select the guest's devices. Others would make lookups by tag ambiguous.
		d.Tag(x.Account, id, slices.DeleteFunc(slices.Clone(fsm.TagsOf(d.View(), string(source.ID))),
			func(t fsm.Tag) bool { return !strings.HasPrefix(t.Key, "hive:") }))
	}
	return nil
}
