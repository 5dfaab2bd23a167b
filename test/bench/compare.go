package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// namespaceVariable is set in the process that runs the comparison in its own network namespace.
const namespaceVariable = "HIVE_BENCH_NAMESPACE"

// contender is an object store in the comparison, with its results of each round.
type contender struct {
	name   string
	start  func(ctx context.Context, dir string) (*subject, error)
	rounds []*subject
}

// compare measures three nodes of Hive and three of MinIO over HTTPS, and prints the medians of all rounds.
func (b *bench) compare(ctx context.Context) error {
	if _, err := exec.LookPath(b.minio); err != nil {
		return fmt.Errorf("%w; `make bench` installs MinIO, or name it with -minio", err)
	}
	if os.Getenv(namespaceVariable) == "" {
		return b.compareInNamespace(ctx)
	}
	hive := func(name, bin string) *contender {
		return &contender{name: name, start: func(ctx context.Context, dir string) (*subject, error) {
			return b.startHive(ctx, bin, dir, 3)
		}}
	}
	all := []*contender{hive("Hive", b.bin), {name: "MinIO", start: b.startMinIO}}
	if b.baseline != "" {
		all = append(all, hive("baseline", b.baseline))
	}
	if b.steps == nil {
		b.steps = []string{"idle", "small", "medium", "large", "deletes"}
	}
	b.fill = time.Hour // all listings must have the same length
	for i := range b.rounds {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", i+1, b.rounds)
		if err := b.round(ctx, all); err != nil {
			return err
		}
	}
	b.printComparison(all)
	return nil
}

func (b *bench) compareInNamespace(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	const setup = "ip link set lo up && ip address add " + minioIP + `/32 dev lo && exec "$0" "$@"`
	args := slices.Concat([]string{"--net", "sh", "-c", setup, self}, os.Args[1:], []string{"-tables=objects"})
	if os.Geteuid() != 0 {
		args = slices.Insert(args, 0, "--map-root-user")
	}
	cmd := exec.CommandContext(ctx, "unshare", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), namespaceVariable+"=1"), b.out, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd.Run()
}

// round starts all stores empty. They take turns row by row, because a host's speed can change within minutes.
func (b *bench) round(ctx context.Context, all []*contender) (err error) {
	turn := make(chan struct{}, 1)
	for _, c := range all {
		dir := filepath.Join(b.dir, c.name)
		s, startErr := c.start(ctx, dir)
		if startErr != nil {
			return fmt.Errorf("%s: %w", c.name, startErr)
		}
		defer func() { err = errors.Join(err, s.stop(), os.RemoveAll(dir)) }()
		s.turn, c.rounds = turn, append(c.rounds, s)
	}
	var g errgroup.Group
	for _, c := range all {
		g.Go(func() error { return c.rounds[len(c.rounds)-1].measureAll(ctx) })
	}
	return g.Wait()
}

// trust makes the subject's clients use HTTPS with the CA in a file.
func (s *subject) trust(file string) error {
	ca, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	s.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	if !s.tls.RootCAs.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s contains no certificate", file)
	}
	return nil
}

// median returns the median of a figure of row i over all rounds.
func (c *contender) median(i int, figure func(row) float64) float64 {
	var values []float64
	for _, s := range c.rounds {
		values = append(values, figure(s.rows[i]))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// printComparison prints one table. The ratios are those of the first contender to the second.
func (b *bench) printComparison(all []*contender) {
	figures := []struct {
		name string
		of   func(row) float64
	}{{"CPU ms", func(r row) float64 { return ms(r.cpu) }}, {"requests/s", row.rate}}
	line := func(cells []string) { fmt.Fprintf(b.out, "| %s |\n", strings.Join(cells, " | ")) }
	head := []string{"request", "clients"}
	for _, f := range figures {
		for _, c := range all {
			head = append(head, f.name+", "+c.name)
		}
		head = append(head, all[0].name+" ÷ "+all[1].name)
	}
	fmt.Fprint(b.out, "\n### Objects\n\n")
	line(head)
	line(slices.Repeat([]string{"---"}, len(head)))
	for i, r := range all[0].rounds[0].rows {
		cells := []string{r.op, fmt.Sprint(r.conc)}
		for _, f := range figures {
			for _, c := range all {
				cells = append(cells, digits(c.median(i, f.of)))
			}
			cells = append(cells, digits(all[0].median(i, f.of)/all[1].median(i, f.of)))
		}
		line(cells)
	}
	for _, c := range all {
		s, peak := c.rounds[0], int64(0)
		for _, r := range s.rows {
			peak = max(peak, r.rss)
		}
		s.note("peak memory of all processes: %d MiB", peak>>20)
		fmt.Fprintf(b.out, "\n%s, first round:\n- %s\n", c.name, strings.Join(s.notes, "\n- "))
	}
}
