package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"hive/node/cluster"
	"hive/node/lease"
	"hive/node/membership"
	"hive/node/nodedir"
)

// reuse handles a join on a directory that already holds a node. It reports whether the cluster confirms that node as
// a member. If the node was evicted, reuse prepares the directory for a new join.
func (o JoinOptions) reuse(ctx context.Context, have nodedir.Config, token cluster.JoinToken) (member bool, err error) {
	if have.Superseded == "" {
		if have.Name != o.Name || have.Region != o.Region || have.Zone != o.Zone || have.ClusterID != token.Cluster {
			return false, fmt.Errorf("%w: %s is node %s of cluster %s: choose another --data-dir",
				nodedir.ErrUsed, o.Dir, have.Name, have.ClusterID)
		}
		err := o.withMember(ctx, token, func(ctx context.Context, host string) (err error) {
			member, err = o.confirm(ctx, host, have, token)
			return err
		})
		if err != nil {
			return false, fmt.Errorf("%s already contains node %s, whose membership cannot be confirmed: %w",
				o.Dir, have.Name, err)
		}
		if member {
			return true, nil
		}
	}
	if have.Name != o.Name {
		return false, fmt.Errorf("%w: %s has objects of %s: join with --node %s to keep them, or choose another --data-dir",
			nodedir.ErrUsed, o.Dir, have.Name, have.Name)
	}
	unlock, err := nodedir.Dir(o.Dir).Lock()
	if err != nil {
		return false, fmt.Errorf("%w, and %w: run `hive stop --hive-dir %s` and join again",
			membership.ErrEvicted, err, o.Dir)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	o.Progress("keeping the objects of this directory's former node")
	if err := lease.ClearHost(ctx, o.Dir, slog.New(slog.DiscardHandler)); err != nil {
		return false, fmt.Errorf("stop the instances of the former node: %w", err)
	}
	return false, nodedir.Dir(o.Dir).Retire()
}

// confirm asks a member whether the node in the directory is a member too. If not, it marks the node as superseded.
func (o JoinOptions) confirm(
	ctx context.Context, host string, have nodedir.Config, token cluster.JoinToken,
) (bool, error) {
	dir := nodedir.Dir(o.Dir)
	roster, err := cluster.AskRoster(ctx, host, token)
	if errors.Is(err, cluster.ErrNoRoster) {
		cert, err := dir.Certificate(nil)
		if err == nil {
			err = cluster.CheckCertificate(ctx, host, token, cert)
		}
		return err == nil, err
	}
	switch known := dir.LoadRoster(have).Roster; {
	case err != nil:
		return false, err
	case roster.Evicts(have.Node, known):
		_, err := dir.Supersede(roster.Era)
		return false, err
	case roster.Lists(have.Node, known.Members[have.Node]):
		return true, nil
	}
	return false, fmt.Errorf("%s has not caught up with the cluster", host)
}

// withMember calls ask with the address of each member that it finds, until one call succeeds: multicast also finds
// superseded nodes. It retries while a member cannot be reached or has no leader. A member's refusal is final.
func (o JoinOptions) withMember(
	ctx context.Context, token cluster.JoinToken, ask func(ctx context.Context, host string) error,
) error {
	hosts, err := o.find(ctx, token)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for {
		var retry []string
		for _, host := range hosts {
			if err = ask(ctx, host); err == nil {
				return nil
			}
			if cluster.Temporary(err) {
				retry = append(retry, host)
			}
		}
		if hosts = retry; len(hosts) == 0 {
			return err
		}
		o.Progress("trying again: " + err.Error())
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return err
		}
	}
}
