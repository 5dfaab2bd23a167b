package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"

	"hive/internal/download"
)

// imageSource is the local file of an import.
type imageSource struct {
	file string
	temp string // directory to remove
}

func (s imageSource) close() error { return os.RemoveAll(s.temp) }

// openSource downloads and verifies a file or URL, as far as it needs that.
func openSource(ctx context.Context, out output, source string, o importOptions) (s imageSource, err error) {
	u, err := url.Parse(source)
	remote := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if remote && o.scratch == "" {
		if o.scratch, err = downloadCache(); err != nil {
			return s, err
		}
	}
	if s.temp, err = os.MkdirTemp(o.scratch, "hive-import-"); err != nil {
		return s, err
	}
	if remote {
		s.file = filepath.Join(s.temp, path.Base(path.Join("disk", path.Clean("/"+u.Path))))
		err = s.download(ctx, out, download.File{URL: source, Checksum: o.checksum, Cache: o.scratch})
	} else {
		s.file = source
		err = s.verify(o.checksum)
	}
	if err != nil {
		return s, errors.Join(err, s.close())
	}
	return s, nil
}

// downloadCache returns a private directory, because partial downloads have predictable names.
func downloadCache() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no directory for the download: specify --scratch: %w", err)
	}
	dir = filepath.Join(dir, "hive")
	return dir, os.MkdirAll(dir, 0o700)
}

func (s imageSource) download(ctx context.Context, out output, f download.File) error {
	bar, step := out.progress(100), "downloading "+filepath.Base(s.file)
	defer bar.close()
	f.Progress = func(done, total int64) error {
		if total == 0 {
			bar.show(0, "%s: %d MB", step, done/50e6*50)
		} else {
			showPercent(bar, step, done, total)
		}
		return nil
	}
	return f.Save(ctx, s.file)
}

func (s imageSource) verify(sum download.Checksum) error {
	if sum == "" {
		return nil
	}
	f, err := os.Open(s.file)
	if err != nil {
		return err
	}
	return errors.Join(sum.Verify(f), f.Close())
}
