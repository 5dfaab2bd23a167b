package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/internal/awsprofile"
	"hive/internal/login"
)

// credentialsArguments follow the binary's path in a profile's credential_process.
const credentialsArguments = " sso credentials "

func wantsSSO(c *cli.Context, current awsprofile.Settings) bool {
	return c.Bool("sso") || slices.ContainsFunc([]string{"role", "use-device-code", "redirect-port"}, c.IsSet) ||
		strings.Contains(current["credential_process"], credentialsArguments)
}

func loginWithSSO(c *cli.Context, target login.Cluster, profile awsprofile.Profile) (arn string, err error) {
	if target.SSO == nil {
		return "", errors.New("this cluster has no single sign-on for the CLI: see `hive sso configure --help`")
	}
	file, err := login.SessionFile(profile)
	if err != nil {
		return "", err
	}
	binary, err := os.Executable()
	if err != nil {
		return "", err
	}
	tokens, err := signInAtProvider(c, *target.SSO)
	if err != nil {
		return "", err
	}
	roles, err := target.Roles(c.Context, tokens)
	if err != nil {
		return "", err
	}
	want := c.String("role")
	if last, err := login.ReadSession(file); want == "" && err == nil && slices.Contains(roles, last.Role) {
		want = last.Role
	}
	role, err := chooseRole(c, roles, want)
	if err != nil {
		return "", err
	}
	session, err := target.Assume(c.Context, tokens, role)
	if err != nil {
		return "", err
	}
	// The SDK for Go removes the quotes around a value that begins and ends with one, so a flag comes last.
	process := shellQuote(binary) + credentialsArguments + shellQuote(file) + " --output text"
	return session.ARN, target.SaveSession(profile, session, process)
}

func signInAtProvider(c *cli.Context, provider login.Provider) (login.Tokens, error) {
	if c.Bool("use-device-code") {
		return provider.SignInWithDevice(c.Context, func(url, code string) {
			fmt.Fprintf(c.App.ErrWriter, "Open this URL on any device and confirm the code %s:\n  %s\n", code, url)
		})
	}
	return provider.SignInWithBrowser(c.Context, c.Int("redirect-port"), func(url string) {
		fmt.Fprintf(c.App.ErrWriter, "Sign in with a browser on this computer:\n  %s\n", url)
		if err := openBrowser(url); err != nil {
			outputOf(c).say("hive: cannot open a browser: %v", err)
		}
	})
}

func openBrowser(url string) error {
	switch {
	case !strings.HasPrefix(url, "https://"):
	case runtime.GOOS == "darwin":
		return exec.Command("open", url).Start()
	case runtime.GOOS == "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", url).Start()
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != "":
		return exec.Command("xdg-open", url).Start()
	}
	return nil
}

// chooseRole selects a role by name or ARN, and asks if more than one matches.
func chooseRole(c *cli.Context, roles []string, want string) (string, error) {
	matches := slices.DeleteFunc(slices.Clone(roles), func(arn string) bool {
		return want != "" && arn != want && !strings.HasSuffix(arn, "/"+want)
	})
	if len(matches) == 1 {
		return matches[0], nil
	}
	if len(matches) == 0 || !isTerminal(c.App.Reader) {
		return "", usagef("specify one of your roles with --role: %s", strings.Join(roles, ", "))
	}
	for i, arn := range matches {
		fmt.Fprintf(c.App.ErrWriter, "%3d  %s\n", i+1, arn)
	}
	for input := bufio.NewScanner(c.App.Reader); ; {
		fmt.Fprintf(c.App.ErrWriter, "Role [1-%d]: ", len(matches))
		if !input.Scan() {
			return "", errors.New("no role selected, nothing was changed")
		}
		if n, err := strconv.Atoi(strings.TrimSpace(input.Text())); err == nil && n >= 1 && n <= len(matches) {
			return matches[n-1], nil
		}
	}
}

func ssoCredentialsCommand() *cli.Command {
	return &cli.Command{
		Name: "credentials", Hidden: true, ArgsUsage: "FILE", Usage: "print a session's credentials for credential_process",
		Action: func(c *cli.Context) error {
			if err := arguments(c, 1, 1); err != nil {
				return err
			}
			keys, err := login.CurrentCredentials(c.Context, c.Args().First(), outputOf(c).fail)
			if err != nil {
				return err
			}
			return json.NewEncoder(c.App.Writer).Encode(keys)
		},
	}
}

func ssoLogoutCommand() *cli.Command {
	return &cli.Command{
		Name: "logout", Usage: "delete a profile's single sign-on tokens from this workstation",
		Description: "Examples:\n  hive sso logout --profile hive",
		Flags:       []cli.Flag{&cli.StringFlag{Name: "profile", Value: "hive", Usage: "`NAME` of the profile"}},
		Action: func(c *cli.Context) error {
			if err := arguments(c, 0, 0); err != nil {
				return err
			}
			profile, err := locateProfile(c.String("profile"))
			if err != nil {
				return err
			}
			if err := login.RemoveSession(profile); err != nil {
				return err
			}
			return outputOf(c).answer(map[string]string{"profile": profile.Name}, func(w io.Writer) {
				fmt.Fprintf(w, "The profile %s has no single sign-on session now.\n", profile.Name)
			})
		},
	}
}
