package cluster

import (
	"cmp"
	"net/netip"
	"regexp"
	"strings"
)

// Keys of the settings of the cluster's endpoint.
const (
	KeyEndpointName    = "endpoint.name"
	KeyEndpointAddress = "endpoint.address"
)

// maxEndpointName leaves room for a bucket's name and "s3" within the 253 characters of a DNS name.
const maxEndpointName = 180

// endpointName matches a host name of at least two labels (RFC 1123, 2.1). TLS clients accept no wildcard below a
// single label.
var endpointName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

// EndpointHost returns the cluster's name, or else its floating address, or "" if it has neither.
func (t Tuning) EndpointHost() string { return cmp.Or(t.EndpointName, addressText(t.EndpointAddress)) }

func addressText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

func (t *Tuning) setEndpointName(value string, bad func(string) error) error {
	name := strings.ToLower(strings.TrimSuffix(value, "."))
	if value != "" && (len(name) > maxEndpointName || !endpointName.MatchString(name)) {
		return bad("a DNS name such as cloud.example.com, without scheme or port, of at most 180 characters")
	}
	t.EndpointName = name
	return nil
}

func (t *Tuning) setEndpointAddress(value string, bad func(string) error) error {
	a, err := netip.ParseAddr(value)
	if value != "" && (err != nil || !a.Is4() || !a.IsGlobalUnicast()) {
		return bad("an unused IPv4 unicast address in the nodes' network, such as 192.0.2.10")
	}
	t.EndpointAddress = a
	return nil
}
