package vmimport

import (
	"context"
	"path/filepath"

	"hive/fsm"
	"hive/internal/download"
)

// A pull is an import whose source is a URL and whose image is public. Only node/operator creates such tasks, so no
// tenant can make a node fetch a URL.

// downloadsDirName holds partial downloads. Unlike a task's directory, it survives restarts and failures.
const downloadsDirName = "downloads"

// download fetches and verifies the file of a pull.
func (m *Manager) download(ctx context.Context, task *fsm.ImportTask, dst string) error {
	return download.File{
		URL: task.Pull.URL, Checksum: download.Checksum(task.Pull.Publisher.Checksum),
		Cache:    filepath.Join(m.cfg.Scratch, downloadsDirName),
		Progress: m.stage(ctx, task, "downloading", 0, progressRead),
	}.Save(ctx, dst)
}

// registerPulled returns the command that registers an image with its publisher's identity. Two builds can have the
// same name.
func registerPulled(image fsm.Image, pull *fsm.ImagePull) fsm.Command {
	image.Name, image.RootDevice, image.Publisher, image.Public = pull.Name, pull.RootDevice, &pull.Publisher, true
	root := &image.Mappings[0]
	root.Device, root.Size = pull.RootDevice, max(root.Size, pull.RootSize)
	return &fsm.RegisterImage{Image: image, Copy: true}
}

// publishParameters points the SSM parameters of a pull to its image.
func (m *Manager) publishParameters(ctx context.Context, task *fsm.ImportTask) error {
	return m.Decide(ctx, nil, func(d *fsm.Draft) error {
		fsm.PublishParameters(d, task.Image, task.Pull.Parameters, m.Now())
		return nil
	})
}
