package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// heading returns the heading of a run: the time, the host and Go's version.
func heading() (string, error) {
	raw, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return "", err
	}
	var kib int
	if _, err := fmt.Sscanf(string(raw), "MemTotal: %d kB", &kib); err != nil {
		return "", fmt.Errorf("/proc/meminfo: %w", err)
	}
	return fmt.Sprintf("%s, %d processors, %.0f GiB of memory, %s", time.Now().UTC().Format("2006-01-02 15:04 UTC"),
		runtime.NumCPU(), float64(kib)/(1<<20), runtime.Version()), nil
}

// limits measures and prints the host's performance without Hive.
func (b *bench) limits() error {
	fmt.Fprintf(b.out, "\n### The host\n\n")
	for _, writers := range []int{1, 16} {
		rate, err := b.syncs(writers)
		if err != nil {
			return err
		}
		fmt.Fprintf(b.out, "- write of 4 KiB and fdatasync by %d at once: %.0f/s\n", writers, rate)
	}
	rate, err := b.sequential()
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "- sequential write of 256 MiB and fdatasync: %.0f MiB/s\n", rate)
	data := noise(16 << 20)
	best := quickest(func() { md5.Sum(data) }) / 16
	fmt.Fprintf(b.out, "- MD5 on one core: %.0f MiB/s, %.2f ms per MiB\n", 1000/ms(best), ms(best))
	return nil
}

// quickest returns the shortest of several runs of fn, because other processes only make it slower.
func quickest(fn func()) time.Duration {
	best := time.Duration(math.MaxInt64)
	for range 8 {
		begin := time.Now()
		fn()
		best = min(best, time.Since(begin))
	}
	return best
}

// syncs returns how often per second the writers append 4 KiB and sync. Each has its own file.
func (b *bench) syncs(writers int) (float64, error) {
	errs := make([]error, writers)
	counts := make([]int, writers)
	var all sync.WaitGroup
	begin := time.Now()
	for i := range writers {
		all.Go(func() { counts[i], errs[i] = syncFor(filepath.Join(b.dir, fmt.Sprint("sync", i)), b.cell/2) })
	}
	all.Wait()
	took := time.Since(begin)
	sum := 0
	for _, n := range counts {
		sum += n
	}
	return float64(sum) / took.Seconds(), errors.Join(errs...)
}

func syncFor(name string, long time.Duration) (n int, err error) {
	f, err := os.Create(name)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	block := make([]byte, 4096)
	for begin := time.Now(); time.Since(begin) < long; n++ {
		if _, err := f.Write(block); err != nil {
			return n, err
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return n, err
		}
	}
	return n, nil
}

// sequential returns the rate in MiB/s at which one file is written, with a sync at its end.
func (b *bench) sequential() (rate float64, err error) {
	name := filepath.Join(b.dir, "sequential")
	f, err := os.Create(name)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(name)) }()
	block := noise(1 << 20)
	begin := time.Now()
	for range 256 {
		if _, err := f.Write(block); err != nil {
			return 0, err
		}
	}
	if err := syscall.Fdatasync(int(f.Fd())); err != nil {
		return 0, err
	}
	return 256 / time.Since(begin).Seconds(), nil
}
