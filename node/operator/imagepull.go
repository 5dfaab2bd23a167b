package operator

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"hive/fsm"
	"hive/internal/imagecatalog"
	"hive/node/admin"
	"hive/node/cluster"
)

const maxChecksumFile = 1 << 20 // bytes

// PullImage starts an import task for the current build of a catalog image. If that build is being pulled or is
// present already, it returns that pull or image.
func (o *Operator) PullImage(ctx context.Context, in admin.ImagePullRequest) (out admin.ImagePull, err error) {
	entry, err := o.catalogEntry(ctx, in.Reference, in.Arch)
	if err != nil {
		return out, err
	}
	mirror, err := o.imageMirror(ctx, in.Mirror)
	if err != nil {
		return out, err
	}
	pull, err := o.resolvePull(ctx, entry, mirror)
	if err != nil && mirror == "" {
		err = fmt.Errorf("%w; without internet access, configure the setting images.mirror", err)
	}
	if err != nil {
		return out, err
	}
	task, err := o.newPullTask(entry, pull)
	if err != nil {
		return out, err
	}
	parameters := map[string]any{"reference": in.Reference, "url": pull.URL, "checksum": pull.Publisher.Checksum}
	err = o.decided(ctx, "PullImage", parameters, func(d *fsm.Draft) error {
		out = startPull(d, task)
		return nil
	})
	return out, err
}

// imageMirror returns the mirror for a pull, or "" for the publisher's site.
func (o *Operator) imageMirror(ctx context.Context, requested string) (mirror string, err error) {
	if err := imagecatalog.CheckMirror(requested); err != nil {
		return "", err
	}
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return "", err
	}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		c, _ := fsm.TheCluster(v)
		b, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey)
		mirror = cmp.Or(requested, b.Tuning.ImageMirror)
		return err
	})
	return mirror, err
}

// resolvePull reads the publisher's checksum file to find the current build.
func (o *Operator) resolvePull(ctx context.Context, e imagecatalog.Entry, mirror string) (*fsm.ImagePull, error) {
	checksums, err := o.cfg.Download(ctx, e.URL(mirror, e.Checksums), maxChecksumFile)
	if err != nil {
		return nil, err
	}
	build, err := e.Latest(checksums, o.cfg.Clock())
	if err != nil {
		return nil, fmt.Errorf("no image found at %s: %w", e.URL(mirror, ""), err)
	}
	pull := &fsm.ImagePull{
		URL: e.URL(mirror, build.File), Name: build.ImageName, RootDevice: e.RootDevice, RootSize: e.RootGiB,
		Publisher: fsm.Publisher{
			OwnerID: e.OwnerID, OwnerAlias: e.OwnerAlias, Reference: e.Reference(), Checksum: string(build.Checksum),
			Seed: e.Seed,
		},
		Parameters: []fsm.PublicParameter{{Name: e.HiveParameter(e.Arch)}, {Name: e.HiveParameter("user"), Value: e.User}},
	}
	for _, name := range e.Parameters {
		pull.Parameters = append(pull.Parameters, fsm.PublicParameter{Name: e.Namespace + name})
	}
	return pull, nil
}

func (o *Operator) newPullTask(e imagecatalog.Entry, pull *fsm.ImagePull) (fsm.ImportTask, error) {
	var random [9]byte
	if _, err := io.ReadFull(o.cfg.Rand, random[:]); err != nil {
		return fsm.ImportTask{}, err
	}
	image := "ami-" + fmt.Sprintf("%x", random)[:17]
	account, err := o.FirstAccount()
	task := fsm.ImportTask{
		ID: "import-" + image, Account: account, Node: o.cfg.Self.About().Node, Status: fsm.ImportActive,
		Message: "pending", Description: e.Title, Arch: e.Arch, Image: fsm.ImageID(image),
		Created: o.cfg.Clock().UnixMilli(), Pull: pull,
	}
	if e.Arch == "arm64" {
		task.BootMode = "uefi"
	}
	return task, err
}

// startPull saves a task, unless another task or an image has the same source.
func startPull(d *fsm.Draft, task fsm.ImportTask) admin.ImagePull {
	source := task.Pull.Publisher
	for _, t := range fsm.ImportTasks.ReadBy(d, fsm.ByState, fsm.ImportActive) {
		if t.Pull != nil && t.Pull.Publisher == source && t.Arch == task.Arch {
			return pullState(t)
		}
	}
	for _, x := range fsm.Images.ReadBy(d, fsm.ByAccount, string(task.Account)) {
		if x.Pulled() && *x.Publisher == source && x.Arch == task.Arch {
			fsm.PublishParameters(d, x.ID, task.Pull.Parameters, task.Created)
			return admin.ImagePull{Name: x.Name, Percent: 100, Image: string(x.ID)}
		}
	}
	fsm.ImportTasks.Save(d, task.ID, task)
	return pullState(task)
}

// ImagePull returns this node's view of a pull, so that a client can follow it during an election.
func (o *Operator) ImagePull(id string) (out admin.ImagePull, err error) {
	err = o.cfg.Control.View(func(v *fsm.View) error {
		task, _ := fsm.ImportTasks.Get(v, id)
		if task.Pull == nil {
			return fmt.Errorf("image pull %q not found", id)
		}
		out = pullState(task)
		return nil
	})
	return out, err
}

func pullState(t fsm.ImportTask) admin.ImagePull {
	out := admin.ImagePull{Task: t.ID, Name: t.Pull.Name, Percent: t.Progress}
	switch t.Status {
	case fsm.ImportActive:
		out.Step = t.Message
	case fsm.ImportCompleted:
		out.Image = string(t.Image)
	default:
		out.Error = cmp.Or(strings.TrimPrefix(strings.TrimPrefix(t.Message, "ClientError: "), "ServerError: "), t.Status)
	}
	return out
}
