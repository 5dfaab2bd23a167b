package nodedir

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"hive/net/vpc"
	"hive/node/cluster"
)

// HostAddress is an IP address of one of the host's interfaces.
type HostAddress struct {
	IP        netip.Addr `json:"ip"`
	Interface string     `json:"interface"`
}

// AdvertiseAddress returns the host at which others reach this node: the given one, else the bind address, else the
// host's first address that is not loopback.
func AdvertiseAddress(bind, advertise string) (string, error) {
	if advertise != "" {
		return advertise, nil
	}
	if ip := net.ParseIP(bind); bind != "" && (ip == nil || !ip.IsUnspecified()) {
		return bind, nil
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(addrs, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast()
	})
	if i < 0 {
		return "", errors.New("this host has no address that other nodes can reach: specify one with --advertise")
	}
	return addrs[i].(*net.IPNet).IP.String(), nil
}

func CheckBind(bind string) error {
	if bind != "" && net.ParseIP(bind) == nil {
		return fmt.Errorf("bind address %q is not an IP address", bind)
	}
	return nil
}

// CheckLocalAddress returns an error if the host cannot listen on an address.
func CheckLocalAddress(bind string) error {
	if bind == "" {
		return nil
	}
	l, err := net.Listen("tcp", net.JoinHostPort(bind, "0"))
	if err != nil {
		return fmt.Errorf("%w: this host has no address %s, so the node would fail to start", cluster.ErrBadInput, bind)
	}
	return l.Close()
}

// WithPort returns hosts, which may have a port already, with the given port.
func WithPort(hosts []string, port string) (addrs []string) {
	for _, h := range hosts {
		host, _ := splitPeer(h)
		addrs = append(addrs, net.JoinHostPort(host, port))
	}
	return addrs
}

func splitPeer(peer string) (host, port string) {
	host, port, err := net.SplitHostPort(peer)
	if err != nil {
		return strings.Trim(peer, "[]"), cluster.Port
	}
	return host, port
}

// CheckPeers refuses what is not the host name or IP address of a node.
func CheckPeers(peers []string) error {
	const nameChars = "abcdefghijklmnopqrstuvwxyz0123456789-_."
	for _, peer := range peers {
		host, port := splitPeer(peer)
		name := host != "" && strings.Trim(strings.ToLower(host), nameChars) == ""
		if !name && net.ParseIP(host) == nil || port != cluster.Port && port != cluster.GossipPort {
			return fmt.Errorf("%w: peer %q: expected the host name or IP address of another node", cluster.ErrBadInput, peer)
		}
	}
	return nil
}

// CertHosts returns the names under which clients may reach a node, both from outside and from instances.
func CertHosts(name, bind, advertise string) []string {
	hosts := []string{name, name + ".local", advertise, vpc.APIDomain, "*." + vpc.APIDomain,
		vpc.APIAddress().String(), vpc.SixAPIAddress().String()}
	if ip := net.ParseIP(bind); ip != nil && !ip.IsUnspecified() {
		hosts = append(hosts, bind)
	}
	if h, err := os.Hostname(); err == nil {
		hosts = append(hosts, h)
	}
	return hosts
}
