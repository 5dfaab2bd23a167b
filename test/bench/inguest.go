package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// guestKind has one processor, which leaves one of a small host to QEMU's I/O and the daemons.
	guestKind = "t2.micro"
	// guestVolumeGiB has room for the database and all the log that PostgreSQL keeps. It is the least that permits guestIOPS.
	guestVolumeGiB = 16
	// The limits of a default volume, 3,000 requests and about 125 MiB a second, would be measured instead of the volume.
	guestIOPS, guestThroughput = "8000", "2000"
)

// guestLoad is a row of the table of loads inside a guest.
type guestLoad struct {
	name, unit string
	rate       func(context.Context, *place) (float64, error)
}

// guestLoads returns the rows in the order of their runs. Those that write much come last, because a volume goes on
// working for them afterwards.
func (b *bench) guestLoads() []guestLoad {
	fio := func(cell blockCell, unit string, pick func(fioSide) float64) guestLoad {
		return guestLoad{fmt.Sprintf("%s, depth %d", cell.name, cell.depth), unit, func(ctx context.Context, p *place) (float64, error) {
			if cell.rw == "randread" { // so that all places answer from their caches
				if _, err := p.fio(ctx, blockCell{rw: "read", size: "1m", depth: 4}, 0); err != nil {
					return 0, err
				}
			}
			side, err := p.fio(ctx, cell, b.guestFio)
			return pick(side), err
		}}
	}
	requests := func(cell blockCell) guestLoad {
		return fio(cell, "requests/s", func(s fioSide) float64 { return s.IOPS })
	}
	pgbench := func(name string, clients int) guestLoad {
		return guestLoad{name, "transactions/s", func(ctx context.Context, p *place) (float64, error) {
			return p.transactions(ctx, clients, b.guestPgbench)
		}}
	}
	return []guestLoad{
		pgbench("pgbench, 1 client", 1),
		pgbench("pgbench, 4 clients", 4),
		requests(blockCell{"4 KiB random read", "randread", "4k", 32, false}),
		requests(blockCell{"4 KiB random write and flush", "randwrite", "4k", 1, true}),
		requests(blockCell{"4 KiB random write", "randwrite", "4k", 32, false}),
		fio(blockCell{"1 MiB sequential write", "write", "1m", 4, false}, "MiB/s", func(s fioSide) float64 { return s.Bytes / (1 << 20) }),
	}
}

// inGuestBench has the columns of the table: the host, a guest on raw files, and instances on clusters of one and of three.
type inGuestBench struct {
	*bench
	labs   []*lab
	places []*place
	accel  string // QEMU's accelerator
}

// rawPlace is the name of the place that the ratios refer to.
const rawPlace = "guest, raw file"

// inGuest measures fio and pgbench in all places and prints their table.
func (b *bench) inGuest(ctx context.Context) (err error) {
	runtime.LockOSThread() // children end with the thread that started them
	defer runtime.UnlockOSThread()
	fmt.Fprintf(b.out, "\n### Inside a guest\n\n")
	g := &inGuestBench{bench: b}
	defer func() {
		for _, p := range g.places {
			err = errors.Join(err, p.close())
		}
		for _, l := range g.labs {
			if err != nil {
				err = errors.Join(err, errors.New(l.Logs(20)))
			}
			err = errors.Join(err, l.end(ctx))
		}
	}()
	err = g.start(ctx)
	if reason := notHere(""); errors.As(err, &reason) {
		fmt.Fprintf(b.out, "Not measured: %s.\n", reason)
		return nil
	}
	if err != nil {
		return err
	}
	loads := b.guestLoads()
	rates, err := g.measure(ctx, loads)
	if err != nil {
		return err
	}
	g.print(loads, rates)
	return nil
}

// start starts and prepares all places.
func (g *inGuestBench) start(ctx context.Context) error {
	if runtime.GOARCH != "amd64" {
		return notHere("the guest runs the host's programs, and is for x86_64")
	}
	for _, nodes := range []int{1, 3} {
		l, err := g.lab(ctx, filepath.Join(g.dir, fmt.Sprint("i", nodes)), nodes)
		if err != nil {
			return err
		}
		g.labs = append(g.labs, l)
	}
	dir := filepath.Join(g.dir, "i")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	box, err := newToolbox(ctx, dir, g.labs[0].disk)
	if err != nil {
		return err
	}
	ids := make([]string, len(g.labs))
	for i, l := range g.labs { // the guests boot side by side, for the time of the run
		if ids[i], err = launchToolbox(ctx, l, box); err != nil {
			return err
		}
	}
	if err := g.addReferences(ctx, box, dir); err != nil {
		return err
	}
	for i, name := range []string{"guest, Hive, 1 copy", "guest, Hive, 3 copies"} {
		if err := g.addInstance(ctx, name, g.labs[i], ids[i], box); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	errs := make([]error, len(g.places))
	var all sync.WaitGroup
	for i, p := range g.places {
		all.Go(func() {
			if err := p.prepare(ctx); err != nil {
				errs[i] = fmt.Errorf("%s: %w", p.name, err)
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return g.rest(ctx, g.labs...)
}

// guestDevices are the volumes for fio and for PostgreSQL.
var guestDevices = []string{"/dev/sdf", "/dev/sdg"}

// launchToolbox launches an instance of the toolbox with empty volumes, and returns its id.
func launchToolbox(ctx context.Context, l *lab, box *toolbox) (string, error) {
	l.disk, l.kind = box.disk, guestKind
	image, err := l.importImage(ctx, "toolbox", bios)
	if err != nil {
		return "", err
	}
	var params []string
	for i, device := range guestDevices {
		mapping := fmt.Sprint("BlockDeviceMapping.", i+1)
		params = append(params, mapping+".DeviceName", device, mapping+".Ebs.VolumeSize", fmt.Sprint(guestVolumeGiB),
			mapping+".Ebs.VolumeType", "gp3", mapping+".Ebs.Iops", guestIOPS, mapping+".Ebs.Throughput", guestThroughput)
	}
	m, err := l.launch(ctx, image.ID, params...)
	return m.ID, err
}

// addInstance adds an instance as a place, once it has booted.
func (g *inGuestBench) addInstance(ctx context.Context, name string, l *lab, id string, box *toolbox) error {
	if err := l.login(ctx, id); err != nil {
		return err
	}
	m, err := l.describe(ctx, id)
	if err != nil {
		return err
	}
	for _, device := range guestDevices {
		volume := m.volume(device)
		if volume == "" {
			return fmt.Errorf("%s has no volume at %s", m.ID, device)
		}
		if err := l.hasCopies(volume); err != nil {
			return err
		}
	}
	s, err := startShell(ctx, l.ssh(ctx, m.ID, markedShell))
	if err != nil {
		return err
	}
	p := guestPlace(name, box, s)
	p.lab = l
	g.places = append(g.places, p)
	return nil
}

// addReferences adds the places without Hive.
func (g *inGuestBench) addReferences(ctx context.Context, box *toolbox, dir string) error {
	running, err := g.labs[0].emulators()
	if err != nil {
		return err
	}
	if len(running) != 1 {
		return fmt.Errorf("one instance has %d processes of QEMU", len(running))
	}
	model := slices.Collect(maps.Values(running))[0]
	g.accel, _, _ = strings.Cut(model[slices.Index(model, "-accel")+1], ",")
	s, err := startRawGuest(ctx, box, dir, model)
	if err != nil {
		return fmt.Errorf("%s: %w", rawPlace, err)
	}
	g.places = append(g.places, guestPlace(rawPlace, box, s))
	host, err := hostPlace(ctx, box, dir)
	if err != nil {
		return err
	}
	g.places = slices.Insert(g.places, 0, host)
	return nil
}

// measure returns the rates of all runs, by load and place. The places take turns, because the speed of a host can change
// from one minute to the next.
func (g *inGuestBench) measure(ctx context.Context, loads []guestLoad) ([][][]float64, error) {
	rates := make([][][]float64, len(loads))
	for i := range rates {
		rates[i] = make([][]float64, len(g.places))
	}
	for range g.blockRuns {
		for k, p := range g.places {
			for i, load := range loads {
				rate, err := load.rate(ctx, p)
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", p.name, load.name, err)
				}
				rates[i][k] = append(rates[i][k], rate)
			}
			if p.lab == nil {
				continue
			}
			if err := g.rest(ctx, p.lab); err != nil {
				return nil, err
			}
		}
	}
	return rates, nil
}

// rest waits for the checkpoints that volumes begin 5 s after their last write, so that the next place does not pay for
// them. It goes on if the daemons never become idle.
func (g *inGuestBench) rest(ctx context.Context, labs ...*lab) error {
	const begun, look, idle, looks = 5500 * time.Millisecond, 500 * time.Millisecond, 50 * time.Millisecond, 40
	if err := wait(ctx, begun); err != nil {
		return err
	}
	for _, l := range labs {
		for range looks {
			before, err := cpu(l.procs())
			if err != nil {
				return err
			}
			if err := wait(ctx, look); err != nil {
				return err
			}
			after, err := cpu(l.procs())
			if err != nil {
				return err
			}
			if after-before < idle {
				break
			}
		}
	}
	return nil
}

func (g *inGuestBench) print(loads []guestLoad, rates [][][]float64) {
	fmt.Fprintf(g.out, "Guests are of type %s, under %s. Median of %d, with the lowest and the highest run.\n\n| load | unit |", guestKind, strings.ToUpper(g.accel), g.blockRuns)
	for _, p := range g.places {
		fmt.Fprintf(g.out, " %s |", p.name)
	}
	fmt.Fprintf(g.out, " × raw file: 1 copy, 3 copies |\n| --- | --- |%s --- |\n", strings.Repeat(" --- |", len(g.places)))
	for i, load := range loads {
		fmt.Fprintf(g.out, "| %s | %s |", load.name, load.unit)
		var raw float64
		var ratios []string
		for k, p := range g.places {
			runs := slices.Sorted(slices.Values(rates[i][k]))
			middle := runs[len(runs)/2]
			fmt.Fprintf(g.out, " %s (%s–%s) |", digits(middle), digits(runs[0]), digits(runs[len(runs)-1]))
			if p.name == rawPlace {
				raw = middle
			} else if p.lab != nil && raw > 0 {
				ratios = append(ratios, digits(middle/raw))
			}
		}
		fmt.Fprintf(g.out, " %s |\n", strings.Join(ratios, ", "))
	}
}
