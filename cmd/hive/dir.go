package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"
)

// homeDir is the node's directory if nothing else is said.
const homeDir = "~/hive"

// dirFlag is the flag for the directory of a node that is there.
func dirFlag(dest *string) cli.Flag {
	f := newDirFlag(dest)
	f.DefaultText = homeDir + ", otherwise " + serviceDir
	return f
}

// newDirFlag is the flag for the directory of a new node.
func newDirFlag(dest *string) *cli.StringFlag {
	return &cli.StringFlag{
		Name: "hive-dir", Aliases: []string{"data-dir"}, EnvVars: []string{"HIVE_DIR"}, Value: homeDir,
		Usage: "the node's data `DIR`", Destination: dest,
	}
}

// resolveDir returns the absolute path of a node's directory. Without a node in the home directory, it is that of the
// service, if this user may read it.
func resolveDir(dir string) (string, error) {
	abs, err := absoluteDir(dir)
	if err != nil || dir != homeDir {
		return abs, err
	}
	if _, err := os.Stat(abs); errors.Is(err, os.ErrNotExist) && holdsNode(serviceDir) == nil {
		return serviceDir, nil
	}
	return abs, nil
}

// absoluteDir returns the absolute path of a directory. A leading ~ is the home directory.
func absoluteDir(dir string) (string, error) {
	if dir == "" {
		return "", errors.New("the data directory path is empty: specify it with --hive-dir")
	}
	if rest, home := strings.CutPrefix(dir, "~"); home && (rest == "" || rest[0] == '/') {
		h, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%s: %w: specify the data directory with --hive-dir", dir, err)
		}
		dir = filepath.Join(h, rest)
	}
	return filepath.Abs(dir)
}
