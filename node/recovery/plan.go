package recovery

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"hive/fsm"
	"hive/gossip"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/internal/httpjson"
	"hive/raftnode"
	"hive/shard"
)

// logEnds is the response to GET /recovery: the ends of a node's logs and the leaders it knows.
type logEnds struct {
	Node   fsm.NodeID                        `json:"node_id"`
	Gossip string                            `json:"gossip"`
	Ends   map[fsm.GroupID]raftnode.Position `json:"ends"`
	Leads  map[fsm.GroupID]fsm.NodeID        `json:"leaders"`
}

func (c *Coordinator) logEnds() (logEnds, error) {
	out := logEnds{Node: c.cfg.Node, Ends: map[fsm.GroupID]raftnode.Position{}, Leads: map[fsm.GroupID]fsm.NodeID{}}
	if m, ok := c.cfg.Gossip.Member(c.cfg.Node); ok {
		out.Gossip = m.Addr
	}
	for _, g := range c.cfg.Groups {
		end, err := g.LogEnd()
		if err != nil {
			return out, fmt.Errorf("%s: %w", g.ID(), err)
		}
		out.Ends[g.ID()] = end
		if leader, ok := g.Leader(); ok {
			out.Leads[g.ID()] = leader
		}
	}
	return out, nil
}

func (c *Coordinator) serveLogEnds(w http.ResponseWriter, _ *http.Request) {
	out, err := c.logEnds()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	httpjson.Write(w, c.cfg.Log, out)
}

// settledSurvey is a survey once gossip knows of every node whether it lives. That takes seconds after a loss.
func (c *Coordinator) settledSurvey(ctx context.Context) (survivors []logEnds, lost []fsm.NodeID, err error) {
	limited, cancel := context.WithTimeout(ctx, suspectTimeout)
	defer cancel()
	for {
		changed := c.cfg.Gossip.Changed()
		if err := c.awaitSuspects(limited); err != nil {
			return nil, nil, err
		}
		if survivors, lost, err = c.survey(ctx); err == nil {
			return survivors, lost, nil
		}
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-limited.Done():
			return nil, nil, err
		}
	}
}

// survey asks every member that is alive where its logs end.
func (c *Coordinator) survey(ctx context.Context) (survivors []logEnds, lost []fsm.NodeID, err error) {
	var ask []fsm.NodeID
	err = c.cfg.Control.Recall(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if c.cfg.Gossip.Alive(id) {
				ask = append(ask, id)
			} else {
				lost = append(lost, id)
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	answers, errs := make([]logEnds, len(ask)), make([]error, len(ask))
	var work supervise.WaitGroup
	for i, id := range ask {
		work.Go(func() {
			if id == c.cfg.Node {
				answers[i], errs[i] = c.logEnds()
			} else if err := httpjson.Get(ctx, c.cfg.Client, "https://"+string(id)+"/recovery", &answers[i]); err != nil {
				errs[i] = fmt.Errorf("%s is alive but did not report its log position: %w", id, err)
			}
		})
	}
	work.Wait()
	return answers, lost, errors.Join(errs...)
}

// suspectTimeout is how long a plan waits for nodes of which gossip does not know yet whether they live.
const suspectTimeout = 20 * time.Second

func (c *Coordinator) awaitSuspects(ctx context.Context) error {
	for {
		changed := c.cfg.Gossip.Changed()
		i := slices.IndexFunc(c.cfg.Gossip.Members(), func(m gossip.Member) bool { return m.State == gossip.Suspect })
		if i < 0 {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(time.Second): // a suspicion ends without a signal
		case <-ctx.Done():
			return fmt.Errorf("%s responds only intermittently: fix its network connection, or stop it",
				c.cfg.Gossip.Members()[i].Node)
		}
	}
}

// Plan describes how the cluster can continue without its quorum.
func (c *Coordinator) Plan(ctx context.Context) (out admin.Recovery, err error) {
	survivors, lost, err := c.settledSurvey(ctx)
	if err != nil {
		return out, err
	}
	out.Lost = append([]fsm.NodeID{}, lost...)
	for _, s := range survivors {
		out.Survivors = append(out.Survivors, s.Node)
	}
	out.NothingWrong = true
	for _, g := range c.cfg.Groups {
		row, err := c.group(g, survivors)
		if err != nil {
			return out, err
		}
		out.Groups = append(out.Groups, row)
		out.NothingWrong = out.NothingWrong && row.Leader != ""
	}
	switch {
	case out.NothingWrong:
		out.Refused = "every Raft group has a leader: no recovery is needed. Remove a permanently lost node with `hive node remove NODE --force`"
	case len(lost) == 0:
		out.Refused = "all members are alive: they will elect a leader automatically"
	}
	return out, c.losses(&out)
}

// group chooses the survivor whose log is the longest, as Raft's voters do.
func (c *Coordinator) group(g Group, survivors []logEnds) (admin.RecoveryGroup, error) {
	out := admin.RecoveryGroup{Group: g.ID()}
	servers, err := g.Servers()
	if err != nil {
		return out, err
	}
	for _, s := range servers {
		if s.Voter {
			out.Voters++
			if c.cfg.Gossip.Alive(s.Node) {
				out.Alive++
			}
		}
	}
	best := slices.MaxFunc(survivors, func(a, b logEnds) int {
		switch x, y := a.Ends[g.ID()], b.Ends[g.ID()]; {
		case x.Before(y):
			return -1
		case y.Before(x):
			return 1
		}
		return 0
	})
	out.Head, out.Term, out.Index = best.Node, best.Ends[g.ID()].Term, best.Ends[g.ID()].Index
	for _, s := range survivors {
		if leader := s.Leads[g.ID()]; leader != "" && c.cfg.Gossip.Alive(leader) {
			out.Leader = leader
		}
	}
	return out, nil
}

// losses adds what the survivors lack.
func (c *Coordinator) losses(out *admin.Recovery) error {
	gone := func(id fsm.NodeID) bool { return slices.Contains(out.Lost, id) }
	return c.cfg.Control.Recall(func(v *fsm.View) error {
		table, err := shard.LoadTable(v)
		if err == nil {
			out.Partitions, out.LostPartitions = len(table.Rows), table.LostWithout(gone)
		} else if !errors.Is(err, shard.ErrNoTable) {
			return err
		}
		for _, x := range fsm.Volumes.Scan(v, "") {
			out.Volumes++
			left := len(slices.DeleteFunc(slices.Clone(x.Replicas), gone))
			switch {
			case left == 0:
				out.LostLogs = append(out.LostLogs, x.ID)
			case left <= len(x.Replicas)/2:
				out.WeakLogs = append(out.WeakLogs, x.ID)
			}
		}
		for _, i := range fsm.Instances.Scan(v, "") {
			if gone(i.Node) && i.State != fsm.InstanceTerminated {
				out.Instances++
			}
		}
		return nil
	})
}
