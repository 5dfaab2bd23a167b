// Package flowlog writes the records of VPC flow logs: it collects what the data plane has counted for the interfaces on this node, and
// hands over a batch for each log and interval. It never touches the network or a destination itself.
package flowlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/net/dataplane"
)

// Group gives access to the records of the control Raft group.
type Group interface {
	View(fn func(*fsm.View) error) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
	Propose(ctx context.Context, cmd fsm.Command) error
}

// Config holds the dependencies of a Writer.
type Config struct {
	Node    fsm.NodeID
	Region  string
	Control Group
	Flows   func() (dataplane.Sample, error)
	Deliver func(context.Context, Batch) error
	Every   time.Duration // between two samples; 0 means a minute, the shortest interval of a log
	Log     *slog.Logger
}

// Writer writes the records of one node.
type Writer struct {
	cfg  Config
	open map[fsm.FlowLogID]*interval
}

// interval is what a log has so far.
type interval struct {
	from   time.Time
	nics   map[fsm.InterfaceID]fsm.Interface
	flows  map[dataplane.Flow]dataplane.Traffic
	unsent []Batch
}

// maxUnsent is how many batches of a log wait for a destination that does not take them.
const maxUnsent = 60

// New returns a Writer.
func New(cfg Config) *Writer {
	if cfg.Every == 0 {
		cfg.Every = time.Minute
	}
	return &Writer{cfg: cfg, open: map[fsm.FlowLogID]*interval{}}
}

// Run writes records until ctx ends. While there is no flow log, it does nothing.
func (w *Writer) Run(ctx context.Context) error {
	last := time.Now()
	for ctx.Err() == nil {
		changed := w.cfg.Control.Changed(fsm.FlowLogs)
		any := false
		if err := w.cfg.Control.View(func(v *fsm.View) error {
			for range fsm.FlowLogs.Scan(v, "") {
				any = true
				break
			}
			return nil
		}); err != nil {
			return err
		}
		if !any {
			clear(w.open)
			select {
			case <-changed:
				last = time.Now()
			case <-ctx.Done():
			}
			continue
		}
		select {
		case <-tick.After(w.cfg.Every):
			now := time.Now()
			w.sample(ctx, last, now)
			last = now
		case <-ctx.Done():
		}
	}
	return nil
}

// sample adds what was counted between two moments to each log, and delivers the logs whose interval ends.
func (w *Writer) sample(ctx context.Context, from, to time.Time) {
	counted, err := w.cfg.Flows()
	if err != nil {
		w.cfg.Log.ErrorContext(ctx, "flow logs are missing packets", "err", err)
	}
	var logs []fsm.FlowLog
	nics := map[fsm.InterfaceID]fsm.Interface{}
	if err := w.cfg.Control.View(func(v *fsm.View) error {
		for _, l := range fsm.FlowLogs.Scan(v, "") {
			logs = append(logs, l)
		}
		for _, id := range counted.Interfaces {
			nics[id], _ = fsm.Interfaces.Get(v, id)
		}
		return nil
	}); err != nil {
		w.cfg.Log.ErrorContext(ctx, "cannot write flow logs", "err", err)
		return
	}
	for id := range w.open {
		if !slices.ContainsFunc(logs, func(l fsm.FlowLog) bool { return l.ID == id }) {
			delete(w.open, id)
		}
	}
	for _, l := range logs {
		x := w.open[l.ID]
		if x == nil {
			x = &interval{from: from, nics: map[fsm.InterfaceID]fsm.Interface{}, flows: map[dataplane.Flow]dataplane.Traffic{}}
			w.open[l.ID] = x
		}
		log := supervise.Record("flow log", l.ID, l.Rev, fsm.FlowLogs.Revision(w.cfg.Control, l.ID))
		supervise.Do(ctx, log, func() {
			x.add(l, nics, counted)
			if last := time.Duration(l.Seconds) * time.Second; w.cfg.Every >= time.Minute && from.Truncate(last).Equal(to.Truncate(last)) {
				return // its interval goes on
			}
			x.close(w.cfg, l, to)
			w.deliver(ctx, l, x)
		})
	}
}

func (x *interval) add(l fsm.FlowLog, nics map[fsm.InterfaceID]fsm.Interface, counted dataplane.Sample) {
	for id, n := range nics {
		if l.Covers(&n) {
			x.nics[id] = n
		}
	}
	for f, n := range counted.Flows {
		nic := nics[f.Interface]
		if l.Covers(&nic) && (l.Traffic == "ALL" || l.Traffic == action(f)) {
			sum := x.flows[f]
			x.flows[f] = dataplane.Traffic{Packets: sum.Packets + n.Packets, Bytes: sum.Bytes + n.Bytes}
		}
	}
}

// close makes a batch of what the log has, and begins the next interval.
func (x *interval) close(cfg Config, l fsm.FlowLog, to time.Time) {
	b := Batch{Log: l, Time: to, name: nameOf(cfg.Node, l.ID, to)}
	fields, newest := b.Fields(), strconv.Itoa(version(l))
	type row struct {
		nic  fsm.InterfaceID
		line []string
	}
	var rows []row
	add := func(r record) {
		r.version, r.nic, r.from, r.to, r.region = newest, x.nics[r.flow.Interface], x.from, to, cfg.Region
		var line []string
		for _, f := range fields {
			line = append(line, cmp.Or(r.value(f), none))
		}
		rows = append(rows, row{r.flow.Interface, line})
	}
	busy := map[fsm.InterfaceID]bool{}
	for f, n := range x.flows {
		busy[f.Interface] = true
		add(record{flow: f, Traffic: n})
	}
	for id := range x.nics {
		if !busy[id] {
			add(record{flow: dataplane.Flow{Interface: id}, empty: true})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return slices.Compare(a.line, b.line) })
	for _, r := range rows {
		b.Records, b.nics = append(b.Records, r.line), append(b.nics, r.nic)
	}
	if len(b.Records) > 0 {
		x.unsent = append(x.unsent, b)
	}
	x.unsent = x.unsent[max(0, len(x.unsent)-maxUnsent):]
	x.from = to
	clear(x.nics)
	clear(x.flows)
}

// deliver hands over what the log has, the oldest first, and records when that begins to fail or to work again.
func (w *Writer) deliver(ctx context.Context, l fsm.FlowLog, x *interval) {
	if len(x.unsent) == 0 {
		return
	}
	failure := ""
	for len(x.unsent) > 0 {
		if err := w.cfg.Deliver(ctx, x.unsent[0]); err != nil {
			failure = err.Error()
			break
		}
		x.unsent = x.unsent[1:]
	}
	if failure == l.Failure || ctx.Err() != nil {
		return
	}
	if failure != "" {
		w.cfg.Log.WarnContext(ctx, "cannot deliver flow log; will retry", "log", l.ID, "err", failure)
	}
	var cmd fsm.Command
	err := w.cfg.Control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		if now, ok := fsm.FlowLogs.Read(d, l.ID); ok {
			now.Failure = failure
			fsm.FlowLogs.Save(d, l.ID, now)
		}
		cmd = d.Command()
		return nil
	})
	if err == nil && cmd != nil {
		err = w.cfg.Control.Propose(ctx, cmd)
	}
	if err != nil { // the next delivery reports it
		w.cfg.Log.WarnContext(ctx, "cannot record flow log status", "log", l.ID, "err", err)
	}
}
