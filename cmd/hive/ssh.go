package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hive/internal/textfile"
)

// findIdentity returns the path of an SSH private key and its public key. An empty file selects ssh's default.
func findIdentity(file string) (path string, publicKey []byte, err error) {
	candidates := []string{"~/.ssh/id_ed25519", "~/.ssh/id_rsa"}
	if file != "" {
		candidates = []string{strings.TrimSuffix(file, ".pub")}
	}
	for _, candidate := range candidates {
		if path, err = absoluteDir(candidate); err != nil {
			return "", nil, err
		}
		if publicKey, err = textfile.Read(path + ".pub"); !errors.Is(err, os.ErrNotExist) {
			return path, publicKey, err
		}
	}
	return "", nil, usagef("%s.pub does not exist: create a key with `ssh-keygen -t ed25519`, or specify --identity",
		candidates[0])
}

// sshCommand returns the command that logs in to an instance. Public addresses are reused, so ssh remembers the host key
// by the instance's ID.
func sshCommand(identity, user, instance, public string) []string {
	if public == "" {
		return []string{"ssh", "-i", identity, "-o", "ProxyCommand=hive instance connect %h", "-l", user, instance}
	}
	return []string{"ssh", "-i", identity, "-o", "HostKeyAlias=" + instance, "-l", user, public}
}

// execSSH waits for a host's SSH port, and replaces this process with the command.
func execSSH(ctx context.Context, host string, command []string) error {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	for {
		conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(host, "22"))
		if err == nil {
			return errors.Join(conn.Close(), unix.Exec(path, command, os.Environ()))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: the instance keeps running; see `aws ec2 get-console-output`", err)
		case <-time.After(time.Second):
		}
	}
}
