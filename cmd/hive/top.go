package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"hive/node/admin"
)

type topOptions struct {
	dir   string
	once  bool
	every time.Duration
}

func topCommand() *cli.Command {
	var o topOptions
	return &cli.Command{
		Name: "top", Category: categoryCluster, Usage: "show live node load, request rates and latency",
		Description: `Shows the activity since the previous refresh. Press q or Ctrl-C to quit. --once and --output
json take two samples and print the result. Set NO_COLOR to disable colors.

Examples:
  hive top
  hive top --every 10s
  hive top --once
  hive top --output json`,
		Flags: []cli.Flag{
			dirFlag(&o.dir),
			&cli.BoolFlag{Name: "once", Usage: "print once and exit", Destination: &o.once},
			&cli.DurationFlag{Name: "every", Value: 2 * time.Second, Usage: "refresh `INTERVAL`", Destination: &o.every},
		},
		Action: func(c *cli.Context) error { return runTop(c, o) },
	}
}

func runTop(c *cli.Context, o topOptions) error {
	if err := arguments(c, 0, 0); err != nil {
		return err
	}
	if o.every < 100*time.Millisecond || o.every > time.Hour {
		return usagef("invalid --every %v: expected a duration from 100ms to 1h", o.every)
	}
	d, err := daemonOf(o.dir)
	if err != nil {
		return err
	}
	out := outputOf(c)
	if out.json || o.once || !isTerminal(out.out) {
		return topOnce(c.Context, d, out, o.every)
	}
	return topLive(c.Context, d, out.out, o.every)
}

// look asks the daemon.
func (d daemonClient) look(ctx context.Context) (topLook, error) {
	var status admin.Status
	var nodes []admin.Observed
	if err := d.Do(ctx, "GET", "/v1/status?nodes=all", nil, &status); err != nil {
		return topLook{}, d.explain(err)
	}
	if err := d.Do(ctx, "GET", "/v1/observe?seconds=60", nil, &nodes); err != nil {
		return topLook{}, d.explain(err)
	}
	return newTopLook(time.Now(), status, nodes)
}

// topOnce looks twice, because rates need two looks.
func topOnce(ctx context.Context, d daemonClient, out output, every time.Duration) error {
	before, err := d.look(ctx)
	if err != nil {
		return err
	}
	select {
	case <-time.After(every):
	case <-ctx.Done():
		return ctx.Err()
	}
	now, err := d.look(ctx)
	if err != nil {
		return err
	}
	a := now.since(before)
	return out.answer(a, func(w io.Writer) {
		v := topView{colour: colourful(out.out)}
		if v.width = 0; isTerminal(out.out) {
			v.width, _ = terminalSize(out.out)
		}
		fmt.Fprintln(w, strings.Join(v.draw(a), "\n"))
	})
}

// colourful tells whether a stream is a terminal whose user wants colours (no-color.org).
func colourful(stream any) bool {
	return isTerminal(stream) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// terminalSize returns 80 by 24 if the terminal does not tell.
func terminalSize(stream any) (width, height int) {
	if f, ok := stream.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 0 {
			return width, height
		}
	}
	return 80, 24
}

// Control sequences of terminals (ECMA-48, and xterm's alternate screen).
const (
	screenOpen  = "\x1b[?1049h\x1b[?25l"
	screenClose = "\x1b[?25h\x1b[?1049l"
	screenHome  = "\x1b[H"
	lineEnd     = "\x1b[K\r\n"
	screenRest  = "\x1b[J"
)

// topLive draws until the user ends it. The screen is as before afterwards.
func topLive(ctx context.Context, d daemonClient, out io.Writer, every time.Duration) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	if isTerminal(os.Stdin) {
		before, err := term.MakeRaw(int(os.Stdin.Fd()))
		if err != nil {
			return err
		}
		defer func() { _ = term.Restore(int(os.Stdin.Fd()), before) }() // nothing can be done about a terminal that has gone
		go endByKey(end)
	}
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)
	before, err := d.look(ctx)
	if err != nil {
		return err
	}
	fmt.Fprint(out, screenOpen)
	defer fmt.Fprint(out, screenClose)
	now, trouble := before, error(nil)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		drawScreen(out, now.since(before), trouble)
		select {
		case <-ctx.Done():
			return nil
		case <-resized:
			continue
		case <-tick.C:
		}
		next, err := d.look(ctx)
		if trouble = err; err == nil {
			before, now = now, next
		}
	}
}

func drawScreen(out io.Writer, a topAnswer, trouble error) {
	width, height := terminalSize(out)
	v := topView{width: width, height: height - 1, colour: colourful(out)}
	lines := v.draw(a)
	if trouble != nil {
		lines = append([]string{v.mark(v.cut("as of "+a.Time.Local().Format(time.TimeOnly)+": "+trouble.Error()), ansiRed)}, lines...)
		lines = lines[:min(len(lines), height-1)]
	}
	fmt.Fprint(out, screenHome+strings.Join(lines, lineEnd)+lineEnd+screenRest)
}

// endByKey ends at q, Ctrl-C, Ctrl-D or the end of the input.
func endByKey(end context.CancelFunc) {
	key := make([]byte, 1)
	for {
		if n, err := os.Stdin.Read(key); err != nil || n == 1 && strings.ContainsRune("qQ\x03\x04", rune(key[0])) {
			end()
			return
		}
	}
}
