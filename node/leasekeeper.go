package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"syscall"
	"time"

	"hive/fsm"
	"hive/net/dataplane"
	"hive/node/lease"
	"hive/node/nodedir"
	"hive/node/peer"
	"hive/vm"
)

// KeepLeases is the lease keeper: a process that extends the leases of a node's guests while its daemon is killed,
// paused or stopped. It returns when no guest is left, or when another daemon than the given one has renewed the
// node's lease.
func KeepLeases(ctx context.Context, dir nodedir.Dir, daemon string, log *slog.Logger) error {
	cfg, err := dir.LoadConfig()
	if err != nil {
		return err
	}
	network, err := dataplane.New(dataplane.Config{Node: cfg.Node, Tag: cfg.HostTag(), Log: log})
	if err != nil {
		return err
	}
	holder := lease.Holder{Node: cfg.Node, Daemon: daemon, Dir: cfg.LeaseDir(), Fence: network}
	holder.Ask = func(ctx context.Context, node fsm.NodeID, addr string) ([]fsm.InstanceID, error) {
		identity, err := readIdentity(dir, cfg.Node) // the daemon may have renewed it
		if err != nil {
			return nil, err
		}
		resolve := func(fsm.NodeID) (string, bool) { return addr, true }
		return askWitness(ctx, peer.NewClient(peer.Config{Identity: identity, Resolve: resolve, Log: log}), node)
	}
	for failing := false; vm.AnyRunning(dir.Path("vm")); {
		_, err := holder.Extend(ctx)
		if errors.Is(err, lease.ErrReplaced) {
			return nil
		}
		if err != nil && !failing {
			log.Error("the leases of guests cannot be extended", "err", err)
		}
		failing = err != nil
		select {
		case <-time.After(lease.ExtendEvery):
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

func readIdentity(d nodedir.Dir, node fsm.NodeID) (*peer.Identity, error) {
	ca, err := os.ReadFile(d.Path(nodedir.FileCA))
	if err != nil {
		return nil, err
	}
	chain, err := d.Certificate(ca)
	if err != nil {
		return nil, err
	}
	roots, err := peer.Authorities(ca)
	if err != nil {
		return nil, err
	}
	return peer.NewIdentity(node, chain, roots), nil
}

// startKeeper starts the lease keeper unless it runs.
func (l *hostLease) startKeeper() error {
	if l.n.opts.Program == "" || l.keeping.Load() || !vm.AnyRunning(l.n.dir.Path("vm")) {
		return nil
	}
	log, err := os.OpenFile(l.holder.Dir+"/keeper.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the keeper has its own descriptor

	// An upgrade may have replaced the file at Program.
	cmd := exec.Command("/proc/self/exe", "keep-leases", l.n.opts.Dir, l.holder.Daemon)
	cmd.Args[0], cmd.Stderr, cmd.SysProcAttr = l.n.opts.Program, log, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	l.keeping.Store(true)
	// Unsupervised: it only reaps the keeper, which outlives the daemon.
	go func() {
		defer l.keeping.Store(false)
		if err := cmd.Wait(); err != nil {
			l.n.log.Warn("the lease keeper has failed and is restarted", "err", err, "log", log.Name())
		}
	}()
	return nil
}
