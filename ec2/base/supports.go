package base

import (
	"hive/awsd/api/ec2api"
	"hive/awsd/operation"
)

// Constants are members of requests that have one value here; see operation.Constants.
type Constants operation.Constants

// Supports refuses a request that sets a member besides the named ones and DryRun.
func (always Constants) Supports(in any, members ...string) error {
	codes := ec2api.Parameters()
	return operation.Constants(always).Supports(&codes, in, members...)
}
