import type { Ec2Instance } from '../api.gen';
import { listInstances } from '../instances/data';
import { attempt, every } from '../lib/api';

// Network is a VPC with what is in it.
export type Network = Awaited<ReturnType<typeof network>>;

export async function network(vpc: string, signal?: AbortSignal) {
	const inside = { Filters: [{ Name: 'vpc-id', Values: [vpc] }] };
	const [vpcs, subnets, tables, groups, gateways, nats, endpoints, peerings, all] = await Promise.all([
		every('ec2/DescribeVpcs', { VpcIds: [vpc] }, 'Vpcs', signal),
		every('ec2/DescribeSubnets', inside, 'Subnets', signal),
		every('ec2/DescribeRouteTables', inside, 'RouteTables', signal),
		every('ec2/DescribeSecurityGroups', inside, 'SecurityGroups', signal),
		every(
			'ec2/DescribeInternetGateways',
			{ Filters: [{ Name: 'attachment.vpc-id', Values: [vpc] }] },
			'InternetGateways',
			signal,
		),
		attempt('ec2/DescribeNatGateways', { Filter: inside.Filters }, signal),
		attempt('ec2/DescribeVpcEndpoints', inside, signal),
		attempt('ec2/DescribeVpcPeeringConnections', {}, signal),
		listInstances(signal),
	]);
	return {
		vpc: vpcs[0] ?? { VpcId: vpc },
		subnets: subnets.sort((a, b) => (a.AvailabilityZone ?? '').localeCompare(b.AvailabilityZone ?? '')),
		tables,
		groups,
		gateways,
		nats: (nats?.NatGateways ?? []).filter((n) => n.State !== 'deleted'),
		endpoints: endpoints?.VpcEndpoints ?? [],
		peerings: (peerings?.VpcPeeringConnections ?? []).filter((p) =>
			[p.AccepterVpcInfo?.VpcId, p.RequesterVpcInfo?.VpcId].includes(vpc),
		),
		instances: all.filter((i: Ec2Instance) => i.VpcId === vpc && i.State?.Name !== 'terminated'),
	};
}

// tableOf returns the route table of a subnet.
export function tableOf(n: Pick<Network, 'tables'>, subnet: string | undefined) {
	return (
		n.tables.find((t) => t.Associations?.some((a) => a.SubnetId === subnet)) ??
		n.tables.find((t) => t.Associations?.some((a) => a.Main))
	);
}

// leadsOut tells whether a subnet is public: it has a working route to an internet gateway, for any range.
export function leadsOut(n: Pick<Network, 'tables'>, subnet: string | undefined): boolean {
	return tableOf(n, subnet)?.Routes?.some((r) => r.GatewayId?.startsWith('igw-') && r.State !== 'blackhole') ?? false;
}
