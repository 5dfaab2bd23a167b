package quiet

import (
	"context"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hive/internal/tick"
)

// Doze runs this process on one processor while it is idle, until ctx ends. When anything is to be done, Go wakes a second thread
// that looks for more, if it may use another processor. That is half of the wake-ups of an idle process, and a third of its processor
// time. A process that is suddenly busy has all processors after lookEvery.
func Doze(ctx context.Context) {
	if runtime.GOMAXPROCS(0) == 1 {
		return
	}
	own.begin(runtime.GOMAXPROCS(0), time.Now())
	for {
		select {
		case <-tick.After(own.pause(time.Now())):
			own.look(time.Now())
		case <-ctx.Done():
			own.end()
			return
		}
	}
}

// Glance looks whether this process is busy. Those call it that are awake anyway at least every lookEvery, so that Doze need not wake the
// process for that.
func Glance() { own.glance(time.Now()) }

// own is the state of this process, which has one number of processors.
var own = process{busy: make(chan struct{})}

type process struct {
	busy chan struct{} // whoever waits here is told of each look that finds the process hard at work

	mu      sync.Mutex // guards what is below
	dozing  bool       // Doze runs
	all     int        // processors that it may use
	dozer   dozer
	glanced time.Time
}

func (p *process) begin(all int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dozing, p.all, p.dozer = true, all, dozer{since: now, used: used(), last: used(), looked: now}
}

func (p *process) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dozing = false; p.dozer.asleep {
		p.dozer.asleep = false
		p.awake()
	}
}

// awake lets the process use all processors. The caller holds p.mu.
func (p *process) awake() {
	if os.Getenv("GOMAXPROCS") != "" {
		runtime.GOMAXPROCS(p.all)
	} else {
		runtime.SetDefaultGOMAXPROCS() // which also follows the limits of the process again
	}
}

// pause returns how long Doze can wait: longer while others glance.
func (p *process) pause(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.glanced) < 2*lookEvery {
		return 5 * lookEvery
	}
	return lookEvery
}

func (p *process) glance(now time.Time) {
	p.mu.Lock()
	p.glanced = now
	p.mu.Unlock()
	p.look(now)
}

// look decides whether the process sleeps, unless somebody has just done so: the processor time of a moment tells nothing.
func (p *process) look(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dozing || now.Sub(p.dozer.looked) < lookEvery/2 {
		return
	}
	was, total := p.dozer.asleep, used()
	if total-p.dozer.last > now.Sub(p.dozer.looked)/hard {
		select {
		case p.busy <- struct{}{}:
		default:
		}
	}
	switch p.dozer.look(now, total); {
	case p.dozer.asleep && !was:
		runtime.GOMAXPROCS(1)
	case was && !p.dozer.asleep:
		p.awake()
	}
}

// used returns the processor time of this process.
func used() time.Duration {
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		return 0 // only for a wrong argument
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

const (
	lookEvery = 200 * time.Millisecond // the loops of a daemon wake it at the same moments
	busy      = 10                     // more than a tenth of the time since the last look wakes it
	hard      = 4                      // with more than a quarter it is hard at work
	calm      = 10 * time.Second       // with less than calm/idle of processor time in this period it falls asleep
	idle      = 33
)

// dozer decides when a process sleeps.
type dozer struct {
	asleep bool
	since  time.Time     // beginning of the period
	used   time.Duration // processor time at its beginning
	last   time.Duration // processor time at the last look
	looked time.Time     // the last look
}

func (d *dozer) look(now time.Time, used time.Duration) {
	switch {
	case used-d.last > now.Sub(d.looked)/busy:
		d.asleep, d.since, d.used = false, now, used
	case !d.asleep && now.Sub(d.since) >= calm:
		d.asleep = used-d.used < calm/idle
		d.since, d.used = now, used
	}
	d.last, d.looked = used, now
}
