package main

import (
	"context"
	"net"
	"slices"
	"strings"

	"hive/node/admin"
)

// adviseHosts prints the command that lets clients of S3 Control reach a node whose endpoint is an IP address. They
// prefix the account ID even to that, and only /etc/hosts can resolve the result.
func (n devNode) adviseHosts(ctx context.Context, out output) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var accounts []admin.Account
	if err := admin.NewClient(n.dir).Do(ctx, "GET", "/v1/accounts", nil, &accounts); err != nil {
		out.say("hive: cannot check the host names that Terraform's aws_s3_bucket needs: %v", err)
		return
	}
	var missing []string
	for _, a := range accounts {
		if host := string(a.ID) + "." + n.ip; !resolvesTo(ctx, host, n.ip) {
			missing = append(missing, host)
		}
	}
	if len(missing) > 0 {
		out.say("hive: Terraform's aws_s3_bucket calls S3 Control at a host name that does not resolve here. Run once:\n"+
			"  echo '%s %s' | sudo tee -a /etc/hosts", n.ip, strings.Join(missing, " "))
	}
}

// resolvesTo looks a host up as Terraform does, without the C library.
func resolvesTo(ctx context.Context, host, ip string) bool {
	addrs, err := (&net.Resolver{PreferGo: true}).LookupHost(ctx, host)
	return err == nil && slices.Contains(addrs, ip)
}
