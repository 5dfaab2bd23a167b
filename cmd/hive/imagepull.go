package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/urfave/cli/v2"

	"hive/internal/imagecatalog"
	"hive/node/admin"
)

const (
	pullsPath        = "/v1/images/pulls"
	pullPollInterval = 200 * time.Millisecond
)

func imagePullCommand() *cli.Command {
	var dir string
	var in admin.ImagePullRequest
	arch := "x86_64"
	if runtime.GOARCH == "arm64" {
		arch = "arm64"
	}
	return &cli.Command{
		Name: "pull", Usage: "download an image from the catalog for all accounts", ArgsUsage: "NAME:VERSION",
		Description: `The daemon downloads the publisher's current build and verifies its checksum. The image gets the
owner ID, name, SSM parameters and root device name that it has in AWS. Repeat the command to
resume a failed download or to get a newer build. 'hive image catalog' lists the names.

Examples:
  hive image pull ubuntu:24.04
  hive image pull debian:12 --arch arm64 --mirror https://mirror.example.com/images`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "arch", Value: arch, DefaultText: "this host's", Usage: "`ARCHITECTURE`: x86_64 or arm64",
				Destination: &in.Arch},
			&cli.StringFlag{Name: "mirror", Usage: "`URL` of a mirror (default: the setting images.mirror)",
				EnvVars: []string{"HIVE_IMAGE_MIRROR"}, Destination: &in.Mirror},
			fixedIDFlag(), dirFlag(&dir),
		},
		Action: func(c *cli.Context) error { return runImagePull(c, dir, in) },
	}
}

func runImagePull(c *cli.Context, dir string, in admin.ImagePullRequest) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	in.Reference = c.Args().First()
	entry, err := imagecatalog.Outline(in.Reference, in.Arch)
	if err != nil {
		return usagef("%v", err)
	}
	fixed := admin.ImagePublication{IDs: c.StringSlice("image-id")}
	if err := fixed.Validate(); err != nil {
		return usagef("%v", err)
	}
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	var pull admin.ImagePull
	if err := d.Do(c.Context, "POST", pullsPath, in, &pull); err != nil {
		return d.explain(err)
	}
	out := outputOf(c)
	switch err := followPull(c.Context, d, out, &pull); {
	case err != nil:
		return fmt.Errorf("%w; task %s continues in the cluster: repeat the command to follow it", err, pull.Task)
	case pull.Error != "":
		return errors.New(pull.Error)
	case pull.Task == "":
		out.say("%s is up to date", in.Reference)
	default:
		out.say("pulled %s; the login user is %s", pull.Name, entry.User)
	}
	if len(fixed.IDs) > 0 {
		if err := d.Do(c.Context, "POST", publishPath(pull.Image), fixed, nil); err != nil {
			return fmt.Errorf("%s was pulled, but has no fixed ID: %w", pull.Image, d.explain(err))
		}
	}
	return out.answer(pull, func(w io.Writer) { fmt.Fprintln(w, pull.Image) })
}

// followPull shows the progress of a pull and updates it until it ends.
func followPull(ctx context.Context, d daemonClient, out output, pull *admin.ImagePull) error {
	bar := out.progress(100)
	defer bar.close()
	for pull.Image == "" && pull.Error == "" {
		showPercent(bar, pull.Step, int64(pull.Percent), 100)
		select {
		case <-time.After(pullPollInterval):
		case <-ctx.Done():
			return errors.New("interrupted")
		}
		var now admin.ImagePull
		if err := d.Do(ctx, "GET", pullsPath+"/"+pull.Task, nil, &now); err != nil {
			return d.explain(err)
		}
		*pull = now
	}
	return nil
}
