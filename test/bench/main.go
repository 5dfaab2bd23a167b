// Command bench measures the built program in clusters of real processes on this host, and the
// host's own performance for comparison. It prints the tables of docs/benchmarks.md. It never judges a duration and
// fails only if a request fails.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// plan sets the extent of the measurements.
type plan struct {
	cell     time.Duration // measuring time of each row
	objects  int           // number in the listing
	fill     time.Duration // time limit for writing them
	failures int           // number of leaders to kill
	rounds   int           // of the comparison with MinIO

	blockCell time.Duration // measuring time of each row and run for block servers
	blockRuns int           // number of runs, also inside a guest, of which the table has the median
	rbdCell   time.Duration // measuring time of each row of the comparison with Ceph

	guestFio     time.Duration // measuring time of each run of fio inside a guest
	guestPgbench time.Duration // likewise of pgbench, in whole seconds

	backlog int // messages that wait in a queue

	users int           // number in one account
	crowd time.Duration // time limit for creating them

	boots  int           // instances for each firmware; fewer, but at least one, if the time in boot is over
	boot   time.Duration // time after which no more instances are launched
	settle time.Duration // pause between two measurements of the daemons' memory
}

var (
	full = plan{cell: 2500 * time.Millisecond, objects: 10_000, fill: 25 * time.Second, failures: 5, rounds: 3,
		blockCell: 800 * time.Millisecond, blockRuns: 3, guestFio: 2 * time.Second, guestPgbench: 4 * time.Second,
		rbdCell: 30 * time.Second, backlog: 1_000_000,
		users: 100_000, crowd: 4 * time.Minute, boots: 3, boot: 2 * time.Minute, settle: 500 * time.Millisecond}
	quick = plan{cell: 400 * time.Millisecond, objects: 2_000, fill: 6 * time.Second, failures: 1, rounds: 1,
		blockCell: 300 * time.Millisecond, blockRuns: 1, guestFio: time.Second, guestPgbench: time.Second,
		rbdCell: 3 * time.Second, backlog: 20_000,
		users: 5_000, crowd: 20 * time.Second, boots: 1, settle: 200 * time.Millisecond}
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == nbdCommand {
		exit(serveNBD(os.Args[2:]))
	}
	if len(os.Args) > 1 && os.Args[1] == volumeCommand {
		exit(serveVolume(os.Args[2:], os.Stdout))
	}
	if len(os.Args) > 2 && os.Args[1] == natsCommand {
		exit(serveNATS(os.Args[2]))
	}
	bin := flag.String("bin", "bin/hive", "the binary")
	baseline := flag.String("baseline", "", "another binary to compare with, such as the last release")
	minio := flag.String("minio", ".tools/minio/bin/minio", "MinIO's binary")
	short := flag.Bool("quick", false, "less of everything")
	nodes := flag.String("nodes", "1,3", "sizes of the clusters")
	tables := flag.String("tables", "objects,cluster,rebuild,tenants,queues,logs,iam,nbd,rbd,inguest,guests,scale", "what to measure")
	servers := regexp.MustCompile("")
	flag.TextVar(servers, "servers", servers, "the block servers whose names match this regular expression")
	cell := flag.Duration("cell", 0, "measuring time of each row of the table cluster; 2.5s, or 0.4s with -quick")
	steps := flag.String("steps", "", "the steps of the table cluster to measure, all by default: idle, small, medium, large, deletes (after small), proposals, failovers")
	dir := flag.String("dir", "", "directory on the disk to measure (short: sockets lie in it); a temporary one otherwise")
	keys := flag.Int("keys", 0, "measure only a bucket with this many keys, such as 10000000")
	objects := flag.Int("objects", 0, "small objects to write, however long that takes; 10000 or as many as can be written in 25s by default")
	scale := flag.String("scale", "5,25,50", "sizes of the clusters of the table scale")
	split := flag.Bool("split", true, "in the table scale, also measure clusters whose index is split")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	b := bench{plan: full, bin: *bin, baseline: *baseline, minio: *minio, dir: *dir,
		out: os.Stdout, only: strings.Split(*tables, ","), servers: servers}
	if *steps != "" {
		b.steps = strings.Split(*steps, ",")
	}
	if *short {
		b.plan = quick
	}
	if *cell > 0 {
		b.cell = *cell
	}
	if *objects > 0 {
		b.objects, b.fill = *objects, 24*time.Hour
	}
	b.sizes, b.scaleSizes, b.scaleSplit = sizesOf("nodes", *nodes), sizesOf("scale", *scale), *split
	if *keys > 0 {
		exit(b.bucketOf(ctx, *keys))
	}
	exit(b.run(ctx))
}

// sizesOf parses a flag that lists cluster sizes.
func sizesOf(name, list string) (sizes []int) {
	for s := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 {
			exit(fmt.Errorf("-%s %q is not a list of sizes", name, list))
		}
		sizes = append(sizes, n)
	}
	return sizes
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// bench is one run of the program.
type bench struct {
	plan
	bin, dir        string
	baseline, minio string
	sizes           []int
	scaleSizes      []int
	scaleSplit      bool
	only            []string       // the tables to print
	steps           []string       // of the table cluster; nil for all
	servers         *regexp.Regexp // selects the block servers
	out             io.Writer
}

func (b *bench) run(ctx context.Context) error {
	dir, err := os.MkdirTemp(b.dir, "hb")
	if err != nil {
		return err
	}
	if b.dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	begin := time.Now()
	err = b.tables(ctx)
	if os.Getenv(namespaceVariable) == "" { // otherwise the parent process reports it
		fmt.Fprintf(b.out, "\nThe run took %.0f s.\n", time.Since(begin).Seconds())
	}
	if e := os.RemoveAll(dir); err == nil {
		err = e
	}
	return err
}

func (b *bench) tables(ctx context.Context) error {
	if os.Getenv(namespaceVariable) != "" {
		return b.compare(ctx)
	}
	title, err := heading()
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "%s\n", title)
	if slices.Contains(b.only, "objects") {
		if err := b.compare(ctx); err != nil {
			return fmt.Errorf("comparison with MinIO: %w", err)
		}
	}
	if slices.Contains(b.only, "nbd") {
		if err := b.blocks(ctx); err != nil {
			return fmt.Errorf("block servers: %w", err)
		}
	}
	if slices.Contains(b.only, "rbd") {
		if err := b.compareRBD(ctx); err != nil {
			return fmt.Errorf("comparison with Ceph RBD: %w", err)
		}
	}
	if slices.Contains(b.only, "inguest") {
		if err := b.inGuest(ctx); err != nil {
			return fmt.Errorf("inside a guest: %w", err)
		}
	}
	if slices.Contains(b.only, "guests") {
		if err := b.guests(ctx); err != nil {
			return fmt.Errorf("instances: %w", err)
		}
	}
	if slices.Contains(b.only, "rebuild") {
		if err := b.rebuilds(ctx); err != nil {
			return fmt.Errorf("rebuilding a node: %w", err)
		}
	}
	if slices.Contains(b.only, "tenants") {
		if err := b.tenants(ctx); err != nil {
			return fmt.Errorf("two accounts: %w", err)
		}
	}
	if slices.Contains(b.only, "logs") {
		if err := b.logs(ctx); err != nil {
			return fmt.Errorf("logs: %w", err)
		}
	}
	if slices.Contains(b.only, "queues") {
		if err := b.queues(ctx); err != nil {
			return fmt.Errorf("queues: %w", err)
		}
	}
	if slices.Contains(b.only, "iam") {
		for _, n := range b.sizes {
			if err := b.identities(ctx, n); err != nil {
				return fmt.Errorf("IAM on a cluster of %d: %w", n, err)
			}
		}
	}
	if slices.Contains(b.only, "scale") {
		if err := b.scale(ctx); err != nil {
			return fmt.Errorf("large clusters: %w", err)
		}
	}
	if !slices.Contains(b.only, "cluster") {
		return nil
	}
	if err := b.limits(); err != nil {
		return fmt.Errorf("the host's limits: %w", err)
	}
	for _, n := range b.sizes {
		if err := b.cluster(ctx, n); err != nil {
			return fmt.Errorf("cluster of %d: %w", n, err)
		}
	}
	return nil
}
