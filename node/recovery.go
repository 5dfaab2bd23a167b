package node

import (
	"context"
	"encoding/json"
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

// logEnds is the answer of GET /recovery: where this node's logs end, and whom it believes to lead.
type logEnds struct {
	Node   fsm.NodeID                        `json:"node_id"`
	Gossip string                            `json:"gossip"`
	Ends   map[fsm.GroupID]raftnode.Position `json:"ends"`
	Leads  map[fsm.GroupID]fsm.NodeID        `json:"leaders"`
}

func (n *Node) logEnds() (logEnds, error) {
	out := logEnds{Node: n.cfg.Node, Ends: map[fsm.GroupID]raftnode.Position{}, Leads: map[fsm.GroupID]fsm.NodeID{}}
	if m, ok := n.gossip.Member(n.cfg.Node); ok {
		out.Gossip = m.Addr
	}
	for _, g := range n.groups {
		end, err := g.LogEnd()
		if err != nil {
			return out, fmt.Errorf("%s: %w", g.id, err)
		}
		out.Ends[g.id] = end
		if leader, ok := g.Leader(); ok {
			out.Leads[g.id] = leader
		}
	}
	return out, nil
}

func (n *Node) serveLogEnds(w http.ResponseWriter, _ *http.Request) {
	out, err := n.logEnds()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	httpjson.Write(w, n.log, out)
}

// recovery implements operator.Recovery.
type recovery struct{ n *Node }

// settledSurvey is a survey once gossip knows of every node whether it lives. That takes seconds after a loss.
func (r recovery) settledSurvey(ctx context.Context) (survivors []logEnds, lost []fsm.NodeID, err error) {
	limited, cancel := context.WithTimeout(ctx, suspectsFor)
	defer cancel()
	for {
		changed := r.n.gossip.Changed()
		if err := r.awaitSuspects(limited); err != nil {
			return nil, nil, err
		}
		if survivors, lost, err = r.survey(ctx); err == nil {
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
func (r recovery) survey(ctx context.Context) (survivors []logEnds, lost []fsm.NodeID, err error) {
	n := r.n
	var ask []fsm.NodeID
	err = n.control.Recall(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if n.alive(id) {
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
			if id == n.cfg.Node {
				answers[i], errs[i] = n.logEnds()
			} else if err := httpjson.Get(ctx, n.port.Client(), "https://"+string(id)+"/recovery", &answers[i]); err != nil {
				errs[i] = fmt.Errorf("%s is alive but does not tell its log: %w", id, err)
			}
		})
	}
	work.Wait()
	return answers, lost, errors.Join(errs...)
}

// suspectsFor is how long a plan waits for nodes of which gossip does not know yet whether they live.
const suspectsFor = 20 * time.Second

func (r recovery) awaitSuspects(ctx context.Context) error {
	for {
		changed := r.n.gossip.Changed()
		i := slices.IndexFunc(r.n.gossip.Members(), func(m gossip.Member) bool { return m.State == gossip.Suspect })
		if i < 0 {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(time.Second): // a suspicion ends without a signal
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer always: mend the network to it, or stop it", r.n.gossip.Members()[i].Node)
		}
	}
}

// Plan tells how the cluster can go on without its quorum.
func (r recovery) Plan(ctx context.Context) (out admin.Recovery, err error) {
	survivors, lost, err := r.settledSurvey(ctx)
	if err != nil {
		return out, err
	}
	out.Lost = append([]fsm.NodeID{}, lost...)
	for _, s := range survivors {
		out.Survivors = append(out.Survivors, s.Node)
	}
	out.NothingWrong = true
	for _, g := range r.n.groups {
		row, err := r.group(g, survivors)
		if err != nil {
			return out, err
		}
		out.Groups = append(out.Groups, row)
		out.NothingWrong = out.NothingWrong && row.Leader != ""
	}
	switch {
	case out.NothingWrong:
		out.Refused = "every Raft group has a leader: nothing has to be recovered. A node that is gone for good leaves with `hive node remove NODE --force`"
	case len(lost) == 0:
		out.Refused = "all members are alive: they will elect a leader by themselves"
	}
	return out, r.losses(&out)
}

// group chooses the survivor whose log is the longest, as Raft's voters do.
func (r recovery) group(g *group, survivors []logEnds) (admin.RecoveryGroup, error) {
	out := admin.RecoveryGroup{Group: g.id}
	servers, err := g.Servers()
	if err != nil {
		return out, err
	}
	for _, s := range servers {
		if s.Voter {
			out.Voters++
			if r.n.alive(s.Node) {
				out.Alive++
			}
		}
	}
	best := slices.MaxFunc(survivors, func(a, b logEnds) int {
		switch x, y := a.Ends[g.id], b.Ends[g.id]; {
		case x.Before(y):
			return -1
		case y.Before(x):
			return 1
		}
		return 0
	})
	out.Head, out.Term, out.Index = best.Node, best.Ends[g.id].Term, best.Ends[g.id].Index
	for _, s := range survivors {
		if leader := s.Leads[g.id]; leader != "" && r.n.alive(leader) {
			out.Leader = leader
		}
	}
	return out, nil
}

// losses adds what the survivors lack.
func (r recovery) losses(out *admin.Recovery) error {
	gone := func(id fsm.NodeID) bool { return slices.Contains(out.Lost, id) }
	return r.n.control.Recall(func(v *fsm.View) error {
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

// Begin has the survivors begin a new era without the lost nodes, which must be those that the operator was told of.
func (r recovery) Begin(ctx context.Context, lost []fsm.NodeID) error {
	plan, err := r.Plan(ctx)
	if err != nil {
		return err
	}
	if plan.Refused != "" {
		return errors.New(plan.Refused)
	}
	slices.Sort(lost)
	if now := slices.Sorted(slices.Values(plan.Lost)); !slices.Equal(now, lost) {
		return fmt.Errorf("other nodes are lost now than before (%v, not %v): look at the plan again", now, lost)
	}
	survivors, _, err := r.survey(ctx)
	if err != nil {
		return err
	}
	era := max(time.Now().Unix(), r.n.cfg.Era+1) // eras must rise, whatever the clock said at the last recovery
	order := recoveryOrder{Era: era, Heads: map[fsm.GroupID]fsm.NodeID{}, Lost: lost}
	for _, g := range plan.Groups {
		order.Heads[g.Group] = g.Head
	}
	for _, s := range survivors {
		order.Seeds = append(order.Seeds, s.Gossip)
	}
	// Nothing follows from an order until it is begun, so a failure here leaves the cluster as it is.
	for _, begin := range []bool{false, true} {
		order.Begun = begin
		for _, s := range survivors {
			if s.Node == r.n.cfg.Node {
				continue
			}
			if err := r.tell(ctx, s.Node, order); err != nil {
				if !begin {
					return fmt.Errorf("nothing was changed: %w", err)
				}
				r.n.log.Warn("a survivor was not told to begin, and follows by itself", "node", s.Node, "err", err)
			}
		}
	}
	return r.n.startEra(order)
}

// noticeWithin is how long a survivor has to notice by itself that others are lost. Nodes do not notice it at the same moment.
const noticeWithin = 20 * time.Second

// tell gives an order to another survivor. It asks again while that refuses to keep it. An order to begin is given once, as all have agreed.
func (r recovery) tell(ctx context.Context, node fsm.NodeID, order recoveryOrder) error {
	for end := time.Now().Add(noticeWithin); ; {
		err := httpjson.Post(ctx, r.n.port.Client(), "https://"+string(node)+"/recovery", order, nil)
		if order.Begun || !httpjson.HasStatus(err, http.StatusConflict) || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return err
		}
	}
}

// takeOrder keeps another survivor's order, or begins with it. It refuses one that this node knows to be wrong.
func (n *Node) takeOrder(w http.ResponseWriter, r *http.Request) {
	var order recoveryOrder
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&order)
	if err == nil {
		err = n.checkOrder(order)
	}
	switch {
	case err != nil:
	case order.Begun:
		err = n.startEra(order)
	default:
		err = n.dir.WriteJSON(fileRecovery, order)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (n *Node) checkOrder(order recoveryOrder) error {
	if order.Era <= n.cfg.Era {
		return fmt.Errorf("era %d has begun here already", n.cfg.Era)
	}
	for _, id := range order.Lost {
		if n.alive(id) {
			return fmt.Errorf("%s is not lost: it is alive for %s", id, n.cfg.Node)
		}
	}
	for _, g := range n.groups {
		if leader, ok := g.Leader(); !ok || !n.alive(leader) {
			return nil
		}
	}
	return errors.New("every Raft group has a leader: nothing has to be recovered")
}
