import type {
	AutoscalingActivity as Activity,
	AutoscalingAutoScalingGroup as Group,
	AutoscalingInstance as Instance,
} from '../api.gen';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { type Action, type Bind, destructive, form, harmless } from '../resource/action';
import { linkColumn, stacked, stateColumn, timeColumn } from '../resource/columns';
import { Inline, Integer, SelectMany, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, ifAllowed } from '../resource/load';
import type { Tagging } from '../resource/tags';
import { elb, resource, autoscaling as t, words } from '../text';
import { Choice, Text } from '../ui/form';
import { nameInARN, targetGroupOptions } from './elb';
import { launchTemplateOptions, subnetOptions } from './options';
import { ScalingPolicies, ScheduledActions } from './scalingrules';

const list = (signal: AbortSignal, AutoScalingGroupNames?: string[]) =>
	every('autoscaling/DescribeAutoScalingGroups', { AutoScalingGroupNames }, 'AutoScalingGroups', signal);

async function get(AutoScalingGroupName: string, signal: AbortSignal) {
	const [groups, refreshes] = await Promise.all([
		list(signal, [AutoScalingGroupName]),
		ifAllowed(call('autoscaling/DescribeInstanceRefreshes', { AutoScalingGroupName, MaxRecords: 1 }, signal)),
	]);
	return {
		...found(groups[0], AutoScalingGroupName),
		AutoScalingGroupName,
		lastRefresh: refreshes?.InstanceRefreshes?.[0],
	};
}

type Detail = Awaited<ReturnType<typeof get>>;

function templateName(g: Group): string | undefined {
	const template = g.LaunchTemplate ?? g.MixedInstancesPolicy?.LaunchTemplate?.LaunchTemplateSpecification;
	return template && `${template.LaunchTemplateName} (${template.Version ?? '$Default'})`;
}

export const scalingGroups: Kind<Group, Detail> = {
	path: 'auto-scaling',
	text: t,
	list,
	get,
	poll: true,
	id: (g) => g.AutoScalingGroupName ?? '',
	arn: (g) => g.AutoScalingGroupARN,
	state: (g) => (g.Status ? 'deleting' : 'active'), // only a group that is being deleted has a status
	columns: [
		{ name: t.inService, value: (g) => g.Instances?.filter((i) => i.LifecycleState === 'InService').length ?? 0 },
		{ name: t.desired, value: (g) => g.DesiredCapacity },
		{ name: t.min, value: (g) => g.MinSize, wide: true },
		{ name: t.max, value: (g) => g.MaxSize, wide: true },
		{ name: t.template, value: templateName, wide: true },
	],
	facts: (g) => [
		[resource.zones, stacked(g.AvailabilityZones)],
		[t.healthCheck, g.HealthCheckType],
		[t.suspended, stacked(g.SuspendedProcesses?.map((p) => p.ProcessName))],
		[t.lastRefresh, g.lastRefresh && `${g.lastRefresh.Status}, ${g.lastRefresh.PercentageComplete ?? 0}%`],
		[words.created, time(g.CreatedTime)],
	],
	sections: (g) => (
		<>
			<Instances group={g} />
			<TargetGroups group={g} />
			<ScalingPolicies group={g.AutoScalingGroupName} />
			<ScheduledActions group={g.AutoScalingGroupName} />
			<Activities group={g} />
		</>
	),
	tags,
	create,
	actions: (g) => [edit(g), instanceRefresh(g)],
	remove: {
		name: t.delete,
		warning: t.deleteWarning,
		submit: ({ AutoScalingGroupName }) =>
			call('autoscaling/DeleteAutoScalingGroup', { AutoScalingGroupName, ForceDelete: true }),
	},
};

export default pagesOf(scalingGroups);

function tags(g: Detail): Tagging {
	const owner = { ResourceId: g.AutoScalingGroupName, ResourceType: 'auto-scaling-group' };
	const propagates = (key: string) => g.Tags?.find((old) => old.Key === key)?.PropagateAtLaunch ?? true;
	return {
		list: async (signal) => (await list(signal, [g.AutoScalingGroupName]))[0]?.Tags,
		add: (added) =>
			call('autoscaling/CreateOrUpdateTags', {
				Tags: added.map((x) => ({ ...owner, ...x, PropagateAtLaunch: propagates(x.Key) })),
			}),
		remove: (keys) => call('autoscaling/DeleteTags', { Tags: keys.map((Key) => ({ ...owner, Key })) }),
	};
}

function valuesOf(g: Group) {
	return {
		name: g.AutoScalingGroupName ?? '',
		template: g.LaunchTemplate?.LaunchTemplateId ?? '',
		version: g.LaunchTemplate?.Version ?? '$Default',
		min: String(g.MinSize ?? 1),
		desired: String(g.DesiredCapacity ?? 1),
		max: String(g.MaxSize ?? 1),
		subnets: g.VPCZoneIdentifier ? g.VPCZoneIdentifier.split(',') : [],
		healthCheck: g.HealthCheckType ?? 'EC2',
		grace: String(g.HealthCheckGracePeriod ?? 300),
	};
}

type Values = ReturnType<typeof valuesOf>;

function inputOf(v: Values) {
	return {
		AutoScalingGroupName: v.name,
		LaunchTemplate: { LaunchTemplateId: v.template, Version: v.version },
		MinSize: Number(v.min),
		DesiredCapacity: Number(v.desired),
		MaxSize: Number(v.max),
		VPCZoneIdentifier: v.subnets.join(),
		HealthCheckType: v.healthCheck,
		HealthCheckGracePeriod: Number(v.grace),
	};
}

// Fields omits the template of a group with mixed instance types, because setting one would discard the overrides.
function Fields({ bind, mixed }: { bind: Bind<Values>; mixed?: boolean }) {
	return (
		<>
			{!mixed && (
				<Inline>
					<SelectOne label={t.template} options={launchTemplateOptions} {...bind('template')} />
					<Text label={resource.version} hint={t.versionHint} {...bind('version')} required />
				</Inline>
			)}
			<Inline>
				<Integer label={t.min} {...bind('min')} />
				<Integer label={t.desired} {...bind('desired')} />
				<Integer label={t.max} {...bind('max')} />
			</Inline>
			<SelectMany label={resource.subnets} options={subnetOptions()} {...bind('subnets')} />
			<Inline>
				<Choice label={t.healthCheck} options={Object.entries(t.healthChecks)} {...bind('healthCheck')} />
				<Integer label={t.grace} {...bind('grace')} />
			</Inline>
		</>
	);
}

function create(): Action {
	return form({
		name: t.create,
		initial: valuesOf({}),
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('name')} required />
				<Fields bind={bind} />
			</>
		),
		submit: async (v) => {
			await call('autoscaling/CreateAutoScalingGroup', inputOf(v));
			openDetail(scalingGroups, v.name);
		},
	});
}

function edit(g: Detail): Action {
	const initial = valuesOf(g);
	return form({
		name: t.edit,
		edits: true,
		initial,
		fields: (bind) => <Fields bind={bind} mixed={Boolean(g.MixedInstancesPolicy)} />,
		// A policy may scale the group while the form is open, so only changes are sent.
		submit: (v) =>
			call('autoscaling/UpdateAutoScalingGroup', {
				AutoScalingGroupName: v.name,
				...changedMembers(inputOf(initial), inputOf(v)),
			}),
	});
}

function changedMembers<T extends object>(before: T, after: T): Partial<T> {
	const changed: Partial<T> = {};
	for (const key in after) {
		if (JSON.stringify(after[key]) !== JSON.stringify(before[key])) {
			changed[key] = after[key];
		}
	}
	return changed;
}

function instanceRefresh({ AutoScalingGroupName, lastRefresh }: Detail): Action {
	if (['Pending', 'InProgress', 'Baking'].includes(lastRefresh?.Status ?? '')) {
		return harmless(t.cancelRefresh, t.cancelRefreshEffect, () =>
			call('autoscaling/CancelInstanceRefresh', { AutoScalingGroupName }),
		);
	}
	return form({
		name: t.startRefresh,
		initial: { healthy: '90' },
		fields: (bind) => (
			<>
				<p>{t.refreshEffect}</p>
				<Integer label={t.minHealthy} {...bind('healthy')} />
			</>
		),
		submit: (v) =>
			call('autoscaling/StartInstanceRefresh', {
				AutoScalingGroupName,
				Preferences: { MinHealthyPercentage: Number(v.healthy) },
			}),
	});
}

function Instances({ group }: { group: Detail }) {
	return (
		<Section<Instance>
			title={t.instances}
			rows={group.Instances ?? []}
			id={(i) => i.InstanceId ?? ''}
			columns={[
				linkColumn(resource.instance, 'instances', (i) => [i.InstanceId]),
				stateColumn((i) => i.LifecycleState),
				stateColumn((i) => i.HealthStatus, resource.health),
				{ name: resource.type, value: (i) => i.InstanceType, wide: true },
				{ name: resource.zone, value: (i) => i.AvailabilityZone, wide: true },
			]}
		/>
	);
}

function TargetGroups({ group: { AutoScalingGroupName, TargetGroupARNs = [] } }: { group: Detail }) {
	const attach = form({
		name: t.attach,
		initial: { arn: '' },
		fields: (bind) => (
			<SelectOne label={elb.groups.noun} options={targetGroupOptions({ type: 'instance' })} {...bind('arn')} />
		),
		submit: ({ arn }) =>
			call('autoscaling/AttachLoadBalancerTargetGroups', { AutoScalingGroupName, TargetGroupARNs: [arn] }),
	});
	return (
		<Section<{ arn: string }>
			title={elb.groups.title}
			rows={TargetGroupARNs.map((arn) => ({ arn }))}
			id={({ arn }) => arn}
			columns={[linkColumn(words.name, 'target-groups', ({ arn }) => [nameInARN(arn)])]}
			actions={[attach]}
			rowActions={({ arn }) => [
				destructive(t.detach, t.detachWarning(nameInARN(arn)), () =>
					call('autoscaling/DetachLoadBalancerTargetGroups', { AutoScalingGroupName, TargetGroupARNs: [arn] }),
				),
			]}
		/>
	);
}

function Activities({ group: { AutoScalingGroupName } }: { group: Detail }) {
	return (
		<Section<Activity>
			title={t.activity}
			rows={(signal) => every('autoscaling/DescribeScalingActivities', { AutoScalingGroupName }, 'Activities', signal)}
			poll
			id={(a) => a.ActivityId ?? ''}
			columns={[
				timeColumn(resource.time, (a) => a.StartTime),
				stateColumn((a) => a.StatusCode),
				{ name: resource.description, value: (a) => a.Description },
				{ name: resource.details, value: (a) => a.StatusMessage || a.Cause, wide: true },
			]}
		/>
	);
}
