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

// execGuestCommand is the wrapper through which the daemon starts QEMU. It enters the guest's cgroup and jail, and then
// replaces itself with QEMU.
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
			// A daemon that was upgraded in place from 0.2.0 has inherited a timer slack of 1 ms.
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
