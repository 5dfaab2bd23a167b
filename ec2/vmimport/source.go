package vmimport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// fetchSource copies an import's source into dir, decompresses it, and records its format if the request had none.
func (m *Manager) fetchSource(ctx context.Context, task *fsm.ImportTask, dir string) (file string, err error) {
	source, fetch := filepath.Join(dir, "object"), m.fetchObject
	if task.Pull != nil {
		fetch = m.download
	}
	if err := fetch(ctx, task, source); err != nil {
		return "", err
	}
	if task.Format == formatRaw && task.Image == "" {
		return source, nil // a data disk can start with any bytes
	}
	err = m.convertStage(ctx, task, progressRead, progressExpand,
		func(ctx context.Context, progress func(done, total int64)) error {
			file, err = m.cfg.Decompress(ctx, source, dir, progress)
			return err
		})
	if err == nil && file != source {
		err = os.Remove(source)
	}
	if err != nil || task.Format != "" {
		return file, err
	}
	format, err := m.cfg.Detect(file)
	if err == nil && format == formatOVA && task.Image == "" {
		err = errors.New("the file is an OVA appliance: import it with ImportImage")
	}
	if err != nil {
		return "", clientError{err}
	}
	return file, m.record(ctx, task, func(t *fsm.ImportTask) { t.Format = format })
}

func (m *Manager) fetchObject(ctx context.Context, task *fsm.ImportTask, dst string) error {
	body, size, err := m.cfg.Objects(ctx, principal.RootOf(string(task.Account), m.Region), task.Bucket, task.Key)
	if err != nil {
		return err
	}
	if err := errors.Join(m.copyObject(ctx, task, body, size, dst), body.Close()); err != nil {
		return fmt.Errorf("read s3://%s/%s: %w", task.Bucket, task.Key, err)
	}
	return nil
}

func (m *Manager) copyObject(ctx context.Context, task *fsm.ImportTask, body io.Reader, size int64, name string) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	report := m.stage(ctx, task, "validating", 0, progressRead)
	var done int64
	for err = report(0, size); err == nil; err = report(done, size) {
		var n int64
		n, err = io.CopyN(f, body, 8<<20)
		done += n
		if err != nil || ctx.Err() != nil {
			err = errors.Join(err, ctx.Err())
			break
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err == nil && done != size {
		err = fmt.Errorf("the object is %d bytes, but %d were received", size, done)
	}
	return errors.Join(err, f.Close())
}
