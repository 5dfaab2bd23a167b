package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
)

func daemonOf(dir string) (daemonClient, error) {
	dir, err := resolveDir(dir)
	return daemonClient{dir: dir, Client: admin.NewClient(dir)}, err
}

type daemonClient struct {
	*admin.Client
	dir string
}

// ask sends in to the daemon of the node in dir and decodes the answer into out.
func ask(c *cli.Context, dir, method, path string, in, out any) error {
	d, err := daemonOf(dir)
	if err != nil {
		return err
	}
	return d.explain(d.Do(c.Context, method, path, in, out))
}

// explain adds the directory to the error if the daemon cannot be reached.
func (d daemonClient) explain(err error) error {
	if errors.Is(err, admin.ErrNotRunning) && !holdsFiles(d.dir) && errors.Is(holdsNode(serviceDir), os.ErrPermission) {
		return fmt.Errorf("no node found in %s, and only root can access the service's node in %s: run the command with sudo",
			d.dir, serviceDir)
	}
	if errors.Is(err, admin.ErrNotRunning) {
		return fmt.Errorf("cannot connect to the daemon of the node in %s: start it with `hive start --hive-dir %s`, "+
			"or specify another directory with --hive-dir",
			d.dir, d.dir)
	}
	return err
}

func holdsFiles(dir string) bool {
	_, err := os.Stat(dir)
	return err == nil
}

// nodeID returns the id of a node that is given by name or id.
func nodeID(arg string) fsm.NodeID {
	if strings.HasPrefix(arg, "n-") {
		return fsm.NodeID(arg)
	}
	return fsm.NodeID("n-" + arg)
}
