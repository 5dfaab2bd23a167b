package nodedir

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"hive/fsm"
)

// Hint is a line of the DNS hint files.
type Hint struct{ Name, Host string }

// WriteHints writes lines for /etc/hosts and records for a DNS zone. Clients of S3 Control use a host name that
// begins with the account's id, so /etc/hosts needs a line for each account.
func (d Dir) WriteHints(region string, hints []Hint, accounts []fsm.AccountID) error {
	var hosts, zone strings.Builder
	fmt.Fprintf(&hosts, "# Hive, region %s: lines for /etc/hosts\n", region)
	fmt.Fprintf(&zone, "; Hive, region %s: records for the zone of your choice\n", region)
	for _, h := range hints {
		target := "CNAME\t" + h.Host + "."
		if ip := net.ParseIP(h.Host); ip != nil {
			target = "A\t" + h.Host
			if ip.To4() == nil {
				target = "AAAA\t" + h.Host
			}
			fmt.Fprintf(&hosts, "%s\t%s.local %s s3.%s\n", h.Host, h.Name, h.Name, h.Name)
			for _, a := range accounts {
				fmt.Fprintf(&hosts, "%s\t%s.s3.%s\n", h.Host, a, h.Name)
			}
		}
		for _, name := range []string{h.Name, "s3." + h.Name, "*.s3." + h.Name, "*.s3-website." + h.Name} {
			fmt.Fprintf(&zone, "%s\tIN %s\n", name, target)
		}
	}
	return errors.Join(d.Write(FileHosts, []byte(hosts.String()), 0o644), d.Write(FileZone, []byte(zone.String()), 0o644))
}
