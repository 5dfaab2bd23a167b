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
