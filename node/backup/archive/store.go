package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// File is a file of a Store.
type File struct {
	Name string // with slashes
	Size int64
}

// Store keeps the files of backups. A file is whole or not there. ErrNotExist of package fs means that a file is missing.
type Store interface {
	// Put writes a file. It may read the content more than once.
	Put(ctx context.Context, name string, content io.ReaderAt, size int64) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the files whose names begin with prefix, in order.
	List(ctx context.Context, prefix string) ([]File, error)
	// Delete removes a file. That it is missing is no error.
	Delete(ctx context.Context, name string) error
	// String names the place for people. It has no secret.
	String() string
}

// Directory is a Store in a directory of this host, which may be a network's.
type Directory string

func (d Directory) String() string { return string(d) }

func (d Directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// unfinished is the suffix of files that are being written.
const unfinished = ".part"

// Put never creates the directory itself: see Claim.
func (d Directory) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	return errors.Join(putFile(ctx, root, name, io.NewSectionReader(content, 0, size)), root.Close())
}

func putFile(ctx context.Context, root *os.Root, name string, content io.Reader) error {
	path := filepath.FromSlash(name)
	if err := root.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := root.OpenFile(path+unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, reading(ctx, content))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = root.Rename(path+unfinished, path)
	}
	if err != nil {
		return errors.Join(err, root.Remove(path+unfinished))
	}
	return errors.Join(syncDir(root, filepath.Dir(path)), syncDir(root, "."))
}

func syncDir(root *os.Root, path string) error {
	f, err := root.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.path(name))
}

func (d Directory) List(ctx context.Context, prefix string) (out []File, err error) {
	if _, err := os.Stat(string(d)); err != nil {
		return nil, fmt.Errorf("backups in %s: %w", d, err)
	}
	below, _ := filepath.Split(filepath.FromSlash(prefix)) // the files are there and nowhere else
	err = filepath.WalkDir(filepath.Join(string(d), below), func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // nothing was written there, or it was just deleted
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if entry.IsDir() {
			return d.skip(path, prefix)
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was just renamed
		}
		if err != nil {
			return err
		}
		name, err := filepath.Rel(string(d), path)
		if name = filepath.ToSlash(name); strings.HasPrefix(name, prefix) {
			out = append(out, File{name, info.Size()})
		}
		return err
	})
	slices.SortFunc(out, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

// skip leaves out directories in which no name begins with prefix.
func (d Directory) skip(path, prefix string) error {
	name, err := filepath.Rel(string(d), path)
	if name = filepath.ToSlash(name) + "/"; err != nil || name == "./" || strings.HasPrefix(name, prefix) || strings.HasPrefix(prefix, name) {
		return err
	}
	return fs.SkipDir
}

// Delete also removes the directories that become empty.
func (d Directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for dir := filepath.Dir(d.path(name)); dir != filepath.Clean(string(d)); dir = filepath.Dir(dir) {
		if os.Remove(dir) != nil { // it has other files
			break
		}
	}
	return nil
}

// reading returns a reader that ends with ctx.
func reading(ctx context.Context, r io.Reader) io.Reader { return &contextReader{ctx, r} }

type contextReader struct {
	ctx context.Context //nolint:containedctx // an io.Reader is given none
	r   io.Reader
}

func (c *contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
