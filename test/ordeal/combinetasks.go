package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"hive/node/admin"
	"hive/test/rig"
)

// hive runs a command on the operator's node.
func (c *combined) hive(ctx context.Context, args ...string) error {
	_, err := c.home.Command(ctx, args...)
	return err
}

func (c *combined) rotate(ctx context.Context) error {
	return c.hive(ctx, "key", "rotate", "all", "--yes", "--end-sessions")
}

func (c *combined) createBackupKey(ctx context.Context) error {
	if _, err := os.Stat(c.path("backup.key")); err == nil {
		return nil // the other event has created it
	}
	key, err := c.home.Command(ctx, "backup", "key")
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(c.path("backup.key"), key, 0o600), os.Mkdir(c.path("backups"), 0o700))
}

// backUp creates a backup. It must be whole, unless it reports blobs that a recovery has lost.
func (c *combined) backUp(ctx context.Context) error {
	out, err := c.home.Command(ctx, "backup", "create", "--data", "--to", c.path("backups"), "--output", "json")
	if err != nil {
		return err
	}
	var made admin.Backup
	if err = json.Unmarshal(out, &made); err == nil {
		if made.Missing > 0 && c.has("recover") {
			return fmt.Errorf("%s lacks %d blobs", made.Name, made.Missing)
		}
		err = c.hive(ctx, "backup", "verify", "--data", "--from", c.path("backups"), "--key", c.path("backup.key"), made.Name)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errViolation, err)
	}
	return nil
}

// drill is a second cluster, restored from the scheduled backups of the first one while that runs.
type drill struct {
	run
	saved []int // objects that were acknowledged before the backup
}

func (c *combined) prepareDrill(ctx context.Context) error {
	if err := errors.Join(c.createBackupKey(ctx), os.Mkdir(c.path("drill"), 0o700)); err != nil {
		return err
	}
	c.drill.saved = c.objects.acknowledged()
	if err := c.hive(ctx, "backup", "schedule", "--every", "1h", "--keep", "9", "--data", "--to", c.path("backups")); err != nil {
		return err
	}
	h, err := newHost(ctx, c.path("drill"), founders, rand.Uint64())
	if err != nil {
		return err
	}
	place := rig.Options{Bin: c.bin, Dir: c.path("drill"), Nodes: founders, Zones: 1}
	h.options(&place)
	c.drill.host, c.drill.cluster = h, rig.Made(place, c.cluster.AccessKey, c.cluster.Secret)
	return poll(ctx, "a scheduled backup", func() error {
		s, err := c.home.Status(ctx)
		if err == nil && (s.Backup == nil || s.Backup.Last == "") {
			err = fmt.Errorf("the plan is %+v", s.Backup)
		}
		return err
	})
}

// restore does not depend on the original cluster, so every failure is a violation.
func (c *combined) restore(ctx context.Context) error {
	restored := c.drill.cluster
	err := restored.Restore(ctx, c.path("backups"), c.path("backup.key"))
	if err == nil {
		err = checkObjects(ctx, clientConfig(restored, restored.Nodes[0]), c.drill.saved)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errViolation, err)
	}
	return nil
}

// checkDrill fails if the restored cluster has written to the place of the original's backups.
func (c *combined) checkDrill(ctx context.Context) error {
	if c.drill.cluster == nil {
		return nil
	}
	s, err := c.drill.cluster.Nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	written, err := filepath.Glob(filepath.Join(c.path("backups"), "*"+string(s.ClusterID)))
	if len(written) > 0 {
		return fmt.Errorf("the drill wrote %v", written)
	}
	return err
}

func (c *combined) joinToken(ctx context.Context) (string, error) {
	var token admin.NewToken
	err := poll(ctx, "a join token", func() error {
		return c.home.Admin().Do(ctx, "POST", "/v1/tokens", admin.TokenRequest{}, &token)
	})
	return token.Token, err
}

func (c *combined) addNode(ctx context.Context) error {
	token, err := c.joinToken(ctx)
	if err == nil {
		_, err = c.cluster.Add(ctx, c.host.addr(founders), token)
	}
	return err
}

func (c *combined) rebalance(ctx context.Context) error {
	if err := c.hive(ctx, "placement", "apply", "--yes"); err != nil {
		return err
	}
	return poll(ctx, "the partitions to settle", func() error {
		var p admin.Placement
		err := c.home.Admin().Do(ctx, "GET", "/v1/placement", nil, &p)
		if err == nil && p.State != "settled" {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
}

// install replaces the nodes' binary as a package manager does, and returns its path.
func (c *combined) install(ctx context.Context, binary string) (string, error) {
	path := c.path("hive")
	if err := command(ctx, "cp %s %s.new", binary, path); err != nil {
		return "", err
	}
	return path, os.Rename(path+".new", path)
}

func (c *combined) installNew(ctx context.Context) error {
	_, err := c.install(ctx, c.bin)
	return err
}

func (c *combined) upgrade(ctx context.Context) error {
	out, err := c.home.Command(ctx, "upgrade", "apply", "--yes", "--output", "json")
	if err != nil {
		return err
	}
	var plan struct{ Dead []string }
	if err := json.Unmarshal(out, &plan); err != nil || len(plan.Dead) == 0 {
		return err
	}
	return fmt.Errorf("it has left out %v", plan.Dead)
}
