package principal

import "strings"

// ARN is a parsed Amazon Resource Name: arn:aws:Service:Region:Account:Resource.
type ARN struct {
	Service, Region, Account, Resource string
	// Type is Resource up to its first slash or colon, or "bucket" for S3's ARNs that have no type.
	Type string
}

// ParseARN splits an ARN, and reports whether text is one.
func ParseARN(text string) (ARN, bool) {
	f := strings.SplitN(text, ":", 6)
	if len(f) != 6 || f[0] != "arn" {
		return ARN{}, false
	}
	a := ARN{Service: f[2], Region: f[3], Account: f[4], Resource: f[5], Type: "bucket"}
	if a.Service != "s3" || a.Account != "" {
		a.Type = a.Resource[:strings.IndexAny(a.Resource+"/", "/:")]
	}
	return a, true
}
