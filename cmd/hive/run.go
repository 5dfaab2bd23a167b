package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"hive/node"
	"hive/node/nodedir"
)

type runOptions struct {
	dir, bind, advertise string
	log                  logOptions
}

// logOptions configures a daemon's log.
type logOptions struct{ level, format, file string }

// args returns the equivalent flags of `hive run`.
func (o logOptions) args() (args []string) {
	for flag, value := range map[string]string{"--log-level": o.level, "--log-format": o.format, "--log-file": o.file} {
		if value != "" {
			args = append(args, flag, value)
		}
	}
	return args
}

func (o *logOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "log-level", EnvVars: []string{"HIVE_LOG_LEVEL"}, Value: "info",
			Usage: "minimum log `LEVEL`: debug, info, warn or error", Destination: &o.level},
		&cli.StringFlag{Name: "log-format", EnvVars: []string{"HIVE_LOG_FORMAT"}, Value: "text",
			Usage: "log `FORMAT`: text or json", Destination: &o.format},
	}
}

// follow takes what the flags do not say from the node's own choices: see `hive config`.
func (o *logOptions) follow(c *cli.Context, dir string) error {
	cfg, err := nodedir.Dir(dir).LoadConfig()
	if err != nil {
		return err
	}
	if !c.IsSet("log-level") && cfg.Log.Level != "" {
		o.level = cfg.Log.Level
	}
	if !c.IsSet("log-format") && cfg.Log.Format != "" {
		o.format = cfg.Log.Format
	}
	return nil
}

// keep saves the options that differ from the defaults, for a daemon that gets no flags.
func (o logOptions) keep(dir string) error {
	if o.level == "info" && o.format == "text" {
		return nil
	}
	_, err := nodedir.Dir(dir).Configure(func(cfg *nodedir.Config) error {
		cfg.Log.Level, cfg.Log.Format = o.level, o.format
		return nil
	})
	return err
}

// logger returns a logger with the level of the options, which changeable can change later.
func (o logOptions) logger(w io.Writer, changeable *slog.LevelVar) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.level)); err != nil {
		return nil, usagef("invalid --log-level %q: expected debug, info, warn or error", o.level)
	}
	opts := &slog.HandlerOptions{Level: level}
	if changeable != nil {
		changeable.Set(level)
		opts.Level = changeable
	}
	switch o.format {
	case "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, opts)), nil
	}
	return nil, usagef("invalid --log-format %q: expected text or json", o.format)
}

func runCommand() *cli.Command {
	var o runOptions
	return &cli.Command{
		Name: "run", Category: categoryCluster, Usage: "run a node's daemon in the foreground",
		Description: `Runs the node that init or join created in the data directory, until SIGTERM or SIGINT. Logs go
to stderr or to --log-file, which is rotated to FILE.1 at 32 MiB. Use --bind and --advertise if
the host's address has changed.

Examples:
  hive run --hive-dir /var/lib/hive
  hive run --hive-dir /var/lib/hive --cap api --log-format json
  hive run --hive-dir /var/lib/hive --bind 10.0.0.9`,
		Flags: append([]cli.Flag{
			dirFlag(&o.dir),
			&cli.StringSliceFlag{Name: "cap", Usage: "enable only these of the node's `CAPABILITIES`"},
			&cli.StringFlag{Name: "bind", Usage: "`IP` address to listen on, overriding the configuration",
				Destination: &o.bind},
			&cli.StringFlag{Name: "advertise", Usage: "new `HOST` name or IP address to advertise to other nodes",
				Destination: &o.advertise},
			&cli.StringSliceFlag{Name: "peer",
				Usage: "`HOST` name or IP address of another node, if all addresses have changed"},
			&cli.StringSliceFlag{Name: "disk", Usage: "new mount `DIRECTORY` of a data disk that has moved"},
			&cli.StringFlag{Name: "log-file", Usage: "log to `FILE`, using at most 64 MiB with rotation (default: stderr)",
				Destination: &o.log.file},
		}, o.log.flags()...),
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			disks, err := diskDirs(c)
			if err != nil {
				return err
			}
			return runNode(c, node.Options{
				Dir: o.dir, Disks: disks, Bind: o.bind, Advertise: o.advertise,
				Caps: c.StringSlice("cap"), Peers: c.StringSlice("peer"),
			}, o.log)
		},
	}
}

// runNode runs the daemon. It returns after the first signal, or when the node cannot continue.
func runNode(c *cli.Context, o node.Options, log logOptions) error {
	err := runOnce(c, o, log)
	if !errors.Is(err, node.ErrRestart) || c.Context.Err() != nil {
		return err
	}
	args := os.Args
	if c.Command.Name != "run" { // init and join have done their part
		args = append([]string{os.Args[0], "run", "--hive-dir", o.Dir}, log.args()...)
	}
	return beginAgain(args)
}

// beginAgain replaces this process with the program that is installed in its place by now. The process id stays, and with it what a
// service manager knows of the daemon, and the instances that are its children.
func beginAgain(args []string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	return fmt.Errorf("re-execute %s: %w", exe, unix.Exec(exe, args, os.Environ()))
}

// runOnce is runNode until the node ends or begins again.
func runOnce(c *cli.Context, o node.Options, log logOptions) (err error) {
	if o.Dir, err = resolveDir(o.Dir); err != nil {
		return err
	}
	if err := holdsNode(o.Dir); err != nil {
		return err
	}
	if err := log.follow(c, o.Dir); err != nil {
		return err
	}
	w, unlogged := c.App.ErrWriter, error(nil)
	if log.file != "" {
		if file, err := openLog(log.file, maxLog); err == nil {
			w, o.LogEnd = file, func() ([]byte, error) { return endOfLog(log.file) }
		} else {
			unlogged = err
		}
	}
	if o.LogEnd == nil {
		recent := &recentLog{to: w}
		w, o.LogEnd = recent, recent.end
	}
	o.Level = &slog.LevelVar{}
	if o.Log, err = log.logger(&queuedLog{to: w}, o.Level); err != nil {
		return err
	}
	if unlogged != nil { // a full disk must not prevent the node from starting
		o.Log.Error("logging to stderr", "err", unlogged)
	}
	lock, err := lockPID(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if o.Program, err = os.Executable(); err != nil {
		return err
	}
	o.SystemClock = systemClock(o.Dir)
	o.Ready = func() { o.Log.Info("ready", "pid", os.Getpid()) }
	err = node.Run(c.Context, o)
	if errors.Is(err, context.Canceled) && c.Context.Err() != nil {
		return nil
	}
	return err
}
