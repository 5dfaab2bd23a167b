import type { LogsMetricFilter as Filter, LogsLogGroup as Group, LogsLogStream as Stream } from '../api.gen';
import { call, every, ownARN } from '../lib/api';
import { bytes, time } from '../lib/format';
import { type Action, destructive, form } from '../resource/action';
import { Inline, type Option, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { found, ifAllowed, requireUnused } from '../resource/load';
import { logs as t, words } from '../text';
import { Text } from '../ui/form';
import { keyOptions } from './kms';
import { Events } from './logevents';

const nameOf = (g: Group) => g.LogGroupName ?? '';
const at = (ms?: number) => (ms ? time(new Date(ms).toISOString()) : undefined);

const days = [1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653];
const retentions = async (): Promise<Option[]> => days.map((n) => [String(n), t.days(n)]);

const retain = (LogGroupName: string, chosen: string) =>
	chosen
		? call('logs/PutRetentionPolicy', { LogGroupName, RetentionInDays: Number(chosen) })
		: call('logs/DeleteRetentionPolicy', { LogGroupName });

export const logGroups: Kind<Group> = {
	path: 'logs',
	text: t,
	list: (signal) => every('logs/DescribeLogGroups', {}, 'LogGroups', signal),
	get: async (name, signal) => {
		// A policy cannot limit DescribeLogGroups to one group. Without it, the group's settings are unknown.
		const listed = await ifAllowed(call('logs/DescribeLogGroups', { LogGroupIdentifiers: [name] }, signal));
		return listed
			? found(listed.LogGroups?.[0], name)
			: { LogGroupName: name, LogGroupArn: ownARN('logs', `log-group:${name}`) };
	},
	id: nameOf,
	arn: (g) => g.LogGroupArn,
	columns: [
		{ name: t.retention, value: (g) => g.CreationTime && (g.RetentionInDays ? t.days(g.RetentionInDays) : t.forever) },
		{
			name: t.stored,
			value: (g) => g.StoredBytes ?? 0,
			show: (g) => g.CreationTime && bytes(g.StoredBytes ?? 0),
			wide: true,
		},
	],
	facts: (g) => [[t.encryption, g.CreationTime && (g.KmsKeyId ?? t.managed)]],
	sections: (g) => (
		<>
			<Events group={nameOf(g)} />
			<Streams of={g} />
			<Filters of={g} />
		</>
	),
	tags: ({ LogGroupArn: ResourceArn = '' }) => ({
		list: async (signal) =>
			Object.entries((await call('logs/ListTagsForResource', { ResourceArn }, signal)).Tags ?? {}).map(
				([Key, Value]) => ({ Key, Value }),
			),
		add: (tags) =>
			call('logs/TagResource', { ResourceArn, Tags: Object.fromEntries(tags.map((x) => [x.Key, x.Value])) }),
		remove: (TagKeys) => call('logs/UntagResource', { ResourceArn, TagKeys }),
	}),
	create,
	actions: (g) => [editRetention(g)],
	remove: {
		name: t.remove,
		warning: t.removeWarning,
		submit: (g) => call('logs/DeleteLogGroup', { LogGroupName: nameOf(g) }),
	},
};

export default pagesOf(logGroups);

function create(): Action {
	return form({
		name: t.create,
		initial: { name: '', KmsKeyId: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} placeholder="/shop/web" {...bind('name')} required />
				<SelectOne label={t.encryption} none={t.managed} options={keyOptions} {...bind('KmsKeyId')} />
			</>
		),
		submit: async ({ name, KmsKeyId }) => {
			await call('logs/CreateLogGroup', { LogGroupName: name.trim(), ...(KmsKeyId && { KmsKeyId }) });
			openDetail(logGroups, name.trim());
		},
	});
}

function editRetention(g: Group): Action {
	return form({
		name: t.editRetention,
		edits: true,
		initial: { days: String(g.RetentionInDays ?? '') },
		fields: (bind) => (
			<SelectOne label={t.retention} hint={t.retentionHint} none={t.forever} options={retentions} {...bind('days')} />
		),
		submit: (v) => retain(nameOf(g), v.days),
	});
}

function Streams({ of }: { of: Group }) {
	const LogGroupName = nameOf(of);
	return (
		<Section<Stream>
			title={t.streams}
			rows={async (signal) =>
				(await call('logs/DescribeLogStreams', { LogGroupName, OrderBy: 'LastEventTime', Descending: true }, signal))
					.LogStreams ?? []
			}
			id={(s) => s.LogStreamName ?? ''}
			columns={[
				{ name: words.name, value: (s) => s.LogStreamName },
				{ name: t.lastEvent, value: (s) => s.LastEventTimestamp, show: (s) => at(s.LastEventTimestamp) },
			]}
			rowActions={({ LogStreamName = '' }) => [
				destructive(t.removeStream, t.removeStreamWarning, () =>
					call('logs/DeleteLogStream', { LogGroupName, LogStreamName }),
				),
			]}
		/>
	);
}

function createFilter(LogGroupName: string): Action {
	return form({
		name: t.createFilter,
		initial: { FilterName: '', FilterPattern: '', MetricNamespace: '', MetricName: '', MetricValue: '1' },
		fields: (bind) => (
			<>
				<Text label={words.name} {...bind('FilterName')} required />
				<Text label={t.pattern} hint={t.patternHint} {...bind('FilterPattern')} />
				<Inline>
					<Text label={t.namespace} {...bind('MetricNamespace')} required />
					<Text label={t.metric} {...bind('MetricName')} required />
				</Inline>
				<Text label={t.value} hint={t.valueHint} {...bind('MetricValue')} required />
			</>
		),
		submit: async ({ FilterName, FilterPattern, ...metric }) => {
			const all = await every('logs/DescribeMetricFilters', { LogGroupName }, 'MetricFilters');
			requireUnused(
				FilterName,
				all.map((f) => f.FilterName),
			);
			await call('logs/PutMetricFilter', { LogGroupName, FilterName, FilterPattern, MetricTransformations: [metric] });
		},
	});
}

function Filters({ of }: { of: Group }) {
	const LogGroupName = nameOf(of);
	return (
		<Section<Filter>
			title={t.filters}
			rows={(signal) => every('logs/DescribeMetricFilters', { LogGroupName }, 'MetricFilters', signal)}
			id={(f) => f.FilterName ?? ''}
			columns={[
				{ name: words.name, value: (f) => f.FilterName },
				{ name: t.pattern, value: (f) => f.FilterPattern, wide: true },
				{ name: t.metric, value: (f) => f.MetricTransformations?.[0]?.MetricName },
			]}
			actions={[createFilter(LogGroupName)]}
			rowActions={({ FilterName = '' }) => [
				destructive(t.removeFilter, t.removeFilterWarning, () =>
					call('logs/DeleteMetricFilter', { LogGroupName, FilterName }),
				),
			]}
		/>
	);
}
