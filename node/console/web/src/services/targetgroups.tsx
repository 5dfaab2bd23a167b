import type {
	ElasticloadbalancingTargetHealthDescription as Target,
	ElasticloadbalancingTargetGroup as TargetGroup,
} from '../api.gen';
import { call, every } from '../lib/api';
import { tag } from '../lib/format';
import { type Action, destructive, form } from '../resource/action';
import { linkColumn, links, stateColumn } from '../resource/columns';
import { Inline, Integer, SelectMany, SelectOne, splitLines } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, requireNew } from '../resource/load';
import { resource, elb as t, words } from '../text';
import { Area, Choice, Text, Tick } from '../ui/form';
import { attributeList, elbTags, httpProtocols, isHTTP, listTargetGroups, nameInARN, networkProtocols } from './elb';
import { runningInstanceOptions, vpcOptions } from './options';

const delay = 'deregistration_delay.timeout_seconds';
const stickiness = 'stickiness.enabled';
const clientIP = 'preserve_client_ip.enabled';

async function get(name: string, signal: AbortSignal) {
	const group = found((await listTargetGroups(signal, [name]))[0], name);
	const TargetGroupArn = group.TargetGroupArn ?? '';
	const { Attributes } = await call('elasticloadbalancing/DescribeTargetGroupAttributes', { TargetGroupArn }, signal);
	const attributes = {
		delay: tag(Attributes, delay),
		stickiness: tag(Attributes, stickiness) === 'true',
		clientIP: tag(Attributes, clientIP) === 'true',
	};
	return { ...group, TargetGroupArn, attributes };
}

type Detail = Awaited<ReturnType<typeof get>>;

export const targetGroups: Kind<TargetGroup, Detail> = {
	path: 'target-groups',
	text: t.groups,
	list: listTargetGroups,
	get,
	id: (g) => g.TargetGroupName ?? '',
	arn: (g) => g.TargetGroupArn,
	columns: [
		{ name: t.protocolPort, value: (g) => `${g.Protocol}:${g.Port}` },
		{ name: t.targetType, value: (g) => g.TargetType, wide: true },
		linkColumn(t.balancers.noun, 'load-balancers', (g) => g.LoadBalancerArns?.map(nameInARN)),
	],
	facts: (g) => [
		[resource.vpc, links('networks', [g.VpcId])],
		[
			t.healthCheck,
			t.checkSummary(`${g.HealthCheckProtocol} ${g.HealthCheckPath ?? ''}`, g.HealthCheckIntervalSeconds),
		],
		[t.successCodes, g.Matcher?.HttpCode ?? g.Matcher?.GrpcCode],
		[t.protocolVersion, g.ProtocolVersion],
		[t.delay, g.attributes.delay],
		[t.stickiness, resource.onOff(g.attributes.stickiness)],
		[t.clientIP, !isHTTP(g) && resource.onOff(g.attributes.clientIP)],
	],
	sections: (g) => <Targets group={g} />,
	tags: (g) => elbTags(g.TargetGroupArn),
	create,
	actions: (g) => [editHealthCheck(g), editAttributes(g)],
	remove: {
		name: t.deleteGroup,
		warning: t.deleteGroupWarning,
		submit: ({ TargetGroupArn }) => call('elasticloadbalancing/DeleteTargetGroup', { TargetGroupArn }),
	},
};

export default pagesOf(targetGroups);

function create(): Action {
	return form({
		name: t.createGroup,
		initial: { Name: '', TargetType: 'instance', Protocol: 'HTTP', Port: '80', VpcId: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} hint={t.nameHint} {...bind('Name')} required />
				<Choice label={t.targetType} options={Object.entries(t.targetTypes)} {...bind('TargetType')} />
				<Inline>
					<Choice label={t.protocol} options={[...httpProtocols, ...networkProtocols]} {...bind('Protocol')} />
					<Integer label={t.port} {...bind('Port')} />
				</Inline>
				<SelectOne label={resource.vpc} options={vpcOptions} {...bind('VpcId')} />
			</>
		),
		submit: async (v) => {
			await requireNew(v.Name, call('elasticloadbalancing/DescribeTargetGroups', { Names: [v.Name] }));
			await call('elasticloadbalancing/CreateTargetGroup', { ...v, Port: Number(v.Port) });
			openDetail(targetGroups, v.Name);
		},
	});
}

function editHealthCheck(g: Detail): Action {
	return form({
		name: t.editHealthCheck,
		edits: true,
		initial: {
			protocol: g.HealthCheckProtocol ?? 'TCP',
			port: g.HealthCheckPort ?? 'traffic-port',
			path: g.HealthCheckPath ?? '/',
			interval: String(g.HealthCheckIntervalSeconds),
			timeout: String(g.HealthCheckTimeoutSeconds),
			healthy: String(g.HealthyThresholdCount),
			unhealthy: String(g.UnhealthyThresholdCount),
		},
		fields: (bind, v) => (
			<>
				<Inline>
					<Choice
						label={t.protocol}
						options={isHTTP(g) ? httpProtocols : ['TCP', ...httpProtocols]}
						{...bind('protocol')}
					/>
					<Text label={t.port} {...bind('port')} required />
				</Inline>
				{v.protocol !== 'TCP' && <Text label={t.path} {...bind('path')} required />}
				<Inline>
					<Integer label={t.interval} {...bind('interval')} />
					<Integer label={t.timeout} {...bind('timeout')} />
				</Inline>
				<Inline>
					<Integer label={t.healthyThreshold} {...bind('healthy')} />
					<Integer label={t.unhealthyThreshold} {...bind('unhealthy')} />
				</Inline>
			</>
		),
		submit: (v) =>
			call('elasticloadbalancing/ModifyTargetGroup', {
				TargetGroupArn: g.TargetGroupArn,
				HealthCheckProtocol: v.protocol,
				HealthCheckPort: v.port,
				HealthCheckPath: v.protocol === 'TCP' ? undefined : v.path,
				HealthCheckIntervalSeconds: Number(v.interval),
				HealthCheckTimeoutSeconds: Number(v.timeout),
				HealthyThresholdCount: Number(v.healthy),
				UnhealthyThresholdCount: Number(v.unhealthy),
			}),
	});
}

function editAttributes({ TargetGroupArn, Protocol, attributes }: Detail): Action {
	const http = isHTTP({ Protocol });
	return form({
		name: t.editAttributes,
		edits: true,
		initial: attributes,
		fields: (bind) => (
			<>
				<Integer label={t.delay} {...bind('delay')} />
				<Tick label={t.stickiness} hint={http ? t.cookieHint : t.stickinessHint} {...bind('stickiness')} />
				{!http && <Tick label={t.clientIP} {...bind('clientIP')} />}
			</>
		),
		submit: (v) =>
			call('elasticloadbalancing/ModifyTargetGroupAttributes', {
				TargetGroupArn,
				Attributes: attributeList({
					[delay]: v.delay,
					[stickiness]: v.stickiness,
					...(v.clientIP !== attributes.clientIP && { [clientIP]: v.clientIP }),
				}),
			}),
	});
}

function Targets({ group }: { group: Detail }) {
	const { TargetGroupArn } = group;
	return (
		<Section<Target>
			title={t.targets}
			rows={(signal) =>
				every('elasticloadbalancing/DescribeTargetHealth', { TargetGroupArn }, 'TargetHealthDescriptions', signal)
			}
			poll
			id={(x) => `${x.Target?.Id}:${x.Target?.Port}`}
			columns={[
				group.TargetType === 'ip'
					? { name: t.address, value: (x) => x.Target?.Id }
					: linkColumn(resource.instance, 'instances', (x) => [x.Target?.Id]),
				{ name: t.port, value: (x) => x.Target?.Port },
				stateColumn((x) => x.TargetHealth?.State, resource.health),
				{ name: resource.details, value: (x) => x.TargetHealth?.Description, wide: true },
			]}
			actions={[register(group)]}
			rowActions={({ Target: { Id, Port } = {}, TargetHealth }) => [
				TargetHealth?.State !== 'draining' &&
					destructive(t.deregister, t.deregisterWarning(Id), () =>
						call('elasticloadbalancing/DeregisterTargets', { TargetGroupArn, Targets: [{ Id, Port }] }),
					),
			]}
		/>
	);
}

function register({ TargetGroupArn, TargetType, VpcId, Port }: Detail): Action {
	const instances: string[] = [];
	return form({
		name: t.register,
		initial: { instances, addresses: '', port: String(Port) },
		fields: (bind) => (
			<>
				{TargetType === 'ip' ? (
					<Area label={t.targetTypes.ip} hint={resource.onePerLine} rows={3} {...bind('addresses')} required />
				) : (
					<SelectMany label={t.targetTypes.instance} options={runningInstanceOptions(VpcId)} {...bind('instances')} />
				)}
				<Integer label={t.port} {...bind('port')} />
			</>
		),
		submit: async (v) => {
			const Targets = [...v.instances, ...splitLines(v.addresses)].map((Id) => ({ Id, Port: Number(v.port) }));
			if (Targets.length === 0) {
				throw new Error(t.noTargets);
			}
			await call('elasticloadbalancing/RegisterTargets', { TargetGroupArn, Targets });
		},
	});
}
