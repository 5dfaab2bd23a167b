package metrics

import (
	"fmt"
	"runtime/metrics"
	"syscall"

	"github.com/prometheus/procfs"
)

// runtimeMetrics maps names of package runtime/metrics to the catalogue.
var runtimeMetrics = []struct{ from, to string }{
	{"/sched/goroutines:goroutines", "hive_go_goroutines"},
	{"/memory/classes/heap/objects:bytes", "hive_go_heap_bytes"},
	{"/memory/classes/total:bytes", "hive_go_memory_bytes"},
	{"/gc/cycles/total:gc-cycles", "hive_go_gc_cycles_total"},
}

// TellProcess adds process and runtime metrics to a page. client_golang's collectors would rename them.
func TellProcess(p *Page) error {
	samples := make([]metrics.Sample, len(runtimeMetrics))
	for i, m := range runtimeMetrics {
		samples[i].Name = m.from
	}
	metrics.Read(samples)
	for i, m := range runtimeMetrics {
		if samples[i].Value.Kind() == metrics.KindUint64 {
			p.Set(m.to, float64(samples[i].Value.Uint64()))
		}
	}
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return fmt.Errorf("CPU time: %w", err)
	}
	p.Set("hive_process_cpu_seconds_total", float64(used.Utime.Nano()+used.Stime.Nano())/1e9)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	p.Set("hive_process_max_files", float64(files.Cur))
	self, err := procfs.Self()
	if err != nil {
		return err
	}
	open, err := self.FileDescriptorsLen()
	if err != nil {
		return err
	}
	p.Set("hive_process_open_files", float64(open))
	stat, err := self.Stat()
	if err != nil {
		return err
	}
	p.Set("hive_process_resident_bytes", float64(stat.ResidentMemory()))
	return nil
}
