package vm

import (
	"context"
	"fmt"

	"hive/fsm"
)

const (
	mib = 1 << 20
	// AWS counts a request that is larger than this as several ones.
	largest = 256 << 10

	burstIOPS = 3000      // of a small gp2 volume, while it has credits
	credits   = 5_400_000 // requests; it begins with all of them
)

// limits are how fast a guest may read and write a volume, both together. QEMU counts with leaky buckets: the burst's rate times its seconds
// is what a volume may do at once before it falls back to its lasting rate. That is how AWS's credits work. A zero means no limit.
type limits struct {
	IOPS         int64 `json:"iops"`
	BurstIOPS    int64 `json:"iops_max"`
	BurstSeconds int64 `json:"iops_max_length"`
	IOSize       int64 `json:"iops_size"`

	Rate             int64 `json:"bps"` // bytes per second
	BurstRate        int64 `json:"bps_max"`
	BurstRateSeconds int64 `json:"bps_max_length"`
}

// limitsOf returns the performance of a volume's type. Source: "Amazon EBS volume types", Amazon EBS User Guide.
func limitsOf(x fsm.Volume) limits {
	l := limits{IOPS: int64(x.IOPS), IOSize: largest}
	switch x.Type {
	case "gp3":
		l.Rate = int64(x.Throughput) * mib
	case "gp2":
		l.Rate = 128 * mib
		if x.Size > 170 {
			l.Rate = 250 * mib
		}
		if l.IOPS > 0 && l.IOPS < burstIOPS {
			l.BurstIOPS, l.BurstSeconds = burstIOPS, credits/burstIOPS
		}
	case "io1":
		l.Rate = max(min(l.IOPS*largest, 500*mib), l.IOPS*16<<10)
	case "io2":
		l.Rate = min(l.IOPS*largest, 4000*mib)
	case "st1":
		l = diskLimits(x.Size, 40, 250, 500)
	case "sc1":
		l = diskLimits(x.Size, 12, 80, 250)
	case "standard":
		l.IOPS, l.Rate = 200, 90*mib
	}
	if l.IOPS == 0 {
		l.IOSize = 0 // QEMU refuses it alone
	}
	return l
}

// diskLimits returns the performance of types for large sequential requests: MiB/s for each TiB, lasting and in a burst, and the most of it.
// The credits of a volume suffice for reading all of it in a burst.
func diskLimits(gib, lasting, burst, most int64) limits {
	l := limits{Rate: min(gib*lasting, most<<10) * mib >> 10, BurstRate: min(gib*burst, most<<10) * mib >> 10}
	if l.BurstRate <= l.Rate {
		l.BurstRate = 0
		return l
	}
	l.BurstRateSeconds = gib << 30 / l.BurstRate
	return l
}

// limited is the performance that QEMU has for an attachment of a volume.
type limited struct {
	generation uint64
	limits     limits
}

func (g *guest) wantedLimits(x fsm.Volume) limits {
	if g.a.cfg.Unthrottled != nil && g.a.cfg.Unthrottled() {
		return limits{}
	}
	return limitsOf(x)
}

func (g *guest) hasLimits(x fsm.Volume) bool {
	return g.limited[x.ID] == limited{x.GuestGeneration(), g.wantedLimits(x)}
}

// limitVolume has QEMU give a volume the performance of its record. A limit that QEMU has already is not set again, because that would fill
// up the credits.
func (g *guest) limitVolume(ctx context.Context, x fsm.Volume) error {
	if g.hasLimits(x) {
		return nil
	}
	want := g.wantedLimits(x)
	device, has, err := g.limitsIn(ctx, g.deviceOf(x.ID, x.GuestGeneration()))
	if err != nil {
		return err
	}
	if has != want {
		args := map[string]any{"id": device, "bps": want.Rate, "bps_rd": 0, "bps_wr": 0, "iops": want.IOPS, "iops_rd": 0, "iops_wr": 0}
		for name, value := range map[string]int64{
			"iops_max": want.BurstIOPS, "iops_max_length": want.BurstSeconds, "iops_size": want.IOSize,
			"bps_max": want.BurstRate, "bps_max_length": want.BurstRateSeconds,
		} {
			if value != 0 {
				args[name] = value
			}
		}
		if err := g.execute(ctx, "block_set_io_throttle", args, nil); err != nil {
			return err
		}
		g.log.Info("volume I/O limits applied", "volume", x.ID, "type", x.Type, "iops", want.IOPS, "bytes_per_second", want.Rate)
	}
	if g.limited == nil {
		g.limited = map[fsm.VolumeID]limited{}
	}
	g.limited[x.ID] = limited{x.GuestGeneration(), want}
	return nil
}

// limitsIn returns the device that has a block node, and the performance that QEMU gives it.
func (g *guest) limitsIn(ctx context.Context, node string) (string, limits, error) {
	var list []struct {
		Device   string `json:"qdev"`
		Inserted struct {
			limits
			Node string `json:"node-name"`
		} `json:"inserted"`
	}
	if err := g.execute(ctx, "query-block", nil, &list); err != nil {
		return "", limits{}, err
	}
	for _, d := range list {
		if d.Inserted.Node == node {
			return d.Device, d.Inserted.limits, nil
		}
	}
	return "", limits{}, fmt.Errorf("QEMU has no disk %s", node)
}
