package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// shell is a running sh that gets one command after the other. It can be on this host, behind SSH or on a serial
// console, so all places get their loads in the same way, and no login falls into a measurement.
type shell struct {
	child
	in    io.Writer
	out   *os.File
	lines *bufio.Reader
}

// shellMark begins the line that ends a command's output. The exit status follows it.
const shellMark = "bench-status "

// markedShell is the command that a shell's process must run. Its first mark says that input is no longer lost, as it is
// while a guest boots.
const markedShell = "echo; echo " + shellMark + "0; exec sh"

// startShell starts a process that runs markedShell, and waits for the shell. As with startChild, the caller's goroutine
// must stay locked to its thread.
func startShell(ctx context.Context, cmd *exec.Cmd) (*shell, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	s := &shell{child: child{cmd: cmd}, out: r, lines: bufio.NewReader(r)}
	cmd.Stdout, cmd.Stderr = w, w
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if s.in, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(err, w.Close(), r.Close())
	}
	if err = w.Close(); err == nil {
		_, err = s.answer(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", cmd.Args[0], err), s.close())
	}
	return s, nil
}

// run runs a script, which ends at its first failure, and returns its output and its errors.
func (s *shell) run(ctx context.Context, script string) (string, error) {
	if _, err := fmt.Fprintf(s.in, "(set -e\n%s\n) </dev/null 2>&1; printf '\\n%s%%d\\n' $?\n", script, shellMark); err != nil {
		return "", err
	}
	out, err := s.answer(ctx)
	if err != nil {
		return "", fmt.Errorf("%s: %w", script, err)
	}
	return out, nil
}

// answer reads up to the next mark.
func (s *shell) answer(ctx context.Context) (string, error) {
	if err := s.out.SetReadDeadline(time.Now().Add(guestTime)); err != nil {
		return "", err
	}
	var out strings.Builder
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			return "", fmt.Errorf("%w\n%s%s", errors.Join(ctx.Err(), err), &out, line)
		}
		switch status, marked := strings.CutPrefix(strings.TrimSpace(line), shellMark); {
		case !marked:
			out.WriteString(line)
		case status == "0":
			return out.String(), nil
		default:
			return "", fmt.Errorf("exit status %s\n%s", status, &out)
		}
	}
}

func (s *shell) close() error { return errors.Join(s.end(), s.out.Close()) }
