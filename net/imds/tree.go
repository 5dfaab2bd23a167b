package imds

import (
	"context"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"hive/fsm"
	"hive/net/vpc"
)

// tree has the leaves below a version, by path. Every prefix that ends before a slash is a directory.
type tree map[string]string

// serviceDomain is the domain that guests are told AWS's services have.
const serviceDomain = "amazonaws.com"

// versions lists the versions that AWS lists. All show the same tree.
var versions = []string{
	"1.0", "2007-01-19", "2007-03-01", "2007-08-29", "2007-10-10", "2007-12-15", "2008-02-01", "2008-09-01", "2009-04-04",
	"2011-01-01", "2011-05-01", "2012-01-12", "2014-02-25", "2014-11-05", "2015-10-20", "2016-04-19", "2016-06-30", "2016-09-02",
	"2018-03-28", "2018-08-17", "2018-09-24", "2019-10-01", "2020-10-27", "2021-01-03", "2021-03-23", "2021-07-15", "2022-09-24",
	"latest",
}

// treeOf returns an instance's metadata. It signs the identity document only if the client asks for a signature.
func (s *Server) treeOf(ctx context.Context, i Instance, below, delivery string) (tree, error) {
	t := tree{}
	md := func(name, value string) { t["meta-data/"+name] = value }
	host, primary := i.HostLabel()+"."+vpc.Domain(i.Region), i.NICs[0]
	md("ami-id", string(i.Image))
	md("ami-launch-index", strconv.Itoa(i.LaunchIndex))
	md("ami-manifest-path", "(unknown)")
	md("block-device-mapping/ami", i.RootDevice)
	md("block-device-mapping/root", i.RootDevice)
	for n, device := range i.Disks {
		md("block-device-mapping/ebs"+strconv.Itoa(n+1), device)
	}
	// Hive schedules no maintenance: it migrates instances without notice.
	md("events/maintenance/history", "[]")
	md("events/maintenance/scheduled", "[]")
	md("hostname", host)
	md("instance-action", "none")
	md("instance-id", string(i.ID))
	md("instance-life-cycle", "on-demand")
	if i.SpotRequest != "" {
		md("instance-life-cycle", "spot")
	}
	md("instance-type", i.Type)
	md("local-hostname", host)
	if !primary.Subnet.SixOnly {
		md("local-ipv4", i.Address)
	}
	if six := primary.Interface.Six; len(six) > 0 {
		md("ipv6", six[0])
	}
	md("mac", primary.Interface.MAC)
	md("placement/availability-zone", i.Zone)
	if s.cfg.ZoneID != nil {
		md("placement/availability-zone-id", s.cfg.ZoneID(i.Zone))
	}
	md("placement/region", i.Region)
	md("profile", "default-hvm")
	if i.PublicKey != "" {
		md("public-keys/0/openssh-key", i.PublicKey)
	}
	for _, x := range primary.Public {
		if x.Private == i.Address {
			md("public-ipv4", x.Public)
		}
	}
	if name := publicOf(i.Region, primary)["public-hostname"]; name != "" {
		md("public-hostname", name)
	}
	md("reservation-id", i.Reservation)
	md("security-groups", groupNames(primary))
	md("services/domain", serviceDomain)
	md("services/partition", "aws")
	md("system", "nitro") // the hypervisor of all instance types in the API
	if i.Metadata.Tags {
		for _, tag := range i.Tags {
			md("tags/instance/"+tag.Key, tag.Value)
		}
	}
	for _, n := range i.NICs {
		for name, value := range networkOf(i.Region, n) {
			md("network/interfaces/macs/"+n.Interface.MAC+"/"+name, value)
		}
	}
	if len(i.UserData) > 0 {
		t["user-data"] = string(i.UserData)
	}
	if err := s.addRole(ctx, t, i, below, delivery); err != nil {
		return nil, err
	}
	if err := s.addIdentityCredentials(t, i, below); err != nil {
		return nil, err
	}
	if err := s.addManagedKeys(t, i, below); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(below, "dynamic/") {
		t["dynamic/instance-identity/document"] = document(i)
		return t, nil
	}
	identity, err := s.identity(i)
	for name, value := range identity {
		t["dynamic/instance-identity/"+name] = value
	}
	return t, err
}

func networkOf(region string, n NIC) map[string]string {
	ids := make([]string, len(n.SecurityGroups))
	for i, g := range n.SecurityGroups {
		ids[i] = string(g.ID)
	}
	out := map[string]string{
		"device-number":          strconv.Itoa(n.Interface.Device),
		"interface-id":           string(n.Interface.ID),
		"local-hostname":         hostName(region, n.Interface.Address),
		"local-ipv4s":            strings.Join(n.Interface.Addresses(), "\n"),
		"mac":                    n.Interface.MAC,
		"owner-id":               string(n.Interface.Account),
		"security-group-ids":     strings.Join(ids, "\n"),
		"security-groups":        groupNames(n),
		"subnet-id":              string(n.Subnet.ID),
		"subnet-ipv4-cidr-block": n.Subnet.CIDR,
		"vpc-id":                 string(n.VPC.ID),
		"vpc-ipv4-cidr-block":    n.VPC.CIDR,
		"vpc-ipv4-cidr-blocks":   strings.Join(n.VPC.CIDRs(), "\n"),
	}
	if n.Subnet.SixOnly {
		delete(out, "local-hostname")
		delete(out, "local-ipv4s")
		delete(out, "subnet-ipv4-cidr-block")
	}
	maps.Copy(out, publicOf(region, n))
	if len(n.Interface.Prefixes) > 0 {
		out["ipv4-prefix"] = strings.Join(n.Interface.Prefixes, "\n")
	}
	var ranges []string
	for _, b := range n.VPC.Six {
		ranges = append(ranges, b.CIDR)
	}
	if n.Subnet.Six != nil {
		out["subnet-ipv6-cidr-blocks"] = n.Subnet.Six.CIDR
	}
	for name, list := range map[string][]string{"ipv6s": n.Interface.Six, "ipv6-prefix": n.Interface.SixPrefixes, "vpc-ipv6-cidr-blocks": ranges} {
		if len(list) > 0 { // cloud-init configures IPv6 where it finds ipv6s
			out[name] = strings.Join(list, "\n")
		}
	}
	return out
}

// publicOf returns what the metadata say of an interface's public addresses.
func publicOf(region string, n NIC) map[string]string {
	out, all := map[string]string{}, []string{}
	for _, x := range n.Public {
		all = append(all, x.Public)
		out["ipv4-associations/"+x.Public] = x.Private
		out["public-ipv4s"] = strings.Join(all, "\n")
		if x.Private == n.Interface.Address && n.VPC.DNSNames {
			out["public-hostname"] = x.Name(region)
		}
	}
	return out
}

func hostName(region, address string) string {
	return fsm.AddressLabel(address) + "." + vpc.Domain(region)
}

func groupNames(n NIC) string {
	names := make([]string, len(n.SecurityGroups))
	for i, g := range n.SecurityGroups {
		names[i] = g.Name
	}
	return strings.Join(names, "\n")
}

// get returns the leaf at a path, or a directory listing: one name a line, directories with a slash, no final
// newline.
func (t tree) get(at, keyName string) (string, bool) {
	at = strings.Trim(at, "/")
	if leaf, ok := t[at]; ok {
		return leaf, true
	}
	if at == "meta-data/public-keys" && t["meta-data/public-keys/0/openssh-key"] != "" {
		return "0=" + keyName, true
	}
	names := map[string]bool{}
	for p := range t {
		rest, ok := strings.CutPrefix(p, at+"/")
		if at == "" {
			rest, ok = p, true
		}
		if !ok {
			continue
		}
		name, _, deeper := strings.Cut(rest, "/")
		if deeper && at != "" { // the top directory lists its directories without a slash
			name += "/"
		}
		names[name] = true
	}
	list := make([]string, 0, len(names))
	for name := range names {
		list = append(list, name)
	}
	slices.Sort(list)
	return strings.Join(list, "\n"), len(list) > 0
}

// split splits a request's path into the version and the rest. ok tells whether the version exists.
func split(p string) (version, below string, ok bool) {
	p = strings.TrimPrefix(path.Clean("/"+p), "/")
	version, below, _ = strings.Cut(p, "/")
	return version, below, version == "" || slices.Contains(versions, version)
}
