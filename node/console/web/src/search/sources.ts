// The search has no index on the node. It lists each resource type with the user's own permissions.

import type { Account, Ec2NetworkInterface, Settings } from '../api.gen';
import { listMembers, listPools, nodeName } from '../cluster/data';
import { listInstances, nameOf } from '../instances/data';
import { every, operate, session } from '../lib/api';
import { path } from '../lib/router';
import type { Kind } from '../resource/kind';
import { ifAllowed, inBatches, type Loader } from '../resource/load';
import { alarms } from '../services/alarms';
import { scalingGroups } from '../services/autoscaling';
import { certificates } from '../services/certificates';
import { databases } from '../services/databases';
import { lifecyclePolicies } from '../services/dlm';
import { nameInARN } from '../services/elb';
import { kmsKeys } from '../services/kms';
import { loadBalancers } from '../services/loadbalancers';
import { logGroups } from '../services/loggroups';
import { parameters } from '../services/parameters';
import { queues } from '../services/queues';
import { bins, retentionRules } from '../services/recyclebin';
import { domain, hostedZones, listRecords, recordID, recordValues } from '../services/route53';
import { secrets } from '../services/secrets';
import { targetGroups } from '../services/targetgroups';
import { topics } from '../services/topics';
import { search } from '../text';
import type { Tag } from '../ui/tags';
import type { Entry } from './match';

const { types } = search;

export interface Source {
	type: string;
	load: Loader<Entry[]>;
}

function source<T>(type: string, list: Loader<T[]>, entry: (item: T) => Entry): Source {
	return { type, load: async (signal) => (await list(signal)).map(entry) };
}

// row links to a resource that has no page of its own. Table shows only the row with that ID.
const row = (page: string, id = '') => `${page}${page.includes('?') ? '&' : '?'}row=${encodeURIComponent(id)}`;

const vpcPage = (vpc = '', tab?: string) => path('networks', vpc) + (tab ? `?tab=${tab}` : '');

const tagged = (x: { Tags?: Partial<Tag>[] }, id?: string) => ({ id, name: nameOf(x), tags: x.Tags });

function ofKind<R, D extends R>(kind: Kind<R, D>): Source {
	return source(kind.text.noun, kind.list, (r) => ({
		href: path(kind.path, kind.id(r)),
		id: kind.id(r),
		name: kind.name?.(r),
		arn: kind.arn(r),
		terms: kind.columns.map((c) => c.value(r)).filter((value) => typeof value === 'string'),
	}));
}

const addressesOf = (i: Pick<Ec2NetworkInterface, 'PrivateIpAddresses' | 'Ipv6Addresses'>) => [
	...(i.PrivateIpAddresses ?? []).flatMap((a) => [a.PrivateIpAddress, a.Association?.PublicIp]),
	...(i.Ipv6Addresses ?? []).map((a) => a.Ipv6Address),
];

// ownerPage returns the page of the instance or load balancer that uses an interface.
function ownerPage(i: Ec2NetworkInterface): string {
	if (i.InterfaceType === 'network_load_balancer') {
		return path('load-balancers', nameInARN(i.Description) ?? '');
	}
	return i.Attachment?.InstanceId ? path('instances', i.Attachment.InstanceId) : vpcPage(i.VpcId);
}

const computeAndStorage = [
	source(types.instance, listInstances, (i) => ({
		...tagged(i, i.InstanceId),
		href: path('instances', i.InstanceId ?? ''),
		terms: [
			i.PrivateIpAddress,
			i.PublicIpAddress,
			...(i.NetworkInterfaces ?? []).flatMap(addressesOf),
			i.PrivateDnsName,
		],
	})),
	source(
		types.bucket,
		(signal) => every('s3/ListBuckets', {}, 'Buckets', signal),
		({ Name = '' }) => ({ name: Name, arn: `arn:aws:s3:::${Name}`, href: path('buckets', Name) }),
	),
	source(
		types.volume,
		(signal) => every('ec2/DescribeVolumes', {}, 'Volumes', signal),
		(v) => ({ ...tagged(v, v.VolumeId), href: row('/volumes', v.VolumeId) }),
	),
	source(
		types.snapshot,
		(signal) => every('ec2/DescribeSnapshots', { OwnerIds: ['self'] }, 'Snapshots', signal),
		(s) => ({ ...tagged(s, s.SnapshotId), terms: [s.Description], href: row('/volumes?tab=snapshots', s.SnapshotId) }),
	),
	source(
		types.image,
		(signal) => every('ec2/DescribeImages', {}, 'Images', signal),
		(i) => ({ ...tagged(i, i.ImageId), name: i.Name, href: row('/images', i.ImageId) }),
	),
	source(
		types.keyPair,
		(signal) => every('ec2/DescribeKeyPairs', {}, 'KeyPairs', signal),
		(k) => ({ ...tagged(k, k.KeyPairId), name: k.KeyName, href: row('/key-pairs', k.KeyPairId) }),
	),
	source(
		types.template,
		(signal) => every('ec2/DescribeLaunchTemplates', {}, 'LaunchTemplates', signal),
		(x) => ({
			...tagged(x, x.LaunchTemplateId),
			name: x.LaunchTemplateName,
			href: row('/instances?tab=templates', x.LaunchTemplateId),
		}),
	),
	...bins.map((bin) =>
		source(bin.title, bin.list, (r) => ({ id: r.id, terms: [r.details], href: row('/recycle-bin', r.id) })),
	),
];

const networking = [
	source(
		types.vpc,
		(signal) => every('ec2/DescribeVpcs', {}, 'Vpcs', signal),
		(v) => ({ ...tagged(v, v.VpcId), terms: [v.CidrBlock], href: vpcPage(v.VpcId) }),
	),
	source(
		types.subnet,
		(signal) => every('ec2/DescribeSubnets', {}, 'Subnets', signal),
		(s) => ({ ...tagged(s, s.SubnetId), terms: [s.CidrBlock], href: row(vpcPage(s.VpcId, 'subnets'), s.SubnetId) }),
	),
	source(
		types.securityGroup,
		(signal) => every('ec2/DescribeSecurityGroups', {}, 'SecurityGroups', signal),
		(g) => ({ ...tagged(g, g.GroupId), name: g.GroupName, href: vpcPage(g.VpcId, 'groups') }),
	),
	source(
		types.routeTable,
		(signal) => every('ec2/DescribeRouteTables', {}, 'RouteTables', signal),
		(r) => ({ ...tagged(r, r.RouteTableId), href: vpcPage(r.VpcId, 'routes') }),
	),
	source(
		types.internetGateway,
		(signal) => every('ec2/DescribeInternetGateways', {}, 'InternetGateways', signal),
		(g) => ({ ...tagged(g, g.InternetGatewayId), href: vpcPage(g.Attachments?.[0]?.VpcId) }),
	),
	source(
		types.natGateway,
		(signal) => every('ec2/DescribeNatGateways', {}, 'NatGateways', signal),
		(g) => ({ ...tagged(g, g.NatGatewayId), href: vpcPage(g.VpcId) }),
	),
	source(
		types.endpoint,
		(signal) => every('ec2/DescribeVpcEndpoints', {}, 'VpcEndpoints', signal),
		(e) => ({ ...tagged(e, e.VpcEndpointId), href: vpcPage(e.VpcId) }),
	),
	source(
		types.peering,
		(signal) => every('ec2/DescribeVpcPeeringConnections', {}, 'VpcPeeringConnections', signal),
		(p) => {
			const own = [p.RequesterVpcInfo, p.AccepterVpcInfo].find((vpc) => vpc?.OwnerId === session.get()?.account);
			return { ...tagged(p, p.VpcPeeringConnectionId), href: vpcPage(own?.VpcId) };
		},
	),
	source(
		types.address,
		(signal) => every('ec2/DescribeAddresses', {}, 'Addresses', signal),
		(a) => ({ ...tagged(a, a.AllocationId), name: a.PublicIp, href: row('/networks?tab=addresses', a.AllocationId) }),
	),
	source(
		types.networkInterface,
		(signal) => every('ec2/DescribeNetworkInterfaces', {}, 'NetworkInterfaces', signal),
		(i) => ({
			id: i.NetworkInterfaceId,
			name: i.Description,
			tags: i.TagSet,
			terms: addressesOf(i),
			href: ownerPage(i),
		}),
	),
];

async function dnsRecords(signal: AbortSignal): Promise<Entry[]> {
	const zones = (await hostedZones.list(signal)).map(hostedZones.id);
	const byZone = await inBatches(zones, async (zone) =>
		((await ifAllowed(listRecords(zone, signal))) ?? []).map((r) => ({
			name: `${domain(r.Name)} (${r.Type})`,
			terms: recordValues(r),
			href: row(path(hostedZones.path, zone), recordID(r)),
		})),
	);
	return byZone.flat();
}

const identity = (page: string, name = '', id?: string, arn?: string) => ({
	name,
	id,
	arn,
	href: path('access', page, name),
});

const identities = [
	source(
		types.user,
		(signal) => every('iam/ListUsers', {}, 'Users', signal),
		(u) => identity('users', u.UserName, u.UserId, u.Arn),
	),
	source(
		types.group,
		(signal) => every('iam/ListGroups', {}, 'Groups', signal),
		(g) => identity('groups', g.GroupName, g.GroupId, g.Arn),
	),
	source(
		types.role,
		(signal) => every('iam/ListRoles', {}, 'Roles', signal),
		(r) => identity('roles', r.RoleName, r.RoleId, r.Arn),
	),
	source(
		types.policy,
		(signal) => every('iam/ListPolicies', { Scope: 'Local' }, 'Policies', signal),
		(p) => ({ ...identity('policies', p.Arn, p.PolicyId, p.Arn), name: p.PolicyName }),
	),
];

export const accountSources: Source[] = [
	...computeAndStorage,
	ofKind(loadBalancers),
	ofKind(targetGroups),
	ofKind(scalingGroups),
	ofKind(kmsKeys),
	ofKind(hostedZones),
	ofKind(parameters),
	ofKind(secrets),
	ofKind(certificates),
	ofKind(databases),
	ofKind(queues),
	ofKind(topics),
	ofKind(alarms),
	ofKind(logGroups),
	ofKind(lifecyclePolicies),
	ofKind(retentionRules),
	...networking,
	{ type: types.record, load: dnsRecords },
	...identities,
];

export const operatorSources: Source[] = [
	source(types.node, listMembers, (m) => ({
		name: nodeName(m.node_id),
		id: m.node_id,
		terms: [m.addr],
		href: path('cluster', 'nodes', m.node_id),
	})),
	source(
		types.account,
		(signal) => operate<Account[]>('GET', 'accounts', undefined, signal),
		(a) => ({ name: a.name, id: a.account_id, href: path('cluster', 'accounts', a.account_id) }),
	),
	source(types.pool, listPools, (p) => ({ name: p.range, href: row('/cluster?tab=pools', p.range) })),
	source(
		types.setting,
		async (signal) => (await operate<Settings>('GET', 'settings', undefined, signal)).values,
		(s) => ({ name: s.key, href: row('/cluster?tab=settings', s.key) }),
	),
];

// loadTags returns tags by ARN. Only EC2's listings include them.
export async function loadTags(signal: AbortSignal) {
	const all = await every('tagging/GetResources', { ResourcesPerPage: 100 }, 'ResourceTagMappingList', signal);
	return new Map(all.map((r) => [r.ResourceARN, r.Tags]));
}
