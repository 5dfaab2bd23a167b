package acm

import (
	"cmp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/acm"

	"hive/fsm"
	"hive/service/iam/actions"
)

// permissions completes the rows of service/iam/actions/data/acm.txt.
var permissions = &actions.Rules{
	Service: "acm",
	Finders: map[string]actions.Finder{
		"certificate": {ARN: findACMCertificate},
	},
	Operations: map[string]actions.Rule{
		"RequestCertificate": actions.RuleOf(requestCertificate),
	},
}

const keyPairOrigin = "acm:certificatekeypairorigin"

func findACMCertificate(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	x, ok := fsm.CertificateByARN(v, owner, arn)
	if !ok {
		return actions.Record{}, false
	}
	origin := "AWS_MANAGED"
	if x.Imported {
		origin = "CUSTOMER_PROVIDED"
	}
	return actions.Record{Tags: x.Tags, Facts: append(domainNames(x.Names...), actions.Fact{Key: keyPairOrigin, Value: origin})}, true
}

// domainNames uses lower case, so that another spelling does not get around a Deny.
func domainNames(names ...string) (out []actions.Fact) {
	for _, name := range names {
		out = append(out, actions.Fact{Key: "acm:domainnames", Value: strings.ToLower(name)})
	}
	return out
}

func requestCertificate(r *actions.Request, in *acm.RequestCertificateInput) {
	shared := actions.Key(keyPairOrigin, "AWS_MANAGED")
	for _, tag := range in.Tags {
		shared = append(shared, actions.RequestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	certificate, options := r.Named(r.Kind("acm", "certificate"), ""), actions.ValueOf(in.Options)
	//lint:ignore SA1019 Terraform's AWS provider still sends and reads it.
	logging := cmp.Or(string(options.CertificateTransparencyLoggingPreference), "ENABLED")
	r.Need(certificate, shared, domainNames(aws.ToString(in.DomainName)), domainNames(in.SubjectAlternativeNames...),
		actions.Key("acm:certificateauthority", actions.Given(in.CertificateAuthorityArn)...),
		actions.Key("acm:certificatetransparencylogging", logging),
		actions.Key("acm:export", cmp.Or(string(options.Export), "DISABLED")),
		actions.Key("acm:keyalgorithm", cmp.Or(string(in.KeyAlgorithm), "RSA_2048")),
		actions.Key("acm:validationmethod", cmp.Or(string(in.ValidationMethod), "DNS")))
	if len(in.Tags) > 0 {
		r.NeedAction("acm:AddTagsToCertificate", certificate, shared)
	}
	if in.ValidationMethod == "EMAIL" {
		for _, name := range append(actions.Given(in.DomainName), in.SubjectAlternativeNames...) {
			needDomainControl(r, actions.NormalizedName(strings.TrimPrefix(name, "*.")))
		}
	}
}

// needDomainControl replaces the approval by email: the caller must be allowed to create a validation record in the
// domain's zones, including future ones.
func needDomainControl(r *actions.Request, domain string) {
	const action = "route53:ChangeResourceRecordSets"
	keys := actions.RecordChange("UPSERT", "CNAME", "_acm."+domain)
	r.NeedAction(action, r.HostedZone(nil), keys)
	if r.View == nil {
		return
	}
	for _, z := range fsm.HostedZones.Scan(r.View, fsm.HostedZoneKey(r.Account(), "")) {
		if strings.HasSuffix("."+domain+".", "."+z.Name) {
			r.NeedAction(action, r.HostedZone(aws.String(string(z.ID))), keys)
		}
	}
}
