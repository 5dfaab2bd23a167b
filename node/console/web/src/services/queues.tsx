import { useState } from 'preact/hooks';
import type { SqsMessage as Message, SqsListMessageMoveTasksResultEntry as Task } from '../api.gen';
import { call, every, session } from '../lib/api';
import { time } from '../lib/format';
import { type Action, ActionButtons, destructive, form, harmless } from '../resource/action';
import { type MetricChart, MetricCharts, single } from '../resource/charts';
import { links, stateColumn } from '../resource/columns';
import { Inline, Integer, type Option, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { ifAllowed, inBatches, type Loader, requireNew } from '../resource/load';
import { ResourcePolicy } from '../resource/policy';
import { sqs as t, words } from '../text';
import { Card, Copied } from '../ui/basic';
import { Area, Text, Tick } from '../ui/form';
import { keyOptions } from './kms';

// QueueUrl is the queue's name, which SQS accepts in place of its URL.
type Queue = { QueueUrl: string; has: Record<string, string | undefined> };

const lastPart = (text = '') => text.split(/[/:]/).at(-1) ?? '';
const isFIFO = (q: Queue) => q.QueueUrl.endsWith('.fifo');

// GetQueueUrl would answer with the console's own port.
const urlOf = (q: Queue) => `${session.get()?.endpoint}/${session.get()?.account}/${q.QueueUrl}`;

async function get(QueueUrl: string, signal: AbortSignal): Promise<Queue> {
	const { Attributes } = await call('sqs/GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] }, signal);
	return { QueueUrl, has: Attributes ?? {} };
}

async function list(signal: AbortSignal): Promise<Queue[]> {
	const names = (await every('sqs/ListQueues', {}, 'QueueUrls', signal)).map(lastPart);
	return inBatches(names, async (QueueUrl) => (await ifAllowed(get(QueueUrl, signal))) ?? { QueueUrl, has: {} });
}

function redriveOf(q: Queue): { deadLetterTargetArn?: string; maxReceiveCount?: number } {
	return JSON.parse(q.has.RedrivePolicy ?? '{}');
}

const count = (name: string, attribute: string) => ({
	name,
	value: ({ has }: Queue) => (has[attribute] === undefined ? undefined : Number(has[attribute])),
});

const set = (QueueUrl: string, Attributes: Record<string, string>) =>
	call('sqs/SetQueueAttributes', { QueueUrl, Attributes });

const charts: MetricChart[] = [
	{
		title: t.backlog,
		stat: 'Maximum',
		lines: { ApproximateNumberOfMessagesVisible: t.available, ApproximateNumberOfMessagesNotVisible: t.inFlight },
	},
	{ title: t.perMinute, stat: 'Sum', lines: { NumberOfMessagesSent: t.sent, NumberOfMessagesDeleted: t.deleted } },
	single(t.oldest, 'ApproximateAgeOfOldestMessage', 'Maximum'),
];

export const queues: Kind<Queue> = {
	path: 'queues',
	text: t,
	list,
	get,
	poll: true,
	id: (q) => q.QueueUrl,
	arn: (q) => q.has.QueueArn,
	columns: [
		{ name: t.type, value: (q) => (isFIFO(q) ? t.fifo : t.standard), wide: true },
		count(t.available, 'ApproximateNumberOfMessages'),
		count(t.inFlight, 'ApproximateNumberOfMessagesNotVisible'),
		{ ...count(t.delayed, 'ApproximateNumberOfMessagesDelayed'), wide: true },
	],
	facts: (q) => [
		[t.visibility, q.has.VisibilityTimeout],
		[t.retention, q.has.MessageRetentionPeriod],
		[t.delay, q.has.DelaySeconds],
		[t.wait, q.has.ReceiveMessageWaitTimeSeconds],
		[t.encryption, q.has.KmsMasterKeyId ?? (q.has.SqsManagedSseEnabled === 'true' ? t.managed : t.unencrypted)],
		[t.deadLetters, q.has.RedrivePolicy && links('queues', [lastPart(redriveOf(q).deadLetterTargetArn)])],
		[t.maxReceives, redriveOf(q).maxReceiveCount],
	],
	sections: (q) => (
		<>
			<Card title={t.url}>
				<Copied text={urlOf(q)} block />
			</Card>
			<Messages of={q} />
			<MetricCharts namespace="AWS/SQS" dimension={{ Name: 'QueueName', Value: q.QueueUrl }} charts={charts} />
			<Redrives of={q} />
			<ResourcePolicy
				load={async (signal) => ({ policy: (await get(q.QueueUrl, signal)).has.Policy })}
				save={(Policy) => set(q.QueueUrl, { Policy })}
				remove={() => set(q.QueueUrl, { Policy: '' })}
			/>
		</>
	),
	tags: ({ QueueUrl }) => ({
		list: async (signal) =>
			Object.entries((await call('sqs/ListQueueTags', { QueueUrl }, signal)).Tags ?? {}).map(([Key, Value]) => ({
				Key,
				Value,
			})),
		add: (tags) => call('sqs/TagQueue', { QueueUrl, Tags: Object.fromEntries(tags.map((x) => [x.Key, x.Value])) }),
		remove: (TagKeys) => call('sqs/UntagQueue', { QueueUrl, TagKeys }),
	}),
	create,
	actions: (q) => [
		edit(q),
		destructive(t.purge, t.purgeWarning, () => call('sqs/PurgeQueue', { QueueUrl: q.QueueUrl }), q.QueueUrl),
	],
	remove: { name: t.remove, warning: t.removeWarning, submit: ({ QueueUrl }) => call('sqs/DeleteQueue', { QueueUrl }) },
};

export default pagesOf(queues);

function create(): Action {
	return form({
		name: t.create,
		initial: { name: '', fifo: false, KmsMasterKeyId: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} placeholder="jobs" {...bind('name')} required />
				<Tick label={t.fifo} hint={t.fifoHint} {...bind('fifo')} />
				<SelectOne label={t.encryption} none={t.managed} options={keyOptions} {...bind('KmsMasterKeyId')} />
			</>
		),
		submit: async ({ name, fifo, KmsMasterKeyId }) => {
			const QueueName = fifo ? name.trim().replace(/(\.fifo)?$/, '.fifo') : name.trim();
			const Attributes = { ...(fifo && { FifoQueue: 'true' }), ...(KmsMasterKeyId && { KmsMasterKeyId }) };
			await requireNew(QueueName, call('sqs/GetQueueUrl', { QueueName }));
			await call('sqs/CreateQueue', { QueueName, Attributes });
			openDetail(queues, QueueName);
		},
	});
}

function edit(q: Queue): Action {
	const { deadLetterTargetArn = '', maxReceiveCount = 10 } = redriveOf(q);
	const targets: Loader<Option[]> = async (signal) =>
		(await list(signal))
			.filter((other) => other.QueueUrl !== q.QueueUrl && isFIFO(other) === isFIFO(q))
			.map((other) => [other.has.QueueArn ?? '', other.QueueUrl]);
	return form({
		name: t.edit,
		edits: true,
		initial: {
			VisibilityTimeout: q.has.VisibilityTimeout ?? '',
			MessageRetentionPeriod: q.has.MessageRetentionPeriod ?? '',
			DelaySeconds: q.has.DelaySeconds ?? '',
			ReceiveMessageWaitTimeSeconds: q.has.ReceiveMessageWaitTimeSeconds ?? '',
			target: deadLetterTargetArn,
			receives: String(maxReceiveCount),
		},
		fields: (bind, v) => (
			<>
				<Inline>
					<Integer label={t.visibility} {...bind('VisibilityTimeout')} />
					<Integer label={t.retention} {...bind('MessageRetentionPeriod')} />
				</Inline>
				<Inline>
					<Integer label={t.delay} {...bind('DelaySeconds')} />
					<Integer label={t.wait} {...bind('ReceiveMessageWaitTimeSeconds')} />
				</Inline>
				<SelectOne label={t.deadLetters} none={t.noDeadLetters} options={targets} {...bind('target')} />
				{v.target && <Integer label={t.maxReceives} {...bind('receives')} />}
			</>
		),
		submit: ({ target, receives, ...times }) =>
			set(q.QueueUrl, {
				...times,
				RedrivePolicy: target && JSON.stringify({ deadLetterTargetArn: target, maxReceiveCount: Number(receives) }),
			}),
	});
}

function send(q: Queue): Action {
	return form({
		name: t.send,
		initial: { MessageBody: '', MessageGroupId: '' },
		fields: (bind) => (
			<>
				<Area label={t.body} {...bind('MessageBody')} required />
				{isFIFO(q) && <Text label={t.group} {...bind('MessageGroupId')} required />}
			</>
		),
		submit: ({ MessageBody, MessageGroupId }) =>
			call('sqs/SendMessage', {
				QueueUrl: q.QueueUrl,
				MessageBody,
				...(isFIFO(q) && { MessageGroupId, MessageDeduplicationId: `console-${Date.now()}` }),
			}),
	});
}

// Messages receives only when the user asks, because each receive brings a message closer to its dead-letter queue.
function Messages({ of }: { of: Queue }) {
	const [shown, show] = useState<Message[]>();
	const poll = harmless(t.poll, t.pollEffect, async () => {
		const { Messages } = await call('sqs/ReceiveMessage', {
			QueueUrl: of.QueueUrl,
			MaxNumberOfMessages: 10,
			VisibilityTimeout: 0,
			WaitTimeSeconds: 0,
			MessageSystemAttributeNames: ['All'],
		});
		show(Messages ?? []);
	});
	return (
		<Card title={t.messages} actions={<ActionButtons actions={[send(of), poll]} />}>
			{!shown?.length && <p class="quiet">{shown ? t.noMessages : t.notPolled}</p>}
			{shown?.map((m) => (
				<div key={m.MessageId}>
					<p class="quiet">
						{t.received(sentAt(Number(m.Attributes?.SentTimestamp)), m.Attributes?.ApproximateReceiveCount ?? '')}
					</p>
					<Copied text={m.Body ?? ''} block />
				</div>
			))}
		</Card>
	);
}

const sentAt = (ms = 0) => time(new Date(ms).toISOString());

function Redrives({ of }: { of: Queue }) {
	const SourceArn = of.has.QueueArn ?? '';
	return (
		<Section<Task>
			title={t.redrives}
			poll
			rows={async (signal) =>
				(await call('sqs/ListMessageMoveTasks', { SourceArn, MaxResults: 10 }, signal)).Results ?? []
			}
			id={(task) => String(task.StartedTimestamp)}
			columns={[
				{ name: t.started, value: (task) => task.StartedTimestamp, show: (task) => sentAt(task.StartedTimestamp) },
				stateColumn((task: Task) => task.Status),
				{ name: t.moved, value: (task) => task.ApproximateNumberOfMessagesMoved ?? 0 },
				{ name: t.failure, value: (task) => task.FailureReason, wide: true },
			]}
			actions={[harmless(t.redrive, t.redriveEffect, () => call('sqs/StartMessageMoveTask', { SourceArn }))]}
			rowActions={({ TaskHandle }) => [
				!!TaskHandle &&
					harmless(t.cancelRedrive, t.cancelEffect, () => call('sqs/CancelMessageMoveTask', { TaskHandle })),
			]}
		/>
	);
}
