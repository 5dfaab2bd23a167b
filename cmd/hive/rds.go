package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
	"hive/node/admin"
	"hive/service/rds/dbagent"
	"hive/service/rds/dbimage"
	diskimage "hive/vm/image"
)

func rdsCommand() *cli.Command {
	return &cli.Command{
		Name: "rds", Category: categoryCompute, Usage: "set up RDS for PostgreSQL",
		Subcommands: []*cli.Command{buildDatabaseImageCommand()},
	}
}

func buildDatabaseImageCommand() *cli.Command {
	var dir, scratch string
	var o dbimage.Options
	return &cli.Command{
		Name: "build-image", Usage: "build and register the image that DB instances run",
		Description: `Installs Debian's PostgreSQL and pgBackRest in a disk image for this host's architecture, and offers
that version to all accounts. It requires root, access to a Debian mirror and 2 GiB of temporary
space. Repeat it to get security updates.

Examples:
  sudo hive rds build-image --hive-dir /var/lib/hive
  sudo hive rds build-image --mirror http://mirror.example.com/debian --output json`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "suite", Value: "trixie", Usage: "Debian `RELEASE`, which determines the major version",
				Destination: &o.Suite},
			&cli.StringFlag{Name: "mirror", Value: "http://deb.debian.org/debian",
				Usage: "`URL` of a Debian mirror; security updates come from URL-security", Destination: &o.Mirror},
			&cli.StringFlag{Name: "scratch", Usage: "temporary `DIR` (default: the system's temporary directory)",
				Destination: &scratch},
			dirFlag(&dir),
		},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			return runBuildDatabaseImage(c, dir, scratch, o)
		},
	}
}

// databaseImage is the answer of `hive rds build-image`.
type databaseImage struct {
	ID      string `json:"image_id"`
	Version string `json:"engine_version"`
}

func runBuildDatabaseImage(c *cli.Context, dir, scratch string, o dbimage.Options) (err error) {
	if err := dbimage.Check(); err != nil {
		return err
	}
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	if err := d.Do(c.Context, "POST", "/v1/rds", nil, nil); err != nil {
		return d.explain(err)
	}
	client, err := newImageClient(awscall.Config{Socket: filepath.Join(d.dir, admin.Socket), SocketPath: "/v1/rds/aws"})
	if err != nil {
		return err
	}
	if o.Agent, err = os.Executable(); err != nil {
		return err
	}
	if o.Dir, err = os.MkdirTemp(scratch, "hive-rds-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	out := outputOf(c)
	var log bytes.Buffer
	o.Log, o.Step = &log, func(step string) { out.say("%s", step) }
	image, err := dbimage.Build(c.Context, o)
	if err != nil {
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		return fmt.Errorf("%w:\n%s", err, strings.Join(lines[max(len(lines)-20, 0):], "\n"))
	}
	done := databaseImage{Version: image.Version}
	if done.ID, err = registerDatabaseImage(c.Context, client, out, image); err != nil {
		return err
	}
	return out.answer(done, func(w io.Writer) { fmt.Fprintf(w, "PostgreSQL %s is available\n", done.Version) })
}

// registerDatabaseImage imports an image, and deletes the earlier ones of its version. Guests that run from those keep
// their volumes.
func registerDatabaseImage(ctx context.Context, client imageClient, out output, image dbimage.Image) (string, error) {
	o := importOptions{rootDevice: "/dev/xvda", boot: bootUEFI, arch: "x86_64"}
	if runtime.GOARCH == "arm64" {
		o.arch = "arm64"
	}
	prefix := "postgres/" + image.Version + "/" + o.arch + "/" // RDS reads the version from the name
	o.name = prefix + time.Now().UTC().Format("20060102T150405Z")
	earlier, err := client.images(ctx, ec2.DescribeImagesInput{
		Owners: []string{"self"}, Filters: []types.Filter{{Name: new("name"), Values: []string{prefix + "*"}}},
	})
	if err != nil {
		return "", err
	}
	disks, err := openMachine(ctx, out, diskimage.Opener{}, image.File)
	if err != nil {
		return "", err
	}
	done, err := importDisks(ctx, client, out, disks, o)
	err = errors.Join(err, disks.Close())
	for _, old := range earlier {
		if err == nil {
			_, err = client.ec2.DeregisterImage(ctx, &ec2.DeregisterImageInput{ImageId: &old.ID, DeleteAssociatedSnapshots: new(true)})
		}
	}
	return done.ID, err
}

// databaseAgentCommand runs inside the guest of a DB instance.
func databaseAgentCommand() *cli.Command {
	return &cli.Command{
		Name: "database-agent", Hidden: true, Usage: "run PostgreSQL inside a DB instance",
		Action: func(c *cli.Context) error {
			return dbagent.Run(c.Context, slog.New(slog.NewTextHandler(c.App.ErrWriter, nil)))
		},
	}
}
