// Package ovs connects guests through the host's Open vSwitch. It translates the rules of package vpc into OpenFlow, and has the bridge of
// a node contain exactly the wanted ports and flows. It never starts or configures Open vSwitch itself, and leaves other bridges alone.
package ovs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mdlayher/genetlink"
)

// DefaultDir is where the packages of distributions have the sockets of Open vSwitch.
const DefaultDir = "/var/run/openvswitch"

// ErrAbsent says that the host has no Open vSwitch.
var ErrAbsent = errors.New("this host does not run Open vSwitch: " +
	"install the openvswitch-switch package or start its service")

// Switch is the bridge of one node.
type Switch struct {
	Dir    string // with the sockets of Open vSwitch; "" means $OVS_RUNDIR, which its own tools read, or DefaultDir
	Bridge string
}

// Present returns nil if Open vSwitch runs, or an error that wraps ErrAbsent.
func (s Switch) Present() error {
	for _, tool := range []string{"ovs-vsctl", "ovs-ofctl", "ovs-appctl"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("%w (%w)", ErrAbsent, err)
		}
	}
	if err := dial(filepath.Join(s.dir(), "db.sock")); err != nil {
		return fmt.Errorf("%w (%w)", ErrAbsent, err)
	}
	_, err := s.control()
	return err
}

// control returns the control socket of ovs-vswitchd.
func (s Switch) control() (string, error) {
	controls, err := filepath.Glob(filepath.Join(s.dir(), "ovs-vswitchd.*.ctl")) // those of processes that were killed stay
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(controls, func(path string) bool { return dial(path) == nil })
	if i < 0 {
		return "", fmt.Errorf("%w (ovs-vswitchd is not responding)", ErrAbsent)
	}
	return controls[i], nil
}

func dial(socket string) error {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err != nil {
		return err
	}
	return conn.Close()
}

// Userspace tells whether the daemon of Open vSwitch forwards the packets itself, because the kernel has no openvswitch module.
func Userspace() bool { return !kernelHasFamily("ovs_datapath") }

// kernelHasFamily asks for a family of generic netlink. The call for that in vishvananda/netlink 1.3.1 reads two bytes behind its header.
func kernelHasFamily(name string) bool {
	conn, err := genetlink.Dial(nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	_, err = conn.GetFamily(name)
	return err == nil
}

func (s Switch) dir() string { return cmp.Or(s.Dir, os.Getenv("OVS_RUNDIR"), DefaultDir) }

// patience is how long a tool waits for the daemon, in seconds. The network of the node does not change meanwhile.
const patience = "--timeout=5"

func (s Switch) run(input []byte, tool string, args ...string) (string, error) {
	cmd := exec.Command(tool, args...)
	cmd.Env = append(os.Environ(), "OVS_RUNDIR="+s.dir())
	cmd.Stdin = bytes.NewReader(input)
	var out, problem bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &problem
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", tool, err, strings.TrimSpace(problem.String()))
	}
	return out.String(), nil
}

// SetPorts makes these links the only ports of the bridge, which it creates if necessary, and returns their OpenFlow numbers. A link that
// does not exist has no number. renewed are links that have been deleted and made again, which Open vSwitch may not notice. have are the
// ports that the bridge has for sure; nil: unknown.
func (s Switch) SetPorts(links, renewed, have []string) (numbers map[string]int, err error) {
	if have == nil {
		if have, numbers, err = s.prepare(); err != nil {
			return nil, err
		}
	}
	var change []string
	for _, name := range renewed {
		if slices.Contains(have, name) {
			change = append(change, "--", "--if-exists", "del-port", s.Bridge, name)
		}
	}
	if len(change) > 0 {
		if _, err := s.run(nil, "ovs-vsctl", append([]string{patience}, change...)...); err != nil {
			return nil, err
		}
		have = slices.DeleteFunc(have, func(name string) bool { return slices.Contains(renewed, name) })
	}
	change = nil
	for _, name := range links {
		if !slices.Contains(have, name) {
			change = append(change, "--", "--may-exist", "add-port", s.Bridge, name)
		}
	}
	for _, name := range have {
		if !slices.Contains(links, name) {
			change = append(change, "--", "--if-exists", "del-port", s.Bridge, name)
		}
	}
	if len(change) == 0 && numbers != nil {
		return numbers, nil
	}
	if _, err := s.run(nil, "ovs-vsctl", append([]string{patience}, change...)...); err != nil {
		return nil, err
	}
	_, numbers, err = s.ports(nil)
	return numbers, err
}

// prepare creates the bridge if necessary, and returns its ports as the method ports does.
func (s Switch) prepare() (names []string, numbers map[string]int, err error) {
	datapath := "datapath_type=system"
	if Userspace() {
		datapath = "datapath_type=netdev"
	}
	// Without a controller, a bridge that is not secure connects all its ports as soon as it has no flows.
	return s.ports([]string{"--", "--may-exist", "add-br", s.Bridge, "--", "set", "bridge", s.Bridge, "fail_mode=secure", datapath})
}

// ports returns the ports of the bridge, and the OpenFlow numbers of all links that Open vSwitch has opened. It executes other commands
// first, in the same transaction.
func (s Switch) ports(first []string) (names []string, numbers map[string]int, err error) {
	args := slices.Concat([]string{patience, "--format=csv", "--data=bare", "--no-headings"}, first,
		[]string{"--", "list-ports", s.Bridge, "--", "--columns=name,ofport", "list", "interface"})
	out, err := s.run(nil, "ovs-vsctl", args...)
	if err != nil {
		return nil, nil, err
	}
	numbers = map[string]int{}
	for line := range strings.FieldsSeq(out) {
		name, number, isInterface := strings.Cut(line, ",")
		if !isInterface {
			names = append(names, name)
		} else if n, err := strconv.Atoi(number); err == nil && n > 0 {
			numbers[name] = n
		}
	}
	return names, numbers, nil
}

// SetFlows makes these the only flows of the bridge. It sends the differences alone, as one transaction.
func (s Switch) SetFlows(flows []string) error {
	_, err := s.run([]byte(strings.Join(flows, "\n")+"\n"), "ovs-ofctl", patience, "--bundle", "replace-flows", s.Bridge, "-")
	return err
}

// LimitConnections limits the tracked connections in each of these zones.
func (s Switch) LimitConnections(zones []int, most int) error {
	control, err := s.control()
	if err != nil {
		return err
	}
	datapath := "system@ovs-system"
	if Userspace() {
		datapath = "netdev@ovs-netdev"
	}
	args := []string{patience, "--target=" + control, "dpctl/ct-set-limits", datapath}
	for _, zone := range zones {
		args = append(args, fmt.Sprintf("zone=%d,limit=%d", zone, most))
	}
	_, err = s.run(nil, "ovs-appctl", args...)
	return err
}

// Remove removes the bridge, if there is one.
func (s Switch) Remove() error {
	if dial(filepath.Join(s.dir(), "db.sock")) != nil {
		return nil // there is no Open vSwitch
	}
	wait := patience
	if s.Present() != nil {
		wait = "--no-wait" // the database has the bridge also while the daemon does not run
	}
	_, err := s.run(nil, "ovs-vsctl", wait, "--if-exists", "del-br", s.Bridge)
	return err
}
