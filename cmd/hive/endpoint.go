package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/urfave/cli/v2"

	"hive/node/admin"
	"hive/node/bootstrap"
)

func endpointFlags(o *bootstrap.EndpointOptions) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "cluster-name", Usage: "DNS `NAME` of the cluster, such as cloud.example.com",
			Destination: &o.ClusterName},
		&cli.StringFlag{Name: "floating-address", Usage: "unused `IP` address for the API, the console and DNS",
			Destination: &o.FloatingAddress},
		&cli.StringFlag{Name: "address-pool", Usage: "`RANGE` of public addresses for instances, such as 192.0.2.32/28",
			Destination: &o.AddressPool},
	}
}

// awaitHolder waits for a node to take the floating address, so that the login command works at once. The cluster
// exists either way, so a timeout is only a warning.
func awaitHolder(ctx context.Context, d *daemon, out output) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := d.await(ctx, func(s admin.Status) bool {
		return s.Endpoint.Address == "" ||
			d.client.Do(ctx, "GET", "/v1/status?nodes=all", nil, &s) == nil && s.Endpoint.Holder != ""
	})
	if err != nil {
		out.say("hive: no node holds the floating address yet (%v): see `hive status`", err)
	}
}

// loginHint is the last thing that init prints.
func loginHint(made bootstrap.Initialised) string {
	return "To use the cluster from another computer, run this there:\n  " + made.LoginCommand
}

// showDelegation prints the records for the parent zone of the cluster's name.
func showDelegation(w io.Writer, name, server string) {
	fmt.Fprintf(w, "To make the cluster's name resolve, add these records to its parent DNS zone:\n")
	switch ip, err := netip.ParseAddr(server); {
	case err != nil:
		fmt.Fprintf(w, "  %s. NS %s.\n", name, server)
	case ip.Is4():
		fmt.Fprintf(w, "  %s. NS ns.%[1]s.\n  ns.%[1]s. A %s\n", name, ip)
	default:
		fmt.Fprintf(w, "  %s. NS ns.%[1]s.\n  ns.%[1]s. AAAA %s\n", name, ip)
	}
}

func showEndpoint(w io.Writer, s admin.Status) {
	e := s.Endpoint
	if e.Name != "" {
		fmt.Fprintf(w, "Cluster name: %s\n", e.Name)
	}
	if e.Address != "" {
		holder := "held by " + cmp.Or(string(e.Holder), "no node")
		if s.InStandby() {
			holder = "not claimed in standby"
		}
		fmt.Fprintf(w, "Floating address: %s, %s\n", e.Address, holder)
	}
	if e.URL != "" { // an older daemon reports none
		fmt.Fprintf(w, "Client setup: %s\n", e.LoginCommand())
	}
}
