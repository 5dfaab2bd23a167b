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
func pointFacts(account fsm.AccountID, name string, vpc fsm.VPCID) []Fact {
	origin := "Internet"
	if vpc != "" {
		origin = "VPC"
	}
	return []Fact{{"s3:dataaccesspointaccount", string(account)}, {"s3:dataaccesspointarn", pointPrefix + name}, {"s3:accesspointnetworkorigin", origin}}
}

func findAccessPoint(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	p, ok := fsm.AccessPoints.Get(v, fsm.AccessPointKey(owner, name))
	r := Record{Tags: p.Tags, Facts: pointFacts(owner, name, p.VPC)}
	for _, t := range p.Tags {
		r.lists = append(r.lists, Fact{"s3:accesspointtag/" + strings.ToLower(t.Key), t.Value})
	}
	return r, ok
}

// taggableByARN finds the bucket or the access point whose tags a request to S3 Control is about.
func taggableByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	if name, ok := strings.CutPrefix(arn, bucketPrefix); ok {
		return findBucket(v, owner, name)
	}
	return findAccessPoint(v, owner, LastOf(arn))
}

const bucketPrefix = "arn:aws:s3:::"

func createAccessPoint(r *Request, in *s3control.CreateAccessPointInput) {
	var tags []Fact
	for _, t := range in.Tags {
		tags = append(tags, RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	x := r.needs.kind("s3", "accesspoint").named(r.env, aws.ToString(in.Name))
	x.Facts = pointFacts(r.Account(), aws.ToString(in.Name), fsm.VPCID(aws.ToString(ValueOf(in.VpcConfiguration).VpcId)))
	r.Need(x, tags)
	if len(tags) > 0 {
		r.NeedAction("s3:TagResource", x, tags)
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
