package principal

import "strings"

// Service is an AWS service that acts for a resource of an account.
type Service struct {
	Name          string // the service principal, such as "dlm.amazonaws.com"
	SourceARN     string // the resource
	SourceAccount string // its owner
}

// Keys returns the condition keys that name the resource, in lower case.
func (s Service) Keys() map[string][]string {
	return map[string][]string{
		"aws:sourcearn": {s.SourceARN}, "aws:sourceaccount": {s.SourceAccount}, "aws:sourceowner": {s.SourceAccount},
	}
}

// Caller returns the caller as which the service delivers something to another resource of the account.
func (s Service) Caller(region string) *Caller {
	c := RootOf(s.SourceAccount, region)
	c.Delivery, c.Secure = &s, true
	return c
}

// Principals of the services that send messages to queues and topics.
const (
	BucketService = "s3.amazonaws.com"
	MetricService = "cloudwatch.amazonaws.com"
	TopicService  = "sns.amazonaws.com"
)

// KeyUse is a request that a service makes to KMS with its caller's permissions.
type KeyUse struct {
	Operation string            // "Decrypt"
	Key       string            // ARN of a customer managed key; "" for the service's AWS managed key
	Context   map[string]string // the encryption context
}

// Principals of the services that have service-linked roles.
const (
	AlarmService     = "events.amazonaws.com"
	ScalingService   = "autoscaling.amazonaws.com"
	BalancingService = "elasticloadbalancing.amazonaws.com"
)

// LinkedRoleARN returns the ARN of an account's default role for one of these services.
func LinkedRoleARN(account, service string) string {
	name := map[string]string{
		AlarmService: "CloudWatchEvents", ScalingService: "AutoScaling", BalancingService: "ElasticLoadBalancing",
	}[service]
	return "arn:aws:iam::" + account + ":role/aws-service-role/" + service + "/AWSServiceRoleFor" + name
}

// IsLinkedRole reports whether an ARN has the path that is reserved for service-linked roles.
func IsLinkedRole(arn string) bool {
	return strings.HasPrefix(arn, "arn:aws:iam::"+AccountOf(arn)+":role/aws-service-role/")
}
