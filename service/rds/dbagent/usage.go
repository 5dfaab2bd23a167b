package dbagent

import (
	"errors"
	"time"

	"github.com/prometheus/procfs"
)

// cpuMeter turns the kernel's counters into a percentage.
type cpuMeter struct {
	at         time.Time
	busy, idle float64
	percent    float64
}

func (m *cpuMeter) add(c procfs.CPUStat) {
	if time.Since(m.at) < time.Minute {
		return
	}
	busy, idle := c.User+c.Nice+c.System+c.IRQ+c.SoftIRQ, c.Idle+c.Iowait+c.Steal
	percent := 100 * (busy - m.busy) / max(busy-m.busy+idle-m.idle, 1)
	*m = cpuMeter{time.Now(), busy, idle, percent}
}

func (a *agent) measure() error {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	stat, noStat := proc.Stat()
	memory, noMemory := proc.Meminfo()
	size, free, err := a.volume.space()
	if err := errors.Join(noStat, noMemory, err); err != nil {
		return err
	}
	a.cpu.add(stat.CPUTotal)
	a.report(func(s *Status) {
		s.Usage.CPU, s.Usage.Storage, s.Usage.FreeStorage = a.cpu.percent, size, free
		s.Usage.FreeMemory = int64(*memory.MemAvailableBytes)
	})
	return nil
}
