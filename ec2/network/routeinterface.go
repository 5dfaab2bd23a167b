package network

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// findInterface refuses a route to an interface in another VPC.
func findInterface(d *fsm.Draft, c *principal.Caller, x *fsm.RouteTable, id string) (string, error) {
	n, err := owned(d, c, fsm.Interfaces, fsm.InterfaceID(id))
	if err == nil && n.VPC != x.VPC {
		err = base.Invalid("route table %s and interface %s belong to different networks", x.ID, id)
	}
	return id, err
}

// findInstance returns the only interface of an instance, which is what a route records.
func findInstance(d *fsm.Draft, c *principal.Caller, x *fsm.RouteTable, id string) (string, error) {
	n, err := onlyInterface(d, c, id)
	if err != nil {
		return "", err
	}
	return findInterface(d, c, x, string(n.ID))
}

// showInterface tells the interface of a route and the instance that has it. Packets reach it while the instance runs.
func showInterface(v *fsm.View, _ *fsm.RouteTable, id string, r *types.Route) bool {
	r.NetworkInterfaceId = aws.String(id)
	n, _ := fsm.Interfaces.Get(v, fsm.InterfaceID(id))
	i, ok := fsm.Instances.Get(v, n.Instance)
	if !ok || n.Instance == "" {
		return false
	}
	r.InstanceId, r.InstanceOwnerId = aws.String(string(i.ID)), aws.String(string(i.Account))
	return i.Runs()
}
