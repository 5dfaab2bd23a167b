// The policies and scheduled actions that resize an Auto Scaling group.
import type {
	AutoscalingScalingPolicy as Policy,
	AutoscalingScheduledUpdateGroupAction as Scheduled,
} from '../api.gen';
import { call, every } from '../lib/api';
import { time } from '../lib/format';
import { type Action, destructive, form } from '../resource/action';
import { Decimal, Inline, Integer, optionalNumber } from '../resource/fields';
import { Section } from '../resource/list';
import { requireUnused } from '../resource/load';
import { resource, autoscaling as t, words } from '../text';
import { Choice, Text } from '../ui/form';

const listPolicies = (AutoScalingGroupName: string, signal?: AbortSignal) =>
	every('autoscaling/DescribePolicies', { AutoScalingGroupName }, 'ScalingPolicies', signal);

const listScheduled = (AutoScalingGroupName: string, signal?: AbortSignal) =>
	every('autoscaling/DescribeScheduledActions', { AutoScalingGroupName }, 'ScheduledUpdateGroupActions', signal);

const metricOf = ({ TargetTrackingConfiguration: tracking }: Policy) =>
	tracking?.PredefinedMetricSpecification?.PredefinedMetricType ?? tracking?.CustomizedMetricSpecification?.MetricName;

export function ScalingPolicies({ group }: { group: string }) {
	return (
		<Section<Policy>
			title={t.policies}
			rows={(signal) => listPolicies(group, signal)}
			id={(p) => p.PolicyName ?? ''}
			columns={[
				{ name: words.name, value: (p) => p.PolicyName },
				{ name: resource.type, value: (p) => p.PolicyType, wide: true },
				{ name: t.metric, value: metricOf, wide: true },
				{ name: t.target, value: (p) => p.TargetTrackingConfiguration?.TargetValue },
			]}
			actions={[policyForm(group)]}
			rowActions={(p) => [
				Boolean(p.TargetTrackingConfiguration) && policyForm(group, p),
				destructive(t.deletePolicy, t.deleteRuleWarning(p.PolicyName), () =>
					call('autoscaling/DeletePolicy', { AutoScalingGroupName: group, PolicyName: p.PolicyName ?? '' }),
				),
			]}
		/>
	);
}

function policyForm(group: string, old?: Policy): Action {
	const tracking = old?.TargetTrackingConfiguration;
	return form({
		name: old ? t.editPolicy : t.addPolicy,
		edits: Boolean(old),
		initial: {
			name: old?.PolicyName ?? '',
			metric: 'ASGAverageCPUUtilization',
			target: String(tracking?.TargetValue ?? 60),
		},
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('name')} disabled={Boolean(old)} required />
				{!old && <Choice label={t.metric} options={Object.entries(t.metrics)} {...bind('metric')} />}
				<Decimal label={t.target} hint={t.targetHint} {...bind('target')} />
			</>
		),
		submit: async (v) => {
			if (!old) {
				requireUnused(
					v.name,
					(await listPolicies(group)).map((p) => p.PolicyName),
				);
			}
			await call('autoscaling/PutScalingPolicy', {
				AutoScalingGroupName: group,
				PolicyName: v.name,
				PolicyType: 'TargetTrackingScaling',
				Enabled: old?.Enabled,
				EstimatedInstanceWarmup: old?.EstimatedInstanceWarmup,
				TargetTrackingConfiguration: {
					...(tracking ?? { PredefinedMetricSpecification: { PredefinedMetricType: v.metric } }),
					TargetValue: Number(v.target),
				},
			});
		},
	});
}

export function ScheduledActions({ group }: { group: string }) {
	return (
		<Section<Scheduled>
			title={t.scheduled}
			rows={(signal) => listScheduled(group, signal)}
			id={(a) => a.ScheduledActionName ?? ''}
			columns={[
				{ name: words.name, value: (a) => a.ScheduledActionName },
				{
					name: t.recurrence,
					value: (a) => (a.Recurrence ? `${a.Recurrence} (${a.TimeZone ?? 'UTC'})` : time(a.StartTime)),
				},
				{ name: t.min, value: (a) => a.MinSize, wide: true },
				{ name: t.desired, value: (a) => a.DesiredCapacity, wide: true },
				{ name: t.max, value: (a) => a.MaxSize, wide: true },
			]}
			actions={[addScheduled(group)]}
			rowActions={({ ScheduledActionName = '' }) => [
				destructive(t.deleteScheduled, t.deleteRuleWarning(ScheduledActionName), () =>
					call('autoscaling/DeleteScheduledAction', { AutoScalingGroupName: group, ScheduledActionName }),
				),
			]}
		/>
	);
}

function addScheduled(group: string): Action {
	const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
	return form({
		name: t.addScheduled,
		initial: { name: '', recurrence: '', zone, min: '', desired: '', max: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('name')} required />
				<Text label={t.recurrence} hint={t.recurrenceHint} {...bind('recurrence')} required />
				<Text label={t.timeZone} {...bind('zone')} required />
				<Inline>
					<Integer label={t.min} {...bind('min')} optional />
					<Integer label={t.desired} {...bind('desired')} optional />
					<Integer label={t.max} {...bind('max')} optional />
				</Inline>
			</>
		),
		submit: async (v) => {
			requireUnused(
				v.name,
				(await listScheduled(group)).map((a) => a.ScheduledActionName),
			);
			await call('autoscaling/PutScheduledUpdateGroupAction', {
				AutoScalingGroupName: group,
				ScheduledActionName: v.name,
				Recurrence: v.recurrence,
				TimeZone: v.zone,
				MinSize: optionalNumber(v.min),
				DesiredCapacity: optionalNumber(v.desired),
				MaxSize: optionalNumber(v.max),
			});
		},
	});
}
