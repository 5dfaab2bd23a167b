package iamapi

//hive:api protocol=awsQuery namespace=https://iam.amazonaws.com/doc/2010-05-08/ wire=true

import (
	"strings"

	"hive/awsd/protocol"
)

// service returns IAM's own traits. IAM's errors show neither invalid values nor the valid values of enums.
func service() protocol.Service {
	return protocol.Service{
		Title: "IAM", Product: "AWS Identity and Access Management", Global: true, Guarded: true,
		Denial: protocol.Denial{Resources: protocol.ByName},
		Resource: func(last string) (string, string) {
			kind, path, _ := strings.Cut(last, "/")
			return trailTypes[kind], path[strings.LastIndexByte(path, '/')+1:]
		},
		Complaints: protocol.Complaints{Discreet: true, Patterns: map[string]string{ // of names and paths
			`[\w+=,.@-]+`: "It must contain only alphanumeric characters and/or the following: +=,.@_-",
			`(\u002F)|(\u002F[\u0021-\u007E]+\u002F)`: "It must begin and end with / and contain only alphanumeric characters and/or / characters.",
			`\u002F[\u0021-\u007F]*`:                  "It must begin with / and contain only alphanumeric characters and/or / characters.",
		}},
	}
}

// trailTypes maps the types in IAM's ARNs to those of CloudTrail.
var trailTypes = map[string]string{
	"user": "AWS::IAM::User", "group": "AWS::IAM::Group", "role": "AWS::IAM::Role", "policy": "AWS::IAM::Policy",
	"instance-profile": "AWS::IAM::InstanceProfile", "mfa": "AWS::IAM::MFADevice", "oidc-provider": "AWS::IAM::OIDCProvider",
	"saml-provider": "AWS::IAM::SAMLProvider", "server-certificate": "AWS::IAM::ServerCertificate",
}
