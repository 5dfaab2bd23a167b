package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"hive/vm/cgroup"
	"hive/vm/jail"
)

// execGuestCommand is the wrapper through which the daemon starts QEMU. It restores the timer slack, which only the
// thread itself can change, enters the guest's cgroup and jail, and then replaces itself with QEMU.
func execGuestCommand() *cli.Command {
	return &cli.Command{
		Name: "exec-guest", Hidden: true, SkipFlagParsing: true, Usage: "execute a command in a guest's sandbox",
		Action: func(c *cli.Context) error {
			words, err := cgroup.Enter(c.Args().Slice()) // first, for the jail does not show the host's cgroups
			if err != nil {
				return err
			}
			cell, args, jailed, err := jail.Parse(words)
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return usagef("exec-guest requires a command")
			}
			path, err := exec.LookPath(args[0])
			if err != nil {
				return err
			}
			runtime.LockOSThread()
			// A value of 0 would restore the slack that the thread inherited from the daemon. The kernel's usual
			// slack is 50 µs.
			if err := unix.Prctl(unix.PR_SET_TIMERSLACK, usualTimerSlack, 0, 0, 0); err != nil {
				return fmt.Errorf("timer slack: %w", err)
			}
			if jailed {
				if err := cell.Enter(); err != nil {
					return fmt.Errorf("jail: %w", err)
				}
			}
			return fmt.Errorf("%s: %w", path, syscall.Exec(path, args, os.Environ()))
		},
	}
}

// usualTimerSlack is the kernel's default, in nanoseconds.
const usualTimerSlack = 50_000
