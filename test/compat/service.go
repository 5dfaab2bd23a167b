package compat

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2instanceconnect"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/rbin"
	tagging "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// service describes a service that scenarios can call.
type service struct {
	title     string // its heading in docs/api.md
	sdk       sdkClient
	name      string // in the aws CLI and boto3; "" if it is the same as in scenarios
	version   string // of the query protocol; "" if Wire cannot call the service
	namespace string
}

// sdkClient is a client type of the Go SDK and its constructor. adjust gets the service's Options struct.
type sdkClient struct {
	reflect.Type
	create func(cfg aws.Config, adjust func(options reflect.Value)) reflect.Value
}

func sdkOf[C, O any](create func(aws.Config, ...func(*O)) *C) sdkClient {
	return sdkClient{reflect.TypeFor[*C](), func(cfg aws.Config, adjust func(reflect.Value)) reflect.Value {
		return reflect.ValueOf(create(cfg, func(o *O) { adjust(reflect.ValueOf(o).Elem()) }))
	}}
}

// services returns the services by their names in scenarios.
var services = sync.OnceValue(func() map[string]service {
	return map[string]service{
		"autoscaling": {title: "Auto Scaling", sdk: sdkOf(autoscaling.NewFromConfig)},
		"cloudtrail":  {title: "CloudTrail", sdk: sdkOf(cloudtrail.NewFromConfig)},
		"cloudwatch":  {title: "CloudWatch", sdk: sdkOf(cloudwatch.NewFromConfig)},
		"dlm":         {title: "Data Lifecycle Manager", sdk: sdkOf(dlm.NewFromConfig)},
		"ebs":         {title: "EBS direct APIs", sdk: sdkOf(ebs.NewFromConfig)},
		"ec2": {title: "EC2", sdk: sdkOf(ec2.NewFromConfig),
			version: "2016-11-15", namespace: "http://ec2.amazonaws.com/doc/2016-11-15/"},
		"ec2-instance-connect": {title: "EC2 Instance Connect", sdk: sdkOf(ec2instanceconnect.NewFromConfig)},
		"elasticloadbalancing": {title: "Elastic Load Balancing", sdk: sdkOf(elb.NewFromConfig), name: "elbv2",
			version: "2015-12-01", namespace: "http://elasticloadbalancing.amazonaws.com/doc/2015-12-01/"},
		"iam": {title: "IAM", sdk: sdkOf(iam.NewFromConfig),
			version: "2010-05-08", namespace: "https://iam.amazonaws.com/doc/2010-05-08/"},
		"kms":       {title: "KMS", sdk: sdkOf(kms.NewFromConfig)},
		"rbin":      {title: "Recycle Bin", sdk: sdkOf(rbin.NewFromConfig)},
		"route53":   {title: "Route 53", sdk: sdkOf(route53.NewFromConfig)},
		"s3":        {title: "S3", sdk: sdkOf(s3.NewFromConfig)},
		"s3control": {title: "S3 Control", sdk: sdkOf(s3control.NewFromConfig)},
		"ssm":       {title: "Systems Manager", sdk: sdkOf(ssm.NewFromConfig)},
		"sts": {title: "STS", sdk: sdkOf(sts.NewFromConfig),
			version: "2011-06-15", namespace: "https://sts.amazonaws.com/doc/2011-06-15/"},
		"tagging": {title: "Resource Groups Tagging API", sdk: sdkOf(tagging.NewFromConfig),
			name: "resourcegroupstaggingapi"},
	}
})

// clientName returns the name by which the aws CLI and boto3 call a service.
func clientName(name string) string { return cmp.Or(services()[name].name, name) }

// Answered returns the operations with a handler, as "service Operation". page is the path of docs/api.md, which is
// generated from the binary's own tables. `make lint` fails if it is out of date.
func Answered(page string) ([]string, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for name, s := range services() {
		names[s.title] = name
	}
	var ops []string
	name, listed := "", false
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case strings.HasPrefix(line, "## "):
			if name = names[line[3:]]; name == "" {
				return nil, fmt.Errorf("unknown service %q: add it to test/compat/service.go", line[3:])
			}
		case strings.HasPrefix(line, "### "):
			listed = strings.HasPrefix(line, "### Answered")
		case listed && strings.HasPrefix(line, "| `"):
			ops = append(ops, name+" "+strings.Split(line, "`")[1])
		}
	}
	if len(ops) == 0 {
		return nil, fmt.Errorf("%s lists no answered operations", page)
	}
	return ops, nil
}
