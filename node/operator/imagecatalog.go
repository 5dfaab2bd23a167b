package operator

import (
	"context"
	"fmt"
	"slices"

	"hive/fsm"
	"hive/internal/imagecatalog"
	"hive/node/admin"
)

// readCatalog calls fn with the built-in and the added releases.
func (o *Operator) readCatalog(ctx context.Context, fn func(*fsm.View, imagecatalog.Catalog) error) error {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	return o.cfg.Control.View(func(v *fsm.View) (err error) {
		catalog := imagecatalog.Builtin()
		for reference, release := range fsm.CatalogReleases.Scan(v, "") {
			if catalog, err = catalog.With(reference, release.Variables); err != nil {
				o.cfg.Log.Warn("an added release does not fit this version's image catalog", "err", err)
			}
		}
		return fn(v, catalog)
	})
}

func (o *Operator) catalogEntry(ctx context.Context, reference, arch string) (e imagecatalog.Entry, err error) {
	err = o.readCatalog(ctx, func(_ *fsm.View, catalog imagecatalog.Catalog) (err error) {
		if e, err = catalog.Find(reference, arch); err != nil {
			err = fmt.Errorf("%w; for a new release, see `hive image catalog add`", err)
		}
		return err
	})
	return e, err
}

// ImageCatalog lists the images that can be pulled.
func (o *Operator) ImageCatalog(ctx context.Context) (out []admin.CatalogImage, err error) {
	err = o.readCatalog(ctx, func(v *fsm.View, catalog imagecatalog.Catalog) error {
		for _, e := range catalog {
			alias, _ := fsm.ImageAliases.Get(v, e.HiveParameter(e.Arch))
			image, _ := fsm.Images.Get(v, alias.Image)
			out = append(out, admin.CatalogImage{
				Reference: e.Reference(), Title: e.Title, Arch: e.Arch, OwnerID: e.OwnerID, RootDevice: e.RootDevice,
				User: e.User, URL: e.URL("", e.File), ChecksumsURL: e.URL("", e.Checksums), NeedsSeed: e.Seed != "",
				Image: string(image.ID), Added: e.Added,
			})
		}
		return nil
	})
	return out, err
}

// AddCatalogRelease adds or replaces a release, and returns its entries.
func (o *Operator) AddCatalogRelease(ctx context.Context, in admin.CatalogRelease) ([]admin.CatalogImage, error) {
	if _, err := imagecatalog.Builtin().With(in.Reference, in.Variables); err != nil {
		return nil, err
	}
	parameters := map[string]any{"reference": in.Reference, "variables": in.Variables}
	err := o.decided(ctx, "AddCatalogRelease", parameters, func(d *fsm.Draft) error {
		fsm.CatalogReleases.Save(d, in.Reference, fsm.CatalogRelease{Variables: in.Variables})
		return nil
	})
	if err != nil {
		return nil, err
	}
	all, err := o.ImageCatalog(ctx)
	return slices.DeleteFunc(all, func(x admin.CatalogImage) bool { return x.Reference != in.Reference }), err
}

// RemoveCatalogRelease removes an added release. Its pulled images stay.
func (o *Operator) RemoveCatalogRelease(ctx context.Context, reference string) error {
	return o.decided(ctx, "RemoveCatalogRelease", map[string]any{"reference": reference}, func(d *fsm.Draft) error {
		if _, ok := fsm.CatalogReleases.Read(d, reference); !ok {
			return fmt.Errorf("%q is not an added release: see `hive image catalog`", reference)
		}
		fsm.CatalogReleases.Remove(d, reference)
		return nil
	})
}
