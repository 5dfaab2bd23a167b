import type {
	MonitoringMetricAlarm as Alarm,
	MonitoringAlarmHistoryItem as HistoryItem,
	MonitoringMetric as Metric,
} from '../api.gen';
import { call, every, type In, session } from '../lib/api';
import { useLoad } from '../lib/load';
import { type Action, type Bind, destructive, form, harmless } from '../resource/action';
import { stacked, timeColumn } from '../resource/columns';
import {
	Decimal,
	formatPairs,
	Inline,
	Integer,
	type Option,
	optionalNumber,
	parsePairs,
	Suggest,
	splitLines,
} from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, ifAllowed, LoadFailure, requireUnused } from '../resource/load';
import { resource, cloudwatch as t, words } from '../text';
import { Card } from '../ui/basic';
import { Area, Choice, Text } from '../ui/form';
import { Chart } from '../ui/lazy';

const operators: Record<string, string> = {
	GreaterThanThreshold: '>',
	GreaterThanOrEqualToThreshold: '≥',
	LessThanThreshold: '<',
	LessThanOrEqualToThreshold: '≤',
};

const statistics = ['Average', 'Sum', 'Minimum', 'Maximum', 'SampleCount'];

const list = (signal?: AbortSignal, AlarmNames?: string[]) =>
	every('monitoring/DescribeAlarms', { AlarmNames }, 'MetricAlarms', signal);

const dimensionsOf = (m: Metric) => m.Dimensions?.map((d) => ({ Key: d.Name, Value: d.Value }));

const subject = (a: Alarm) => a.MetricName ?? a.Metrics?.find((m) => m.ReturnData !== false)?.Expression ?? t.metric;

function condition(a: Alarm): string {
	const comparison = `${subject(a)} ${operators[a.ComparisonOperator ?? '']} ${a.Threshold}`;
	return t.conditionSummary(comparison, a.DatapointsToAlarm ?? a.EvaluationPeriods, a.EvaluationPeriods);
}

export const alarms: Kind<Alarm> = {
	path: 'alarms',
	text: t,
	list,
	get: async (name, signal) => found((await list(signal, [name]))[0], name),
	poll: true,
	id: (a) => a.AlarmName ?? '',
	arn: (a) => a.AlarmArn,
	state: (a) => a.StateValue,
	columns: [
		{ name: t.condition, value: condition, wide: true },
		{ name: t.dimensions, value: (a) => formatPairs(dimensionsOf(a), ', ') || undefined, wide: true },
	],
	facts: (a) => [
		[t.namespace, a.Namespace],
		[t.statistic, a.Statistic ?? a.ExtendedStatistic],
		[t.period, a.Period],
		[t.actions, stacked(a.AlarmActions)],
		[words.actions, resource.onOff(a.ActionsEnabled)],
		[resource.description, a.AlarmDescription],
	],
	sections: (a) => (
		<>
			<Graph alarm={a} />
			<AlarmHistory alarm={a} />
		</>
	),
	tags: ({ AlarmArn: ResourceARN = '' }) => ({
		list: (signal) => every('monitoring/ListTagsForResource', { ResourceARN }, 'Tags', signal),
		add: (Tags) => call('monitoring/TagResource', { ResourceARN, Tags }),
		remove: (TagKeys) => call('monitoring/UntagResource', { ResourceARN, TagKeys }),
	}),
	create: () => alarmForm({}),
	actions: (a) => {
		const AlarmNames = [a.AlarmName ?? ''];
		return [
			alarmForm(a),
			a.ActionsEnabled
				? destructive(t.disable, t.disableWarning, () => call('monitoring/DisableAlarmActions', { AlarmNames }))
				: harmless(t.enable, t.enableEffect, () => call('monitoring/EnableAlarmActions', { AlarmNames })),
		];
	},
	remove: {
		name: t.delete,
		warning: t.deleteWarning,
		submit: ({ AlarmName = '' }) => call('monitoring/DeleteAlarms', { AlarmNames: [AlarmName] }),
	},
};

export default pagesOf(alarms);

function valuesOf(a: Alarm) {
	return {
		name: a.AlarmName ?? '',
		description: a.AlarmDescription ?? '',
		namespace: a.Namespace ?? 'AWS/EC2',
		metric: a.MetricName ?? 'CPUUtilization',
		dimensions: formatPairs(dimensionsOf(a)),
		statistic: a.Statistic ?? a.ExtendedStatistic ?? 'Average',
		period: String(a.Period ?? 300),
		operator: a.ComparisonOperator ?? 'GreaterThanThreshold',
		threshold: String(a.Threshold ?? ''),
		periods: String(a.EvaluationPeriods ?? 1),
		datapoints: String(a.DatapointsToAlarm ?? ''),
		missing: a.TreatMissingData ?? 'missing',
		actions: a.AlarmActions?.join('\n') ?? '',
	};
}

type Values = ReturnType<typeof valuesOf>;

// inputOf carries over what the form does not show, because PutMetricAlarm replaces the whole alarm.
function inputOf(v: Values, old: Alarm): In<'monitoring/PutMetricAlarm'> {
	const metric = {
		Namespace: v.namespace,
		MetricName: v.metric,
		Dimensions: parsePairs(v.dimensions, dimensionsOf(old)).map((d) => ({ Name: d.Key, Value: d.Value })),
		...(statistics.includes(v.statistic)
			? { Statistic: v.statistic }
			: { ExtendedStatistic: v.statistic, EvaluateLowSampleCountPercentile: old.EvaluateLowSampleCountPercentile }),
		Period: Number(v.period),
		Unit: v.metric === old.MetricName ? old.Unit : undefined,
	};
	return {
		AlarmName: v.name,
		AlarmDescription: v.description,
		...(old.Metrics?.length ? { Metrics: old.Metrics } : metric),
		ComparisonOperator: v.operator,
		Threshold: Number(v.threshold),
		EvaluationPeriods: Number(v.periods),
		DatapointsToAlarm: optionalNumber(v.datapoints),
		TreatMissingData: v.missing,
		AlarmActions: splitLines(v.actions),
		ActionsEnabled: old.ActionsEnabled,
		OKActions: old.OKActions,
		InsufficientDataActions: old.InsufficientDataActions,
	};
}

function alarmForm(old: Alarm): Action {
	const exists = old.AlarmName !== undefined;
	const who = session.get();
	return form({
		name: exists ? t.edit : t.create,
		edits: exists,
		wide: true,
		initial: valuesOf(old),
		fields: (bind, v) => (
			<>
				<Inline>
					<Text label={words.name} {...bind('name')} disabled={exists} required />
					<Text label={resource.description} {...bind('description')} />
				</Inline>
				{!old.Metrics?.length && <MetricFields bind={bind} values={v} />}
				<Inline>
					<Choice label={t.comparison} options={Object.entries(operators)} {...bind('operator')} />
					<Decimal label={t.threshold} {...bind('threshold')} />
					<Integer label={t.periods} {...bind('periods')} />
					<Integer label={t.datapoints} hint={t.datapointsHint} {...bind('datapoints')} optional />
				</Inline>
				<Choice label={t.missing} options={Object.entries(t.missingOptions)} {...bind('missing')} />
				<Area label={t.actions} hint={t.actionsHint(who?.region, who?.account)} rows={2} {...bind('actions')} />
			</>
		),
		submit: async (v) => {
			if (!exists) {
				requireUnused(
					v.name,
					(await list(undefined, [v.name])).map((a) => a.AlarmName),
				);
			}
			await call('monitoring/PutMetricAlarm', inputOf(v, old));
			if (!exists) {
				openDetail(alarms, v.name);
			}
		},
	});
}

// MetricFields suggests the metrics that have data. An alarm may also watch one that has none yet.
function MetricFields({ bind, values }: { bind: Bind<Values>; values: Values }) {
	const { data = [], error } = useLoad(
		(signal) => ifAllowed(every('monitoring/ListMetrics', {}, 'Metrics', signal)),
		[],
	);
	const inNamespace = data.filter((m) => m.Namespace === values.namespace);
	const series = inNamespace
		.filter((m) => m.MetricName === values.metric && m.Dimensions?.length)
		.map((m): Option => [formatPairs(dimensionsOf(m)), formatPairs(dimensionsOf(m), ', ')]);
	return (
		<>
			<LoadFailure of={error} />
			<Inline>
				<Suggest label={t.namespace} options={data.map((m) => m.Namespace)} {...bind('namespace')} />
				<Suggest label={t.metric} options={inNamespace.map((m) => m.MetricName)} {...bind('metric')} />
				<Choice
					label={t.statistic}
					options={[...new Set([...statistics, 'p90', 'p99', values.statistic])]}
					{...bind('statistic')}
				/>
				<Integer label={t.period} {...bind('period')} />
			</Inline>
			<Inline>
				{series.length > 0 && (
					<Choice label={t.series} options={[['', words.none], ...series]} {...bind('dimensions')} />
				)}
				<Area label={t.dimensions} hint={t.dimensionsHint} rows={2} {...bind('dimensions')} />
			</Inline>
		</>
	);
}

const graphedPeriods = 60;

async function loadPoints(a: Alarm, signal: AbortSignal) {
	const { Namespace, MetricName, Dimensions, Unit } = a;
	const Period = a.Period ?? a.Metrics?.find((m) => m.MetricStat)?.MetricStat?.Period ?? 300;
	const MetricStat = {
		Metric: { Namespace, MetricName, Dimensions },
		Period,
		Unit,
		Stat: a.Statistic ?? a.ExtendedStatistic,
	};
	const input = {
		MetricDataQueries: a.Metrics?.length ? a.Metrics : [{ Id: 'metric', MetricStat }],
		StartTime: new Date(Date.now() - graphedPeriods * Period * 1000).toISOString(),
		EndTime: new Date().toISOString(),
		ScanBy: 'TimestampAscending',
	};
	const [result] = await every('monitoring/GetMetricData', input, 'MetricDataResults', signal);
	return { times: result?.Timestamps?.map((at) => Date.parse(at) / 1000) ?? [], values: result?.Values ?? [] };
}

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

function Graph({ alarm }: { alarm: Alarm }) {
	const { data, error } = useLoad((signal) => loadPoints(alarm, signal), [alarm.AlarmConfigurationUpdatedTimestamp], {
		every: 60_000,
	});
	return (
		<Card title={subject(alarm)}>
			<p class="quiet">{alarm.StateReason}</p>
			<LoadFailure of={error} />
			{data?.times.length === 0 && <p class="quiet">{t.noData(graphedPeriods)}</p>}
			{data && data.times.length > 0 && (
				<Chart
					label={subject(alarm)}
					times={data.times}
					unit={compact.format}
					series={[
						{ name: subject(alarm), values: data.values },
						{ name: t.threshold, values: data.times.map(() => alarm.Threshold ?? null) },
					]}
				/>
			)}
		</Card>
	);
}

function AlarmHistory({ alarm: { AlarmName } }: { alarm: Alarm }) {
	return (
		<Section<HistoryItem>
			title={resource.history}
			rows={(signal) => every('monitoring/DescribeAlarmHistory', { AlarmName }, 'AlarmHistoryItems', signal)}
			poll
			id={(h) => `${h.Timestamp} ${h.HistorySummary}`}
			columns={[
				timeColumn(resource.time, (h) => h.Timestamp),
				{ name: resource.type, value: (h) => h.HistoryItemType, wide: true },
				{ name: resource.description, value: (h) => h.HistorySummary },
			]}
		/>
	);
}
