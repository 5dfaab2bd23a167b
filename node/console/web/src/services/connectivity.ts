// Finds what keeps clients from a new load balancer or database. A fix adds a new security group, because a rule in an
// existing one would also open its other members.
import type {
	RdsDBInstance as Database,
	Ec2Instance as Instance,
	ElasticloadbalancingLoadBalancer as LoadBalancer,
	Ec2IpPermission as Rule,
} from '../api.gen';
import { call, every } from '../lib/api';
import { type Change, change, runAll, withUndo } from '../lib/changes';
import { harmless } from '../resource/action';
import type { Obstacle } from '../resource/obstacles';
import { connectivity as t } from '../text';

const anywhere = '0.0.0.0/0';

const groupsOf = (i: Instance) => i.SecurityGroups?.map((g) => g.GroupId ?? '') ?? [];

// rulesFor returns rules without a source for the protocol and port of a listener or a target.
const rulesFor = (protocol = 'TCP', port = 0): Rule[] =>
	(protocol.includes('UDP') ? protocol.toLowerCase().split('_') : ['tcp']).map((IpProtocol) => ({
		IpProtocol,
		FromPort: port,
		ToPort: port,
	}));

const from = (CidrIp: string) => (rule: Rule) => ({ ...rule, IpRanges: [{ CidrIp }] });

async function readVPC(VpcId: string, signal: AbortSignal) {
	const Filters = [{ Name: 'vpc-id', Values: [VpcId] }];
	const [vpcs, groups, reservations] = await Promise.all([
		every('ec2/DescribeVpcs', { Filters }, 'Vpcs', signal),
		every('ec2/DescribeSecurityGroups', { Filters }, 'SecurityGroups', signal),
		every('ec2/DescribeInstances', { Filters }, 'Reservations', signal),
	]);
	return {
		cidr: vpcs[0]?.CidrBlock ?? '',
		defaultGroup: groups.find((g) => g.GroupName === 'default')?.GroupId,
		instances: reservations.flatMap((r) => r.Instances ?? []),
		// admits trusts any rule with addresses, since the owner knows where the clients are.
		admits: (own: string[], { IpProtocol, FromPort: port = 0 }: Rule, clients: string[]) =>
			groups
				.flatMap((g) => (own.includes(g.GroupId ?? '') && g.IpPermissions) || [])
				.filter(
					(r) =>
						r.IpProtocol === '-1' ||
						(r.IpProtocol === IpProtocol && (r.FromPort ?? 0) <= port && port <= (r.ToPort ?? 0)),
				)
				.some(
					(r) =>
						r.IpRanges?.length ||
						r.Ipv6Ranges?.length ||
						r.PrefixListIds?.length ||
						r.UserIdGroupPairs?.some((p) => clients.includes(p.GroupId ?? '')),
				),
		addGroup: (name: string, IpPermissions: Rule[], attach: (id: string) => Change[]) =>
			withUndo(async (onFailure) => {
				const GroupName = `access-${name}-${Date.now().toString(36)}`;
				const { GroupId = '' } = await call('ec2/CreateSecurityGroup', {
					VpcId,
					GroupName,
					Description: t.description(name),
				});
				onFailure(() => call('ec2/DeleteSecurityGroup', { GroupId }));
				// The default outbound rule would override the restrictions of the other groups.
				const { SecurityGroups } = await call('ec2/DescribeSecurityGroups', { GroupIds: [GroupId] });
				await call('ec2/RevokeSecurityGroupEgress', {
					GroupId,
					IpPermissions: SecurityGroups?.[0]?.IpPermissionsEgress,
				});
				await runAll(
					[change('ec2/AuthorizeSecurityGroupIngress', { GroupId, IpPermissions }), ...attach(GroupId)],
					onFailure,
				);
			}),
	};
}

type VPC = Awaited<ReturnType<typeof readVPC>>;

const portsOf = (rules: Rule[]) => [...new Set(rules.map((r) => r.FromPort))].join(', ');

export async function databaseObstacles(db: Database, signal: AbortSignal): Promise<Obstacle[]> {
	const { DBInstanceIdentifier: name = '', Endpoint } = db;
	if (!Endpoint) {
		return [];
	}
	const vpc = await readVPC(db.DBSubnetGroup?.VpcId ?? '', signal);
	const own = db.VpcSecurityGroups?.map((g) => g.VpcSecurityGroupId ?? '') ?? [];
	const rules = rulesFor('TCP', Endpoint.Port).filter((r) => !vpc.admits(own, r, vpc.instances.flatMap(groupsOf)));
	const attach = (id: string) => [
		change('rds/ModifyDBInstance', { DBInstanceIdentifier: name, VpcSecurityGroupIds: [...own, id] }),
	];
	const fix = harmless(t.allowVPC, t.effect(portsOf(rules), vpc.cidr), () =>
		vpc.addGroup(name, rules.map(from(vpc.cidr)), attach),
	);
	return rules.length ? [{ problem: t.databaseClosed, fix }] : [];
}

export async function balancerObstacles(b: LoadBalancer, signal: AbortSignal): Promise<Obstacle[]> {
	const vpc = await readVPC(b.VpcId ?? '', signal);
	return (await Promise.all([closedListeners(b, vpc, signal), closedTargets(b, vpc, signal)])).flat();
}

const clientRange = (b: LoadBalancer, vpc: VPC) => (b.Scheme === 'internal' ? vpc.cidr : anywhere);

async function closedListeners(b: LoadBalancer, vpc: VPC, signal: AbortSignal): Promise<Obstacle[]> {
	const { LoadBalancerArn = '', LoadBalancerName = '', SecurityGroups: own = [] } = b;
	const clients = b.Scheme === 'internal' ? vpc.instances.flatMap(groupsOf) : [];
	const rules = (await every('elasticloadbalancing/DescribeListeners', { LoadBalancerArn }, 'Listeners', signal))
		.flatMap((l) => rulesFor(l.Protocol, l.Port))
		.filter((r) => own.length > 0 && !vpc.admits(own, r, clients));
	const attach = (id: string) => [
		change('elasticloadbalancing/SetSecurityGroups', { LoadBalancerArn, SecurityGroups: [...own, id] }),
	];
	const range = clientRange(b, vpc);
	const fix = harmless(t.allowClients, t.effect(portsOf(rules), range), () =>
		vpc.addGroup(LoadBalancerName, rules.map(from(range)), attach),
	);
	return rules.length ? [{ problem: t.listenersClosed(portsOf(rules)), fix }] : [];
}

async function closedTargets(b: LoadBalancer, vpc: VPC, signal: AbortSignal): Promise<Obstacle[]> {
	const { LoadBalancerArn, SecurityGroups: own = [] } = b;
	// Without a group of its own, a load balancer can only be admitted by the addresses of its clients.
	const source = own.find((id) => id !== vpc.defaultGroup) ?? own[0];
	const withSource: (r: Rule) => Rule = source
		? (r) => ({ ...r, UserIdGroupPairs: [{ GroupId: source }] })
		: from(clientRange(b, vpc));
	const setGroups = (i: Instance, more: string[], undo?: Change) =>
		change('ec2/ModifyInstanceAttribute', { InstanceId: i.InstanceId ?? '', Groups: [...groupsOf(i), ...more] }, undo);
	const found: Obstacle[] = [];
	for (const group of await every(
		'elasticloadbalancing/DescribeTargetGroups',
		{ LoadBalancerArn },
		'TargetGroups',
		signal,
	)) {
		const { TargetGroupArn = '', TargetGroupName = '' } = group;
		const targets = await every(
			'elasticloadbalancing/DescribeTargetHealth',
			{ TargetGroupArn },
			'TargetHealthDescriptions',
			signal,
		);
		for (const port of new Set(targets.map((x) => x.Target?.Port))) {
			const rules = rulesFor(group.Protocol, port);
			const closed = vpc.instances
				.filter((i) => targets.some(({ Target }) => Target?.Id === i.InstanceId && Target?.Port === port))
				.filter((i) => rules.some((r) => !vpc.admits(groupsOf(i), r, own)));
			const attach = (id: string) => closed.map((i) => setGroups(i, [id], setGroups(i, [])));
			const effect = t.effect(String(port), source ?? clientRange(b, vpc));
			const fix = harmless(t.allowBalancer, effect, () => vpc.addGroup(TargetGroupName, rules.map(withSource), attach));
			if (closed.length) {
				found.push({ problem: t.targetsClosed(closed.length, TargetGroupName, String(port)), fix });
			}
		}
	}
	return found;
}
