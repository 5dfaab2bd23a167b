package rds

import (
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/network"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// reworded gives a refusal of EC2 a code of RDS.
func reworded(code string, err error) error {
	if refusal, ok := errors.AsType[*protocol.Error](err); ok {
		return bad(code, "%s", refusal.Message)
	}
	return err
}

// checkHosts refuses a class that no node of the DB instance's zone can run.
func (s *Service) checkHosts(v *fsm.View, config *rdsfsm.DBConfig, class string) error {
	t, err := typeFor(class, config.Arch)
	if err == nil && s.cfg.EC2.CheckHosts(v, t.Name, config.Zone) != nil {
		return bad("InsufficientDBInstanceCapacity", "No node in %s offers the %d vCPUs and %d MiB of %s. Choose a smaller class.",
			config.Zone, t.VCPUs, t.Memory, class)
	}
	return err
}

// place gives a new DB instance a subnet and an interface.
func (s *Service) place(d *fsm.Draft, c *principal.Caller, x *rdsfsm.DBInstance, o *options) error {
	zone := aws.ToString(o.AvailabilityZone)
	if zone != "" && x.Config.Shape.MultiAZ {
		return invalidCombination("Requesting a specific availability zone is not valid for Multi-AZ instances.")
	}
	group, err := s.subnetGroupFor(d, s.scope(c), o.DBSubnetGroupName)
	if err != nil {
		return err
	}
	x.SubnetGroup, x.Config.VPC = group.Name, group.VPC
	subnets := slices.DeleteFunc(subnetsOf(d.View(), group), func(n fsm.Subnet) bool { return zone != "" && n.Zone != zone })
	rand.Shuffle(len(subnets), func(i, j int) { subnets[i], subnets[j] = subnets[j], subnets[i] })
	err = bad("InvalidVPCNetworkStateFault", "The DB subnet group %s has no subnet in the requested Availability Zone.", group.Name)
	for _, subnet := range subnets {
		x.Config.Zone = subnet.Zone
		if err = s.checkHosts(d.View(), &x.Config, x.Config.Shape.Class); err != nil {
			continue
		}
		var n fsm.Interface
		n, err = s.cfg.EC2.ManagedInterface(d, c, fsm.Interface{Subnet: subnet.ID, Manager: x.ID, Description: "RDSNetworkInterface"})
		if err = reworded("InvalidVPCNetworkStateFault", err); err == nil {
			usual, _ := network.DefaultGroup(d.View(), n.VPC)
			x.Interface, n.Groups, n.PublicOnStart = n.ID, []fsm.SecurityGroupID{usual.ID}, new(false)
			return s.connect(d, c, &n, o)
		}
	}
	return err
}

const maxSecurityGroups = 5

// connect saves a DB instance's interface with the security groups and the public access of the options.
func (s *Service) connect(d *fsm.Draft, c *principal.Caller, n *fsm.Interface, o *options) error {
	if len(o.VpcSecurityGroupIds) > maxSecurityGroups {
		return invalid("A DB instance can have at most %d security groups.", maxSecurityGroups)
	} else if len(o.VpcSecurityGroupIds) > 0 {
		n.Groups = nil
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(o.VpcSecurityGroupIds))) {
		g, _ := fsm.SecurityGroups.Read(d, fsm.SecurityGroupID(id))
		if g.VPC != n.VPC {
			return invalid("Invalid security group %.64s. Specify groups of the DB instance's VPC %s.", id, n.VPC)
		}
		n.Groups = append(n.Groups, g.ID)
	}
	if o.PubliclyAccessible != nil {
		n.PublicOnStart = o.PubliclyAccessible
	}
	var allocations []string
	if *n.PublicOnStart {
		allocations = []string{""}
	}
	return reworded("InvalidVPCNetworkStateFault", s.cfg.EC2.PutManaged(d, c, []fsm.Interface{*n}, allocations))
}
