package stsapi

//hive:api protocol=awsQuery namespace=https://sts.amazonaws.com/doc/2011-06-15/ wire=true

import (
	"slices"
	"strings"

	"hive/awsd/protocol"
)

// service returns STS's own traits. Callers with a token of an identity provider have no access key yet, so they cannot sign.
func service() protocol.Service {
	return protocol.Service{
		Title: "STS", Product: "AWS Security Token Service", Global: true, Unsigned: []string{"AssumeRoleWithSAML", "AssumeRoleWithWebIdentity"},
		// Kubernetes clients presign GetCallerIdentity for 60 seconds or less, and use it as a token for 14 minutes.
		FixedExpiry: true,
		Denial:      protocol.Denial{Resources: protocol.ByEveryARN},
		Audited: func(op string, _ bool) bool { // the operations that issue credentials
			return strings.HasPrefix(op, "Assume") || slices.Contains([]string{"GetSessionToken", "GetFederationToken", "GetWebIdentityToken"}, op)
		},
	}
}
