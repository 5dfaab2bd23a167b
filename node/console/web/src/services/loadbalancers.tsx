import { Fragment } from 'preact';
import type { ElasticloadbalancingLoadBalancer as LoadBalancer } from '../api.gen';
import { call, every } from '../lib/api';
import { tag, time } from '../lib/format';
import { type Action, form } from '../resource/action';
import { bytesPerSecond, type MetricChart, MetricCharts, single } from '../resource/charts';
import { linkColumn, stacked } from '../resource/columns';
import { SelectMany, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { found, ifAllowed, requireNew } from '../resource/load';
import { Obstacles } from '../resource/obstacles';
import { resource, elb as t, words } from '../text';
import { Choice, Text, Tick } from '../ui/form';
import { balancerObstacles } from './connectivity';
import { attributeList, elbTags, isApplication } from './elb';
import { Listeners } from './listeners';
import { securityGroupOptions, subnetOptions, vpcOptions } from './options';

const protection = 'deletion_protection.enabled';
const crossZone = 'load_balancing.cross_zone.enabled';

const list = (signal: AbortSignal, Names?: string[]) =>
	every('elasticloadbalancing/DescribeLoadBalancers', { Names }, 'LoadBalancers', signal);

async function get(name: string, signal: AbortSignal) {
	const balancer = found((await list(signal, [name]))[0], name);
	const LoadBalancerArn = balancer.LoadBalancerArn ?? '';
	// Only the network interfaces have the addresses that were assigned automatically.
	const Filters = [{ Name: 'description', Values: [`ELB ${LoadBalancerArn.split(':loadbalancer/')[1]}`] }];
	const [{ Attributes }, interfaces] = await Promise.all([
		call('elasticloadbalancing/DescribeLoadBalancerAttributes', { LoadBalancerArn }, signal),
		ifAllowed(every('ec2/DescribeNetworkInterfaces', { Filters }, 'NetworkInterfaces', signal)),
	]);
	const attributes = {
		protection: tag(Attributes, protection) === 'true',
		crossZone: tag(Attributes, crossZone) === 'true',
	};
	return { ...balancer, LoadBalancerArn, attributes, interfaces };
}

type Detail = Awaited<ReturnType<typeof get>>;

const traffic = single(t.traffic, 'ProcessedBytes', 'Rate', bytesPerSecond);
const networkCharts = [single(t.newFlows, 'NewFlowCount', 'Sum'), traffic];
const applicationCharts: MetricChart[] = [
	{
		title: t.requests,
		stat: 'Sum',
		lines: {
			RequestCount: t.forwarded,
			HTTPCode_Target_5XX_Count: t.targetErrors,
			HTTPCode_ELB_5XX_Count: t.ownErrors,
		},
	},
	single(t.responseTime, 'TargetResponseTime', 'Average', (s) => `${Math.round(s * 1000)} ms`),
	traffic,
];

export const loadBalancers: Kind<LoadBalancer, Detail> = {
	path: 'load-balancers',
	text: t.balancers,
	list,
	get,
	id: (b) => b.LoadBalancerName ?? '',
	arn: (b) => b.LoadBalancerArn,
	state: (b) => b.State?.Code,
	columns: [
		{ name: t.type, value: (b) => b.Type },
		{ name: t.scheme, wide: true, value: (b) => b.Scheme },
		{ name: t.dnsName, value: (b) => b.DNSName, wide: true },
		{ ...linkColumn(resource.vpc, 'networks', (b: LoadBalancer) => [b.VpcId]), wide: true },
	],
	facts: (b) => [
		[t.publicAddresses, stacked(b.interfaces?.flatMap((i) => i.Association?.PublicIp ?? []))],
		[t.privateAddresses, stacked(b.interfaces?.map((i) => i.PrivateIpAddress))],
		[
			t.ipv6Addresses,
			b.IpAddressType !== 'ipv4' && stacked(b.interfaces?.map((i) => i.Ipv6Addresses?.[0]?.Ipv6Address)),
		],
		[resource.zones, stacked(b.AvailabilityZones?.map((z) => z.ZoneName))],
		[t.securityGroups, stacked(b.SecurityGroups)],
		[t.crossZone, resource.onOff(b.attributes.crossZone)],
		[t.protection, resource.onOff(b.attributes.protection)],
		[words.created, time(b.CreatedTime)],
	],
	sections: (b) => (
		<>
			<Obstacles key={b.SecurityGroups?.join()} find={(signal) => balancerObstacles(b, signal)} />
			<Listeners balancer={b} />
			<MetricCharts
				namespace={isApplication(b) ? 'AWS/ApplicationELB' : 'AWS/NetworkELB'}
				dimension={{ Name: 'LoadBalancer', Value: b.LoadBalancerArn.split(':loadbalancer/')[1] ?? '' }}
				charts={isApplication(b) ? applicationCharts : networkCharts}
				none={isApplication(b) ? undefined : t.onlyProxied}
			/>
		</>
	),
	tags: (b) => elbTags(b.LoadBalancerArn),
	create,
	actions: (b) => [editAttributes(b), Boolean(b.SecurityGroups?.length) && editSecurityGroups(b)],
	remove: {
		name: t.deleteBalancer,
		warning: t.deleteBalancerWarning,
		submit: ({ LoadBalancerArn }) => call('elasticloadbalancing/DeleteLoadBalancer', { LoadBalancerArn }),
	},
};

export default pagesOf(loadBalancers);

function create(): Action {
	const none: string[] = [];
	return form({
		name: t.createBalancer,
		initial: { Name: '', Type: 'application', Scheme: 'internet-facing', vpc: '', Subnets: none, groups: none },
		fields: (bind, { vpc, Type }) => (
			<>
				<Text label={words.name} hint={t.nameHint} {...bind('Name')} required />
				<Choice label={t.type} options={Object.entries(t.types)} {...bind('Type')} />
				<Choice label={t.scheme} options={Object.entries(t.schemes)} {...bind('Scheme')} />
				<SelectOne
					label={resource.vpc}
					options={vpcOptions}
					value={vpc}
					set={(id) => {
						bind('vpc').set(id);
						bind('Subnets').set(none);
						bind('groups').set(none);
					}}
				/>
				{vpc && (
					<Fragment key={vpc}>
						<SelectMany
							label={resource.subnets}
							hint={isApplication({ Type }) ? t.twoSubnetsHint : t.subnetsHint}
							options={subnetOptions(vpc)}
							{...bind('Subnets')}
						/>
						<SelectMany
							label={t.securityGroups}
							hint={isApplication({ Type }) ? t.defaultGroupHint : t.securityGroupsHint}
							options={securityGroupOptions(vpc)}
							{...bind('groups')}
						/>
					</Fragment>
				)}
			</>
		),
		submit: async ({ Name, Type, Scheme, Subnets, groups }) => {
			await requireNew(Name, call('elasticloadbalancing/DescribeLoadBalancers', { Names: [Name] }));
			const SecurityGroups = groups.length ? groups : undefined;
			await call('elasticloadbalancing/CreateLoadBalancer', { Name, Type, Scheme, Subnets, SecurityGroups });
			openDetail(loadBalancers, Name);
		},
	});
}

function editAttributes({ LoadBalancerArn, Type, attributes }: Detail): Action {
	return form({
		name: t.editAttributes,
		edits: true,
		initial: attributes,
		fields: (bind) => (
			<>
				{!isApplication({ Type }) && <Tick label={t.crossZone} hint={t.crossZoneHint} {...bind('crossZone')} />}
				<Tick label={t.protection} {...bind('protection')} />
			</>
		),
		submit: (v) =>
			call('elasticloadbalancing/ModifyLoadBalancerAttributes', {
				LoadBalancerArn,
				Attributes: attributeList({ [protection]: v.protection, [crossZone]: v.crossZone }),
			}),
	});
}

function editSecurityGroups({ LoadBalancerArn, VpcId, SecurityGroups = [] }: Detail): Action {
	return form({
		name: t.editSecurityGroups,
		edits: true,
		initial: { LoadBalancerArn, SecurityGroups },
		fields: (bind) => (
			<SelectMany label={t.securityGroups} options={securityGroupOptions(VpcId)} {...bind('SecurityGroups')} />
		),
		submit: (input) => call('elasticloadbalancing/SetSecurityGroups', input),
	});
}
