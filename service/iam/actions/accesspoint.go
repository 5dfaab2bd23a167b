package actions

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"

	"hive/fsm"
)

// pointPrefix marks the name of an access point in a fact, in the place of its ARN.
const pointPrefix = "accesspoint "

// pointFacts returns the condition keys about an access point.
func pointFacts(account fsm.AccountID, name string, vpc fsm.VPCID) []fact {
	origin := "Internet"
	if vpc != "" {
		origin = "VPC"
	}
	return []fact{{"s3:dataaccesspointaccount", string(account)}, {"s3:dataaccesspointarn", pointPrefix + name}, {"s3:accesspointnetworkorigin", origin}}
}

func findAccessPoint(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	p, ok := fsm.AccessPoints.Get(v, fsm.AccessPointKey(owner, name))
	r := record{tags: p.Tags, facts: pointFacts(owner, name, p.VPC)}
	for _, t := range p.Tags {
		r.lists = append(r.lists, fact{"s3:accesspointtag/" + strings.ToLower(t.Key), t.Value})
	}
	return r, ok
}

// taggableByARN finds the bucket or the access point whose tags a request to S3 Control is about.
func taggableByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	if name, ok := strings.CutPrefix(arn, bucketPrefix); ok {
		return findBucket(v, owner, name)
	}
	return findAccessPoint(v, owner, lastOf(arn))
}

const bucketPrefix = "arn:aws:s3:::"

func createAccessPoint(r *request, in *s3control.CreateAccessPointInput) {
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	x := r.needs.kind("s3", "accesspoint").named(r.env, aws.ToString(in.Name))
	x.facts = pointFacts(r.account(), aws.ToString(in.Name), fsm.VPCID(aws.ToString(valueOf(in.VpcConfiguration).VpcId)))
	r.need(x, tags)
	if len(tags) > 0 {
		r.needAction("s3:TagResource", x, tags)
	}
}

// ControlRow returns the operation whose row has the permissions of an operation of S3 Control. S3 has operations of the same names for
// the public access block of a bucket.
func ControlRow(op string) string {
	switch op {
	case "GetPublicAccessBlock":
		return "GetAccountPublicAccessBlock"
	case "PutPublicAccessBlock":
		return "PutAccountPublicAccessBlock"
	case "DeletePublicAccessBlock":
		return "DeleteAccountPublicAccessBlock"
	}
	return op
}
