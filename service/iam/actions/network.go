package actions

import (
	"cmp"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/fsm"
)

func createNetworkInterface(r *Request, in *sdk.CreateNetworkInterfaceInput) {
	r.Need(r.AnyEC2("network-interface"), r.vpcKeys(in.SubnetId), tagsFor("network-interface", in.TagSpecifications))
	r.Need(r.EC2("subnet", in.SubnetId))
	r.NeedEach("security-group", in.Groups)
	r.needTagging(in.TagSpecifications)
}

func authorizeIngress(r *Request, in *sdk.AuthorizeSecurityGroupIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
	r.Need(r.AnyEC2("security-group-rule"), tagsFor("security-group-rule", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

func deleteSecurityGroup(r *Request, in *sdk.DeleteSecurityGroupInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func revokeIngress(r *Request, in *sdk.RevokeSecurityGroupIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func describeEgress(r *Request, in *sdk.UpdateSecurityGroupRuleDescriptionsEgressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func describeIngress(r *Request, in *sdk.UpdateSecurityGroupRuleDescriptionsIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

// needGroup adds a security group by its id, or by its name in the default VPC.
func (r *Request) needGroup(id, name *string) {
	r.NeedEach("security-group", Given(id))
	if aws.ToString(name) != "" {
		r.Need(r.groupNamed(r.vpcOf(nil), *name))
	}
}

// groupNamed returns a VPC's security group by name; any when there is none.
func (r *Request) groupNamed(vpc fsm.VPCID, name string) Target {
	if r.View != nil {
		for id, g := range fsm.SecurityGroups.By(r.View, fsm.ByVPC, string(vpc)) {
			if g.Name == name {
				return r.EC2("security-group", (*string)(&id))
			}
		}
	}
	return r.AnyEC2("security-group")
}

// vpcOf returns the VPC of a subnet of the account; the default VPC when there is no such subnet.
func (r *Request) vpcOf(subnet *string) fsm.VPCID {
	if s, ok := r.subnet(subnet); ok {
		return s.VPC
	}
	if r.View == nil {
		return ""
	}
	vpc, _ := fsm.DefaultVPC(r.View, r.Account())
	return vpc.ID
}

// vpcKeys returns the condition key of a subnet's VPC, and without a subnet that of the default VPC.
func (r *Request) vpcKeys(subnet *string) []Fact {
	if _, ok := r.subnet(subnet); !ok && aws.ToString(subnet) != "" {
		return nil
	}
	return Key("ec2:vpc", r.arnOf("vpc", aws.String(string(r.vpcOf(subnet))))...)
}

func (r *Request) subnet(id *string) (s fsm.Subnet, ok bool) {
	if r.View != nil {
		s, ok = fsm.Subnets.Get(r.View, fsm.SubnetID(aws.ToString(id)))
	}
	return s, ok && s.Account == r.Account()
}

func createSecurityGroup(r *Request, in *sdk.CreateSecurityGroupInput) {
	r.Need(r.AnyEC2("security-group"), tagsFor("security-group", in.TagSpecifications))
	r.NeedEach("vpc", Chosen(cmp.Or(aws.ToString(in.VpcId), string(r.vpcOf(nil)))))
	r.needTagging(in.TagSpecifications)
}

func createPeering(r *Request, in *sdk.CreateVpcPeeringConnectionInput) {
	side := func(owner, vpc *string) fsm.PeeringSide {
		account := cmp.Or(fsm.AccountID(aws.ToString(owner)), r.Account())
		return fsm.PeeringSide{Account: account, VPC: fsm.VPCID(aws.ToString(vpc))}
	}
	x := r.AnyEC2("vpc-peering-connection")
	x.Facts = peeringFacts(side(nil, in.VpcId), side(in.PeerOwnerId, in.PeerVpcId))
	r.Need(r.EC2("vpc", in.VpcId))
	r.Need(x, tagsFor("vpc-peering-connection", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

func acceptPeering(r *Request, in *sdk.AcceptVpcPeeringConnectionInput) {
	r.Need(r.EC2("vpc-peering-connection", in.VpcPeeringConnectionId))
	if r.View == nil {
		return
	}
	x, _ := fsm.Peerings.Get(r.View, fsm.PeeringID(aws.ToString(in.VpcPeeringConnectionId)))
	if x.Accepter.Account == r.Account() {
		r.NeedEach("vpc", Chosen(x.Accepter.VPC))
	}
}
