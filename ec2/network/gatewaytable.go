package network

import (
	"slices"
	"strings"

	"hive/ec2/base"
	"hive/fsm"
)

// fitsGateway refuses routes that the table of an internet gateway cannot have. Its routes lead what comes in for the whole VPC, or for a
// whole subnet, to an interface.
func fitsGateway(d *fsm.Draft, x *fsm.RouteTable) error {
	vpc, _ := fsm.VPCs.Read(d, x.VPC)
	ranges := vpc.Ranges()
	for _, subnet := range fsm.Subnets.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
		if ranges = append(ranges, subnet.CIDR); subnet.Six != nil {
			ranges = append(ranges, subnet.Six.CIDR)
		}
	}
	for _, r := range x.Routes {
		switch {
		case !strings.HasPrefix(r.Target, "eni-"):
			return base.Invalid("The route table %s of an internet gateway cannot have the target %s. The target must be local or a network interface.", x.ID, r.Target)
		case !slices.Contains(ranges, r.To):
			return base.Invalid("The route table %s of an internet gateway cannot have a route to %s. "+
				"The destination must be an entire CIDR block of the VPC or of one of its subnets.", x.ID, r.To)
		}
	}
	return nil
}
