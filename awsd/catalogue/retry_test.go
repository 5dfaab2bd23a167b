package catalogue

import (
	"net/http"
	"regexp"
	"slices"
	"testing"
)

// transient are the codes of faults and of conditions that pass by themselves.
var transient = regexp.MustCompile(`Internal|Unavailable|^(ServiceFailure|ServiceException|SlowDown|` +
	`RequestLimitExceeded|ResourceContention|IdempotentCallInProgress|DependencyTimeoutException)$`)

// otherServerErrors are the remaining codes for which AWS documents a status of 500, each with one form.
var otherServerErrors = []string{
	"BandwidthLimitExceeded", "InsufficientAddressCapacity", "InsufficientCapacity", "InsufficientHostCapacity",
	"InsufficientInstanceCapacity", "InsufficientReservedInstanceCapacity", "InsufficientVolumeCapacity",
	"PolicyEvaluation", "ServiceLinkedRoleFailure",
}

// retryHelps matches Hive's messages that ask for a retry, and those that report a failed disk or lost data.
var retryHelps = regexp.MustCompile(`(?i)try again|\bnow\.|failed to write|data is lost`)

// SDKs retry 500, 502, 503 and 504, and Terraform does so silently for minutes. They do not retry S3's 501.
func TestALastingRefusalIsNotAServerError(t *testing.T) {
	c, err := New()
	if err != nil {
		t.Fatal(err)
	}
	for _, service := range c.Services() {
		for _, e := range c.Of(service) {
			for i, f := range e.Forms {
				switch {
				case f.Status < http.StatusInternalServerError, f.Status == http.StatusNotImplemented && service == "s3":
				case f.Own && retryHelps.MatchString(f.Text):
				case !f.Own && (transient.MatchString(e.Code) || i == 0 && slices.Contains(otherServerErrors, e.Code)):
				default:
					t.Errorf("%s %s has status %d, but a retry may not help: %s", service, e.Code, f.Status, f.Text)
				}
			}
		}
	}
}
