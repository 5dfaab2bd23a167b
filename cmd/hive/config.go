package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// choice is a setting of one node that its operator may change. It has the name of the flag of init and join.
type choice struct {
	name string
	get  func(nodedir.Config) string
	set  func(*nodedir.Config, string) error
}

func choices() []choice {
	number := func(to *int) func(string) error {
		return func(s string) error { return parseNumber(s, func(n int64) { *to = int(n) }) }
	}
	return []choice{
		{"bind", func(c nodedir.Config) string { return c.Bind }, func(c *nodedir.Config, s string) error {
			c.Bind, c.Advertise = s, "" // the others have to reach the new address
			return nil
		}},
		{"advertise", func(c nodedir.Config) string { return c.Advertise }, func(c *nodedir.Config, s string) error { c.Advertise = s; return nil }},
		{"peers", func(c nodedir.Config) string { return strings.Join(c.Peers, ",") }, func(c *nodedir.Config, s string) error {
			if c.Peers = nil; s != "" {
				c.Peers = strings.Split(s, ",")
			}
			return nil
		}},
		{"cap", func(c nodedir.Config) string { return strings.Join(c.Caps, ",") }, func(c *nodedir.Config, s string) error {
			if c.Caps = nil; s != "" {
				c.Caps = strings.Split(s, ",")
			}
			return nil
		}},
		{"vcpus", func(c nodedir.Config) string { return shownNumber(int64(c.VCPUs)) }, func(c *nodedir.Config, s string) error { return number(&c.VCPUs)(s) }},
		{"memory", func(c nodedir.Config) string { return shownNumber(c.MemoryMiB) }, func(c *nodedir.Config, s string) error {
			return parseNumber(s, func(n int64) { c.MemoryMiB = n })
		}},
		{"emulate", func(c nodedir.Config) string { return strings.Join(c.Emulate, ",") }, func(c *nodedir.Config, s string) error {
			if c.Emulate = []string{}; s != "" {
				c.Emulate = strings.Split(s, ",")
			}
			return nil
		}},
		{"accelerator", func(c nodedir.Config) string { return c.Accelerator }, func(c *nodedir.Config, s string) error {
			c.Accelerator = s
			return nil
		}},
		{"gpus", func(c nodedir.Config) string { return c.GPUs.String() }, func(c *nodedir.Config, s string) (err error) {
			c.GPUs, err = nodedir.ParseGPUs(s)
			return err
		}},
		{"vxlan-port", func(c nodedir.Config) string { return shownNumber(int64(c.VXLANPort)) }, func(c *nodedir.Config, s string) error { return number(&c.VXLANPort)(s) }},
		{"log-level", func(c nodedir.Config) string { return c.Log.Level }, func(c *nodedir.Config, s string) error { c.Log.Level = s; return nil }},
		{"log-format", func(c nodedir.Config) string { return c.Log.Format }, func(c *nodedir.Config, s string) error { c.Log.Format = s; return nil }},
	}
}

// parseNumber reads a number, of which "" is the default.
func parseNumber(s string, set func(int64)) error {
	if s == "" {
		s = "0"
	}
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		return fmt.Errorf("%q is not a number in the valid range", s)
	}
	set(n)
	return nil
}

func shownNumber(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

func configCommand() *cli.Command {
	var dir string
	return &cli.Command{
		Name: "config", Category: categoryCluster, Usage: "show or change this node's configuration",
		ArgsUsage: "[KEY=VALUE …]",
		Description: `Most keys match the flags of "hive init". An empty value restores the
default. Changes take effect when the daemon restarts. Changes that would break the node are
rejected. For cluster-wide settings, see "hive cluster settings".

  bind=10.0.0.9        IP address to listen on; other nodes discover it automatically
  advertise=HOST       host name or IP address advertised to other nodes
  peers=10.0.0.7       other nodes to contact if all addresses have changed; needs no restart
  cap=api,s3,ebs       capabilities
  vcpus=32             vCPUs allocatable to instances
  memory=65536         memory allocatable to instances, in MiB
  emulate=arm64        additional instance architecture to emulate (slow)
  accelerator=tcg      emulate instances (slow) instead of using or waiting for KVM
  gpus=g4dn@ADDRESS    PCI devices by instance family, such as g4dn@0000:3b:00.0,g4dn@0000:5e:00.0
  vxlan-port=4789      UDP port for VXLAN traffic between nodes
  log-level=debug      minimum log level: debug, info, warn or error
  log-format=json      text or json

Examples:
  hive config
  hive config log-level=debug vcpus=32
  hive config log-level=`,
		Flags: []cli.Flag{dirFlag(&dir)},
		Action: func(c *cli.Context) error {
			dir, err := resolveDir(dir)
			if err == nil {
				err = holdsNode(dir)
			}
			if err != nil {
				return err
			}
			if !c.Args().Present() {
				return showConfig(c, dir, false)
			}
			return changeConfig(c, dir)
		},
	}
}

type configAnswer struct {
	Dir     string          `json:"dir"`
	Values  []admin.Setting `json:"values"`
	Restart bool            `json:"restart_needed"` // a running daemon does not have these values yet
}

func showConfig(c *cli.Context, dir string, changed bool) error {
	cfg, err := nodedir.Dir(dir).LoadConfig()
	if err != nil {
		return err
	}
	a := configAnswer{Dir: dir}
	if changed {
		pid, err := daemonPID(dir)
		if err != nil {
			return err
		}
		a.Restart = pid != 0
	}
	for _, x := range choices() {
		a.Values = append(a.Values, admin.Setting{Key: x.name, Value: x.get(cfg)})
	}
	return outputOf(c).answer(a, func(w io.Writer) {
		for _, s := range a.Values {
			if s.Value == "" {
				s.Value = "(default)"
			}
			row(w, s.Key, s.Value)
		}
		if a.Restart {
			fmt.Fprintln(w, "\nRestart the daemon to apply the change: run `systemctl restart hive`, "+
				"or `hive stop` and start it again.")
		}
	})
}

func changeConfig(c *cli.Context, dir string) error {
	had, err := nodedir.Dir(dir).LoadConfig()
	if err != nil {
		return err
	}
	_, err = nodedir.Dir(dir).Configure(func(cfg *nodedir.Config) error {
		if err := applyChoices(cfg, c.Args().Slice()); err != nil {
			return err
		}
		return mayLose(c, dir, had, *cfg)
	})
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w: run the command as the daemon's user, such as root", err)
	}
	if err != nil {
		return err
	}
	return showConfig(c, dir, true)
}

// applyChoices sets what the words KEY=VALUE say. bind comes first, because it gives advertise its default again.
func applyChoices(cfg *nodedir.Config, words []string) error {
	values := map[string]string{}
	for _, word := range words {
		key, value, ok := strings.Cut(word, "=")
		if !ok {
			return usagef("invalid value %q: expected KEY=VALUE, such as log-level=debug", word)
		}
		values[key] = value
	}
	var names []string
	for _, x := range choices() {
		names = append(names, x.name)
		value, given := values[x.name]
		if !given {
			continue
		}
		delete(values, x.name)
		if err := x.set(cfg, value); err != nil {
			return usagef("%s=%s: %v", x.name, value, err)
		}
	}
	for key := range values {
		return usagef("unknown key %q: expected one of %s", key, strings.Join(names, ", "))
	}
	return nil
}

// mayLose refuses to take a capability from a node that is needed for what it keeps or runs. Only the daemon knows that.
func mayLose(c *cli.Context, dir string, had, now nodedir.Config) error {
	caps, err := cluster.CheckCaps(now.Caps)
	if err != nil {
		return err
	}
	loses := func(capability string) bool {
		return slices.Contains(had.Caps, capability) && !slices.Contains(caps, capability)
	}
	if loses(cluster.CapS3) {
		var p admin.Placement
		if err := ask(c, dir, "GET", placementPath, nil, &p); err != nil {
			return fmt.Errorf("cannot determine whether this node stores objects, which requires the s3 capability: %w", err)
		}
		i := slices.IndexFunc(p.Nodes, func(n admin.PlacementNode) bool { return n.Node == had.Node })
		if i >= 0 && p.Nodes[i].Places > 0 {
			return fmt.Errorf("%w: this node stores objects, which requires the s3 capability: "+
				"evacuate them first with `hive placement apply --without %s`", cluster.ErrBadInput, had.Name)
		}
	}
	if loses(cluster.CapEC2) || loses(cluster.CapVPC) {
		var instances []admin.Instance
		if err := ask(c, dir, "GET", "/v1/instances", nil, &instances); err != nil {
			return fmt.Errorf("cannot determine whether this node has instances, which require the ec2 and vpc capabilities: %w",
				err)
		}
		if ids := instancesOn(instances, had.Node); len(ids) > 0 {
			return fmt.Errorf("%w: this node has instances, which require the ec2 and vpc capabilities: "+
				"terminate them first, or stop them and start them elsewhere: %s",
				cluster.ErrBadInput, strings.Join(ids, ", "))
		}
	}
	return nil
}

// instancesOn returns the ids of the instances that a node has, without those that are terminated.
func instancesOn(all []admin.Instance, on fsm.NodeID) (out []string) {
	for _, i := range all {
		if i.Node == on && i.State != "terminated" {
			out = append(out, string(i.ID))
		}
	}
	return out
}
