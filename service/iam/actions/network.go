package actions

import (
	"cmp"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/fsm"
)

func createNetworkInterface(r *request, in *sdk.CreateNetworkInterfaceInput) {
	r.need(r.any("network-interface"), r.vpcKeys(in.SubnetId), tagsFor("network-interface", in.TagSpecifications))
	r.need(r.one("subnet", in.SubnetId))
	r.needEach("security-group", in.Groups)
	r.needTagging(in.TagSpecifications)
}

func authorizeIngress(r *request, in *sdk.AuthorizeSecurityGroupIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
	r.need(r.any("security-group-rule"), tagsFor("security-group-rule", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

func deleteSecurityGroup(r *request, in *sdk.DeleteSecurityGroupInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func revokeIngress(r *request, in *sdk.RevokeSecurityGroupIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func describeEgress(r *request, in *sdk.UpdateSecurityGroupRuleDescriptionsEgressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

func describeIngress(r *request, in *sdk.UpdateSecurityGroupRuleDescriptionsIngressInput) {
	r.needGroup(in.GroupId, in.GroupName)
}

// needGroup adds a security group by its id, or by its name in the default VPC.
func (r *request) needGroup(id, name *string) {
	r.needEach("security-group", given(id))
	if aws.ToString(name) != "" {
		r.need(r.groupNamed(r.vpcOf(nil), *name))
	}
}

// groupNamed returns a VPC's security group by name; any when there is none.
func (r *request) groupNamed(vpc fsm.VPCID, name string) target {
	if r.view != nil {
		for id, g := range fsm.SecurityGroups.By(r.view, fsm.ByVPC, string(vpc)) {
			if g.Name == name {
				return r.one("security-group", (*string)(&id))
			}
		}
	}
	return r.any("security-group")
}

// vpcOf returns the VPC of a subnet of the account; the default VPC when there is no such subnet.
func (r *request) vpcOf(subnet *string) fsm.VPCID {
	if s, ok := r.subnet(subnet); ok {
		return s.VPC
	}
	if r.view == nil {
		return ""
	}
	vpc, _ := fsm.DefaultVPC(r.view, r.account())
	return vpc.ID
}

// vpcKeys returns the condition key of a subnet's VPC, and without a subnet that of the default VPC.
func (r *request) vpcKeys(subnet *string) []fact {
	if _, ok := r.subnet(subnet); !ok && aws.ToString(subnet) != "" {
		return nil
	}
	return key("ec2:vpc", r.arnOf("vpc", aws.String(string(r.vpcOf(subnet))))...)
}

func (r *request) subnet(id *string) (s fsm.Subnet, ok bool) {
	if r.view != nil {
		s, ok = fsm.Subnets.Get(r.view, fsm.SubnetID(aws.ToString(id)))
	}
	return s, ok && s.Account == r.account()
}

func createSecurityGroup(r *request, in *sdk.CreateSecurityGroupInput) {
	r.need(r.any("security-group"), tagsFor("security-group", in.TagSpecifications))
	r.needEach("vpc", chosen(cmp.Or(aws.ToString(in.VpcId), string(r.vpcOf(nil)))))
	r.needTagging(in.TagSpecifications)
}

func createPeering(r *request, in *sdk.CreateVpcPeeringConnectionInput) {
	side := func(owner, vpc *string) fsm.PeeringSide {
		account := cmp.Or(fsm.AccountID(aws.ToString(owner)), r.account())
		return fsm.PeeringSide{Account: account, VPC: fsm.VPCID(aws.ToString(vpc))}
	}
	x := r.any("vpc-peering-connection")
	x.facts = peeringFacts(side(nil, in.VpcId), side(in.PeerOwnerId, in.PeerVpcId))
	r.need(r.one("vpc", in.VpcId))
	r.need(x, tagsFor("vpc-peering-connection", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

func acceptPeering(r *request, in *sdk.AcceptVpcPeeringConnectionInput) {
	r.need(r.one("vpc-peering-connection", in.VpcPeeringConnectionId))
	if r.view == nil {
		return
	}
	x, _ := fsm.Peerings.Get(r.view, fsm.PeeringID(aws.ToString(in.VpcPeeringConnectionId)))
	if x.Accepter.Account == r.account() {
		r.needEach("vpc", chosen(x.Accepter.VPC))
	}
}
