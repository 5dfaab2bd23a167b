package operator

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// DailyUsage returns the usage from one day to another, by default of the last 30. account is an ID, a name or "".
func (o *Operator) DailyUsage(from, to, account string) ([]admin.DailyUsage, error) {
	to = cmp.Or(to, o.cfg.Clock().UTC().Format(time.DateOnly))
	last, invalid := time.Parse(time.DateOnly, to)
	from = cmp.Or(from, last.AddDate(0, 0, -29).Format(time.DateOnly))
	if _, err := time.Parse(time.DateOnly, from); err != nil || invalid != nil || from > to {
		return nil, errors.New("invalid range: expected a first and a last day such as 2026-12-01 and 2026-12-31")
	}
	out := []admin.DailyUsage{}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for key, u := range fsm.UsageDays.From(v, from) {
			day, id, _ := strings.Cut(key, "/")
			if day > to {
				break
			}
			if account == "" || account == id || account == u.Name {
				out = append(out, admin.DailyUsage{
					Day: day, Account: fsm.AccountID(id), Name: u.Name, VCPUHours: float64(u.VCPUSeconds) / 3600,
					MemoryGiBHours: float64(u.MiBSeconds) / 1024 / 3600, ObjectBytes: u.ObjectBytes,
					VolumeBytes: u.VolumeBytes, SnapshotBytes: u.SnapshotBytes, OtherBytes: u.OtherBytes,
				})
			}
		}
		return nil
	})
	return out, err
}

// CapacityHistory returns the capacity of each recorded day, oldest first.
func (o *Operator) CapacityHistory() ([]admin.Capacity, error) {
	out := []admin.Capacity{}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for day, c := range fsm.CapacityDays.Scan(v, "") {
			out = append(out, admin.Capacity{Day: day, Usable: c.Usable, Free: c.Free})
		}
		return nil
	})
	return out, err
}

func capacityOf(s admin.Status) *admin.Capacity {
	var total, free []int64
	for _, n := range s.Nodes {
		stores := func(m admin.Member) bool { return m.Node == n.Node && slices.Contains(m.Caps, cluster.CapS3) }
		if n.Disk != nil && slices.ContainsFunc(s.Members, stores) {
			room := max(0, n.Disk.Free-n.Disk.Reserve)
			total, free = append(total, room+n.Disk.Shards), append(free, room)
		}
	}
	if s.Places == nil || total == nil {
		return nil
	}
	k, m := s.Places.DataShards, s.Places.ParityShards
	return &admin.Capacity{Usable: usable(total, k, m), Free: usable(free, k, m)}
}

// usable returns the data that fits on nodes with k data and m parity shards. A node takes one shard of an object, so
// a much larger one cannot be filled.
func usable(nodes []int64, k, m int) int64 {
	slices.Sort(nodes)
	var sum int64
	perShard, width := int64(math.MaxInt64), min(k+m, len(nodes))
	for i, size := range nodes {
		sum += size
		if left := width - (len(nodes) - 1 - i); left > 0 { // shards that the larger nodes cannot take
			perShard = min(perShard, sum/int64(left))
		}
	}
	return int64(k) * perShard
}
