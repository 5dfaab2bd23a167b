package awsprofile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// File is the new content of a file.
type File struct {
	Path    string
	Content []byte
	Secret  bool // restricts an existing file to its owner; a new file always is
}

// Write replaces files. It stages all of them before it renames the first, so a full disk or a missing permission
// changes none.
func Write(files ...File) (err error) {
	var staged []string
	defer func() {
		for _, name := range staged {
			err = errors.Join(err, os.Remove(name))
		}
	}()
	for _, f := range files {
		name, err := f.stage()
		if err != nil {
			return fmt.Errorf("cannot write %s: %w", f.Path, err)
		}
		staged = append(staged, name)
	}
	for _, f := range files {
		if err := os.Rename(staged[0], resolve(f.Path)); err != nil {
			return err
		}
		staged = staged[1:]
	}
	return nil
}

// stage writes the content to a temporary file beside its destination.
func (f File) stage() (string, error) {
	path, mode := resolve(f.Path), fs.FileMode(0o600)
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return "", err
	case !info.Mode().IsRegular(): // AWS_CONFIG_FILE=/dev/null is common
		return "", errors.New("not a regular file")
	case !f.Secret:
		mode = info.Mode().Perm()
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path))
	if err != nil {
		return "", err
	}
	_, err = tmp.Write(f.Content)
	if err := errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		return "", errors.Join(err, os.Remove(tmp.Name()))
	}
	return tmp.Name(), nil
}

// resolve follows symbolic links, which dotfile managers create. It returns the path of a missing file unchanged.
func resolve(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}
