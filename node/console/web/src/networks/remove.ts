import type { Ec2IpPermission, Ec2SecurityGroup } from '../api.gen';
import { attempt, call, every } from '../lib/api';
import { apply, type Change, change, deletion, except } from '../lib/changes';
import { networks } from '../text';
import { type Network, network } from './data';

const inVPC = (id: string) => ({ Filters: [{ Name: 'vpc-id', Values: [id] }] });

// dependents names what is in a VPC and has to be deleted by the user.
async function dependents(n: Network, id: string): Promise<string[]> {
	const [interfaces, targets] = await Promise.all([
		every('ec2/DescribeNetworkInterfaces', inVPC(id), 'NetworkInterfaces'),
		attempt('elasticloadbalancing/DescribeTargetGroups', {}),
	]);
	const names = [
		...interfaces.map((i) => i.Attachment?.InstanceId ?? i.NetworkInterfaceId),
		...n.nats.filter((g) => g.State !== 'failed').map((g) => g.NatGatewayId),
		...n.endpoints.map((e) => e.VpcEndpointId),
		...n.peerings.filter((p) => /active|pending/.test(p.Status?.Code ?? '')).map((p) => p.VpcPeeringConnectionId),
		...(targets?.TargetGroups ?? []).filter((g) => g.VpcId === id).map((g) => g.TargetGroupName),
	];
	return [...new Set(names.filter((name) => name !== undefined))];
}

// referenceRemovals revokes a group's rules that name other groups, which cannot be deleted until then.
function referenceRemovals({ GroupId = '', IpPermissions, IpPermissionsEgress }: Ec2SecurityGroup): Change[] {
	const references = (rules: Ec2IpPermission[] = []) =>
		rules
			.filter((r) => r.UserIdGroupPairs?.some((p) => p.GroupId !== GroupId))
			.map(({ IpProtocol, FromPort, ToPort, UserIdGroupPairs }) => ({
				GroupId,
				IpPermissions: [{ IpProtocol, FromPort, ToPort, UserIdGroupPairs }],
			}));
	return [
		...references(IpPermissions).map((rule) => change('ec2/RevokeSecurityGroupIngress', rule)),
		...references(IpPermissionsEgress).map((rule) => change('ec2/RevokeSecurityGroupEgress', rule)),
	];
}

// removeVPC deletes a VPC with its subnets, gateways, route tables, network ACLs and security groups. It deletes
// nothing while the VPC is in use or a permission is missing.
export async function removeVPC(VpcId: string): Promise<void> {
	const [n, acls, egress] = await Promise.all([
		network(VpcId),
		every('ec2/DescribeNetworkAcls', inVPC(VpcId), 'NetworkAcls'),
		every('ec2/DescribeEgressOnlyInternetGateways', {}, 'EgressOnlyInternetGateways'),
	]);
	const users = await dependents(n, VpcId);
	if (users.length > 0) {
		throw new Error(networks.inUse(users));
	}
	await apply([
		...n.subnets.map(({ SubnetId = '' }) => deletion('ec2/DeleteSubnet', { SubnetId })),
		...n.tables
			.flatMap((t) => t.Associations ?? [])
			.filter((a) => a.GatewayId)
			.map((a) => change('ec2/DisassociateRouteTable', { AssociationId: a.RouteTableAssociationId ?? '' })),
		...n.tables
			.filter((t) => !t.Associations?.some((a) => a.Main))
			.map(({ RouteTableId = '' }) => change('ec2/DeleteRouteTable', { RouteTableId })),
		...acls.filter((a) => !a.IsDefault).map(({ NetworkAclId = '' }) => change('ec2/DeleteNetworkAcl', { NetworkAclId })),
		...n.groups.flatMap(referenceRemovals),
		...n.groups.filter((g) => g.GroupName !== 'default').map(({ GroupId }) => change('ec2/DeleteSecurityGroup', { GroupId })),
		...egress
			.filter((g) => g.Attachments?.some((a) => a.VpcId === VpcId))
			.map(({ EgressOnlyInternetGatewayId = '' }) =>
				change('ec2/DeleteEgressOnlyInternetGateway', { EgressOnlyInternetGatewayId }),
			),
		...n.gateways.flatMap(({ InternetGatewayId = '' }) => {
			// A retry finds only attached gateways, so one that was not deleted is attached again.
			const attachment = { InternetGatewayId, VpcId };
			const undo = () => call('ec2/AttachInternetGateway', attachment).catch(except(/NotFound$/));
			return [
				{ ...change('ec2/DetachInternetGateway', attachment), undo },
				change('ec2/DeleteInternetGateway', { InternetGatewayId }),
			];
		}),
		change('ec2/DeleteVpc', { VpcId }),
	]);
}
