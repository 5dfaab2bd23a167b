package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/nftables"
)

// networkObjects lists the host's named network namespaces and nftables tables. Only root can create them.
func networkObjects() (all []string, err error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	namespaces, err := filepath.Glob("/run/netns/*")
	if err != nil {
		return nil, err
	}
	for _, path := range namespaces {
		all = append(all, "network namespace "+filepath.Base(path))
	}
	tables, err := new(nftables.Conn).ListTables()
	if err != nil && !errors.Is(err, fs.ErrPermission) { // root in a container may be unable to create any
		return nil, fmt.Errorf("list nftables tables: %w", err)
	}
	for _, table := range tables {
		all = append(all, fmt.Sprintf("nftables table %s (family %d)", table.Name, table.Family))
	}
	return all, nil
}

// networkLeaks returns the network objects that are new. It does not remove them, because they might belong to a
// cluster that somebody has started meanwhile.
func networkLeaks(before []string) ([]string, error) {
	now, err := networkObjects()
	return slices.DeleteFunc(now, func(name string) bool { return slices.Contains(before, name) }), err
}
