//go:build !linux

package main

import "github.com/urfave/cli/v2"

// version is set by packaging/client.sh, which lists the files of this program. The others need Linux.
var version string

const apiPort = "9999"

const description = `This build signs a workstation in. Nodes and all other commands need Linux.

  hive login https://cloud.example.com:9999`

func commands() []*cli.Command {
	return []*cli.Command{loginCommand(), {
		Name: "sso", Category: categoryAccess, Usage: "manage single sign-on sessions",
		Subcommands: []*cli.Command{ssoLogoutCommand(), ssoCredentialsCommand()},
	}}
}

func isBadInput(error) bool { return false }
