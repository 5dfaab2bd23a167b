package diagnosis

import (
	"fmt"
	"time"

	"hive/internal/words"
)

// certificate reports failed ACME orders, and an endpoint certificate that expires or has the wrong name.
func (d *diagnosis) certificate() {
	const fallback = "Nodes serve certificates from the cluster's CA instead, which browsers do not trust."
	remedy := "Install a new one with `hive certificate import`."
	if acme := d.Certificates.ACME; acme != nil {
		remedy = "Run `hive certificate renew`."
		if acme.Failures > 0 {
			d.add("acme-failing",
				fmt.Sprintf("The ACME order has failed %s: %s", words.Plural(acme.Failures, "time"), acme.Error),
				"The endpoint certificate is not renewed until an order succeeds.",
				"Fix the cause. The order is retried automatically, or at once by `hive certificate renew`.")
		}
	}
	switch c := d.Certificates.Endpoint; {
	case c == nil:
	case d.now.After(c.NotAfter):
		d.add("certificate-expired",
			"The endpoint certificate expired at "+c.NotAfter.Format(time.RFC3339)+".", fallback, remedy)
	case !c.CoversName:
		d.add("certificate-name",
			fmt.Sprintf("The endpoint certificate does not cover the cluster's name %q.", d.Certificates.Name),
			fallback, remedy)
	case c.ExpiresSoon(d.now):
		d.add("certificate-expiring", "The endpoint certificate expires at "+c.NotAfter.Format(time.RFC3339)+".", "", remedy)
	}
}
