package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"syscall"

	"hive/node/cluster"
)

// Logging is how a node's daemon logs when it is not told otherwise. Empty fields mean info and text.
type Logging struct {
	Level  string `json:"level,omitempty"`
	Format string `json:"format,omitempty"`
}

func (l Logging) check() error {
	var level slog.Level
	if l.Level != "" && level.UnmarshalText([]byte(l.Level)) != nil {
		return fmt.Errorf("%w: log level %q: give debug, info, warn or error", cluster.ErrBadInput, l.Level)
	}
	if !slices.Contains([]string{"", "text", "json"}, l.Format) {
		return fmt.Errorf("%w: log format %q: give text or json", cluster.ErrBadInput, l.Format)
	}
	return nil
}

// Configure changes an operator's choices in node.json. A running daemon keeps its own until it starts again. Nothing is
// written if the node could not start with the new ones.
func (d Dir) Configure(edit func(*Config) error) (cfg Config, err error) {
	err = d.alone(func() error { cfg, err = d.configure(edit); return err })
	return cfg, err
}

// alone runs fn while no other process changes node.json. The daemon changes the disks in it, and commands the choices.
func (d Dir) alone(fn func() error) error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer f.Close() // unlocks it
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", d, err)
	}
	return fn()
}

func (d Dir) configure(edit func(*Config) error) (Config, error) {
	cfg, err := d.LoadConfig()
	if err != nil {
		return cfg, err
	}
	had := cfg.Caps
	if err := edit(&cfg); err != nil {
		return cfg, err
	}
	if !slices.Equal(had, cfg.Caps) {
		if cfg.Caps, err = cluster.CheckCaps(cfg.Caps); err != nil {
			return cfg, err
		}
	}
	if err := errors.Join(checkBind(cfg.Bind), checkPeers(cfg.Peers), cfg.Limits.check(), cfg.Log.check()); err != nil {
		return cfg, err
	}
	if err := usable(cfg.Bind); err != nil {
		return cfg, err
	}
	if cfg.Advertise, err = advertised(cfg.Bind, cfg.Advertise); err != nil {
		return cfg, err
	}
	return cfg, d.writeJSON(fileNode, cfg)
}

// usable tells whether ports can be opened on an address.
func usable(bind string) error {
	if bind == "" {
		return nil
	}
	l, err := net.Listen("tcp", net.JoinHostPort(bind, "0"))
	if err != nil {
		return fmt.Errorf("%w: this machine has no address %s, so the node could not start", cluster.ErrBadInput, bind)
	}
	return l.Close()
}
