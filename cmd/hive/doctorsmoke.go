package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/imagecatalog"
	"hive/node/admin"
	"hive/node/doctor"
	"hive/node/smoke"
	"hive/vm/qemu"
)

func smokeFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "smoke", Usage: "also test objects, guests, volumes, networking and live migration"},
		&cli.StringFlag{Name: "image", Value: "debian:12",
			Usage: "Linux `IMAGE` for --smoke: an AMI ID, or a catalog name, which is pulled if necessary"},
		&cli.DurationFlag{Name: "timeout", Value: 10 * time.Minute, Usage: "maximum `DURATION` of each step of --smoke"},
	}
}

func runSmoke(c *cli.Context, dir string, progress func(step string)) ([]doctor.Finding, error) {
	d, err := daemonOf(dir)
	if err != nil {
		return nil, err
	}
	found, err := smoke.Run(c.Context, smoke.Options{
		Dir: d.dir, Timeout: c.Duration("timeout"), Progress: progress,
		Image: func(ctx context.Context) (string, error) { return smokeImage(ctx, d, outputOf(c), c.String("image")) },
	})
	return found, d.explain(err)
}

// smokeImage returns the ID of an image. It contacts the publisher only if the image has never been pulled.
func smokeImage(ctx context.Context, d daemonClient, out output, image string) (string, error) {
	if strings.HasPrefix(image, "ami-") {
		return image, nil
	}
	in := admin.ImagePullRequest{Reference: image, Arch: qemu.HostArch()}
	if _, err := imagecatalog.Outline(in.Reference, in.Arch); err != nil {
		return "", err
	}
	var catalog []admin.CatalogImage
	if err := d.Do(ctx, "GET", catalogPath, nil, &catalog); err != nil {
		return "", err
	}
	for _, x := range catalog {
		if x.Reference == in.Reference && x.Arch == in.Arch && x.Image != "" {
			return x.Image, nil
		}
	}
	out.say("Pulling %s, which remains available after the test.", image)
	var pull admin.ImagePull
	err := d.Do(ctx, "POST", pullsPath, in, &pull)
	if err == nil {
		err = followPull(ctx, d, out, &pull)
	}
	if err == nil && pull.Error != "" {
		err = errors.New(pull.Error)
	}
	if err != nil {
		return "", fmt.Errorf("pull %s: %w", image, err)
	}
	return pull.Image, nil
}
