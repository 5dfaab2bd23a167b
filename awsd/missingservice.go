package awsd

import (
	"net/http"
	"strings"

	"hive/awsd/protocol"
	"hive/awsd/sigv4"
)

// missingService returns the name of the service that a request is for if the listener lacks it, and otherwise "".
func (x *exchange) missingService(r *http.Request, claim *sigv4.Claim) string {
	switch {
	case x.services[claim.Service] != nil:
		return ""
	case len(x.services) == 1 && x.all.services[claim.Service] != nil:
		return "" // the verifier reports a wrong scope, as the endpoint of an AWS service does
	case claim.Service == "" && x.service.API.Service.Objects:
		target := r.Header.Get("X-Amz-Target") // of an unsigned call, such as a sign-in to Cognito
		return target[:max(0, strings.LastIndexByte(target, '.'))]
	}
	return claim.Service
}

// refuseService returns the error for a missing service, and selects a protocol in which its client can parse it.
// The error is not about the signature: users would check their keys, and SDKs would suspect their clock and retry.
func (x *exchange) refuseService(r *http.Request, name string) error {
	for _, other := range x.all.names() {
		if like := x.all.services[other]; sameProtocol(r, name, like.API) {
			x.service = like
			x.setID()
			break
		}
	}
	code := "InvalidAction"
	switch {
	case x.service.API.SpeaksJSON():
		code = "UnknownOperationException"
	case x.service.API.Service.Objects:
		code = "InvalidRequest"
	}
	return protocol.Errorf(http.StatusBadRequest, code,
		"The service '%s' is not available at this Hive endpoint. Available services: %s.",
		name, strings.Join(x.names(), ", "))
}

// sameProtocol reports whether the client of the named service can parse the errors of api. Source: the SDKs' models.
func sameProtocol(r *http.Request, name string, api *protocol.API) bool {
	switch {
	case r.Header.Get("Smithy-Protocol") != "":
		return api.HasDocument(r)
	case r.Header.Get("X-Amz-Target") != "":
		return api.Service.Protocol == "awsJson1_1"
	case isForm(r), r.URL.Query().Has("Action"), name == "route53", name == "cloudfront":
		return api.Service.Protocol == "awsQuery" // restXml wraps errors in the same way, except in S3
	case name == "s3", name == "s3express", strings.HasPrefix(name, "s3-"):
		return api.Service.Objects
	}
	return api.Service.Protocol == "restJson1"
}
