package principal

import "strings"

// RootARN returns the ARN of an account's root user.
func RootARN(account string) string { return "arn:aws:iam::" + account + ":root" }

// RoleSessionARN returns the ARN of a role's session.
func RoleSessionARN(account, role, session string) string {
	return "arn:aws:sts::" + account + ":assumed-role/" + role + "/" + session
}

// FederatedARN returns the ARN of a federated user.
func FederatedARN(account, name string) string {
	return "arn:aws:sts::" + account + ":federated-user/" + name
}

// AccountOf returns the account in an ARN, "" if it has none.
func AccountOf(arn string) string {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 {
		return ""
	}
	return parts[4]
}

// RootOf returns the root user of an account.
func RootOf(account, region string) *Caller {
	return &Caller{Account: account, ARN: RootARN(account), UserID: account, Root: true, Region: region}
}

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
