package usage

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

const (
	sampleEvery  = time.Minute
	measureEvery = 5 * time.Minute
	keptDays     = 400
	batchSize    = 500 // records in one command
)

// History records each account's usage and the cluster's capacity by day, while this node leads.
type History struct {
	Control operation.Group
	Leads   func() bool // and its clock can be trusted
	Clock   func() time.Time
	// Stored returns each account's ObjectBytes and OtherBytes. It reads the whole object index.
	Stored   func(context.Context) (map[fsm.AccountID]fsm.UsageDay, error)
	Capacity func(context.Context) (*admin.Capacity, error)
	Log      *slog.Logger

	nextMeasurement time.Time
	writing         sync.Mutex // keeps the two loops from conflicting
}

// Run samples until ctx ends. A minute that cannot be recorded is dropped, so nothing is counted twice.
func (h *History) Run(ctx context.Context) error {
	return supervise.All(ctx, h.everyMinute(h.sample), h.everyMinute(h.measure))
}

func (h *History) everyMinute(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ticks := time.NewTicker(sampleEvery)
		defer ticks.Stop()
		for led := h.Leads(); ; led = h.Leads() {
			select {
			case <-ctx.Done():
				return nil
			case <-ticks.C:
			}
			if !led || !h.Leads() { // a part of this minute is the former leader's
				continue
			}
			if err := step(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNewer) {
				h.Log.Warn("cannot record the usage", "err", err)
			}
		}
	}
}

func (h *History) day(ago int) string {
	return h.Clock().UTC().AddDate(0, 0, -ago).Format(time.DateOnly)
}

// sample adds a minute for what runs now.
func (h *History) sample(ctx context.Context) error {
	const seconds = int64(sampleEvery / time.Second)
	found := map[fsm.AccountID]fsm.UsageDay{}
	err := h.Control.View(func(v *fsm.View) error {
		for _, a := range fsm.Accounts(v, "") {
			found[a.ID] = fsm.UsageDay{
				VolumeBytes: fsm.UsedOf(v, a.ID, fsm.QuotaVolumeGiB) << 30, SnapshotBytes: fsm.UsedOf(v, a.ID, fsm.QuotaSnapshotGiB) << 30,
			}
		}
		for _, i := range fsm.Instances.Scan(v, "") {
			if i.State != fsm.InstanceRunning {
				continue
			}
			if n, ok := fsm.Interfaces.Get(v, i.Interface); ok && i.Account.Managed() { // a database counts for its tenant
				i.Account = n.Account
			}
			u := found[i.Account]
			u.VCPUSeconds, u.MiBSeconds = u.VCPUSeconds+seconds*int64(i.VCPUs), u.MiBSeconds+seconds*i.Memory
			found[i.Account] = u
		}
		return nil
	})
	return cmp.Or(err, h.add(ctx, found))
}

// measure takes at most a hundredth of the time, however large the index is.
func (h *History) measure(ctx context.Context) error {
	began := time.Now()
	if began.Before(h.nextMeasurement) {
		return nil
	}
	stored, err := h.Stored(ctx)
	h.nextMeasurement = began.Add(max(measureEvery, 100*time.Since(began)))
	capacity, unknown := h.Capacity(ctx)
	return errors.Join(err, unknown, h.add(ctx, stored), h.decide(ctx, func(d *fsm.Draft) {
		old, _ := fsm.CapacityDays.Read(d, h.day(0))
		if c := capacity; c != nil && max(c.Free-old.Free, old.Free-c.Free, c.Usable-old.Usable) > c.Usable/1000 {
			fsm.CapacityDays.Save(d, h.day(0), fsm.CapacityDay{Usable: c.Usable, Free: c.Free})
		}
		expire(d, fsm.CapacityDays, h.day(keptDays))
		expire(d, fsm.UsageDays, h.day(keptDays))
	}))
}

func expire[V any](d *fsm.Draft, table *fsm.Table[string, V], before string) {
	n := 0
	for key := range table.Scan(d.View(), "") {
		if n++; key >= before || n > batchSize {
			return
		}
		table.Remove(d, key)
	}
}

// add writes only what has changed, so an idle account costs one write a day.
func (h *History) add(ctx context.Context, found map[fsm.AccountID]fsm.UsageDay) (err error) {
	for some := range slices.Chunk(slices.DeleteFunc(slices.Sorted(maps.Keys(found)), fsm.AccountID.Managed), batchSize) {
		err = errors.Join(err, h.decide(ctx, func(d *fsm.Draft) {
			for _, id := range some {
				key, more := h.day(0)+"/"+string(id), found[id]
				old, _ := fsm.UsageDays.Read(d, key)
				u := old
				u.VCPUSeconds, u.MiBSeconds = u.VCPUSeconds+more.VCPUSeconds, u.MiBSeconds+more.MiBSeconds
				u.ObjectBytes, u.OtherBytes = max(u.ObjectBytes, more.ObjectBytes), max(u.OtherBytes, more.OtherBytes)
				u.VolumeBytes, u.SnapshotBytes = max(u.VolumeBytes, more.VolumeBytes), max(u.SnapshotBytes, more.SnapshotBytes)
				if account, ok := fsm.AccountOf(d.View(), id); ok && u != old {
					u.Name = account.Name
					fsm.UsageDays.Save(d, key, u)
				}
			}
		}))
	}
	return err
}

func (h *History) decide(ctx context.Context, choose func(*fsm.Draft)) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	var cmd fsm.Command
	err := h.Control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		choose(d)
		cmd = d.Command()
		return nil
	})
	if err != nil || cmd == nil {
		return err
	}
	return h.Control.Propose(ctx, cmd)
}
