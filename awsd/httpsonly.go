package awsd

import (
	"net/http"

	"hive/awsd/protocol"
)

// checkTLS refuses plain HTTP from the network if the operator requires HTTPS. It does not redirect, because a client
// that followed would keep sending its requests in the clear first.
func (f *front) checkTLS(r *http.Request) error {
	if !f.external || f.HTTPSOnly == nil || !f.HTTPSOnly() || tlsOf(r) != "" {
		return nil
	}
	return protocol.Errorf(http.StatusForbidden, "AccessDenied",
		"Access Denied: this cluster requires HTTPS. Change the endpoint's scheme to https.")
}
