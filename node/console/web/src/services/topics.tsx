import type { SnsSubscription as Subscription } from '../api.gen';
import { call, every, ownARN } from '../lib/api';
import { type Action, destructive, form } from '../resource/action';
import { type Option, SelectOne } from '../resource/fields';
import { type Kind, openDetail, pagesOf } from '../resource/kind';
import { Section } from '../resource/list';
import { ifAllowed, inBatches, requireNew } from '../resource/load';
import { Obstacles } from '../resource/obstacles';
import { ResourcePolicy } from '../resource/policy';
import { sns as t, words } from '../text';
import { Area, Text, Tick } from '../ui/form';
import { keyOptions } from './kms';
import { closedQueues } from './queuepolicy';

type Topic = { TopicArn: string; has: Record<string, string | undefined> };

const nameOf = (arn: string) => arn.split(':').at(-1) ?? '';
const isFIFO = (x: Topic) => x.TopicArn.endsWith('.fifo');

const listARNs = async (signal: AbortSignal) =>
	(await every('sns/ListTopics', {}, 'Topics', signal)).map((x) => x.TopicArn ?? '');

async function describe(TopicArn: string, signal: AbortSignal): Promise<Topic> {
	return { TopicArn, has: (await call('sns/GetTopicAttributes', { TopicArn }, signal)).Attributes ?? {} };
}

const set = ({ TopicArn }: Topic, AttributeName: string, AttributeValue: string) =>
	call('sns/SetTopicAttributes', { TopicArn, AttributeName, AttributeValue });

export const topics: Kind<Topic> = {
	path: 'topics',
	text: t,
	list: async (signal) =>
		inBatches(
			await listARNs(signal),
			async (TopicArn) => (await ifAllowed(describe(TopicArn, signal))) ?? { TopicArn, has: {} },
		),
	get: (name, signal) => describe(ownARN('sns', name), signal),
	id: (x) => nameOf(x.TopicArn),
	arn: (x) => x.TopicArn,
	columns: [
		{ name: t.type, value: (x) => (isFIFO(x) ? t.fifo : t.standard), wide: true },
		{ name: t.displayName, value: (x) => x.has.DisplayName, wide: true },
		{ name: t.subscriptions, value: (x) => x.has.SubscriptionsConfirmed && Number(x.has.SubscriptionsConfirmed) },
	],
	facts: (x) => [[t.encryption, x.has.KmsMasterKeyId ?? t.managed]],
	sections: (x) => (
		<>
			<Obstacles find={(signal) => closedQueues(x.TopicArn, signal)} />
			<Subscriptions of={x} />
			<ResourcePolicy
				load={async (signal) => ({ policy: (await describe(x.TopicArn, signal)).has.Policy })}
				save={(policy) => set(x, 'Policy', policy)}
			/>
		</>
	),
	tags: ({ TopicArn: ResourceArn }) => ({
		list: async (signal) => (await call('sns/ListTagsForResource', { ResourceArn }, signal)).Tags ?? [],
		add: (Tags) => call('sns/TagResource', { ResourceArn, Tags }),
		remove: (TagKeys) => call('sns/UntagResource', { ResourceArn, TagKeys }),
	}),
	create,
	actions: (x) => [publish(x)],
	remove: { name: t.remove, warning: t.removeWarning, submit: ({ TopicArn }) => call('sns/DeleteTopic', { TopicArn }) },
};

export default pagesOf(topics);

function create(): Action {
	return form({
		name: t.create,
		initial: { name: '', DisplayName: '', fifo: false, KmsMasterKeyId: '' },
		fields: (bind) => (
			<>
				<Text label={words.name} placeholder="alarms" {...bind('name')} required />
				<Text label={t.displayName} hint={t.displayNameHint} {...bind('DisplayName')} />
				<Tick label={t.fifo} hint={t.fifoHint} {...bind('fifo')} />
				<SelectOne label={t.encryption} none={t.managed} options={keyOptions} {...bind('KmsMasterKeyId')} />
			</>
		),
		submit: async ({ name, fifo, ...rest }) => {
			const Name = fifo ? name.trim().replace(/(\.fifo)?$/, '.fifo') : name.trim();
			await requireNew(Name, call('sns/GetTopicAttributes', { TopicArn: ownARN('sns', Name) }));
			await call('sns/CreateTopic', { Name, Attributes: { ...rest, FifoTopic: String(fifo) } });
			openDetail(topics, Name);
		},
	});
}

function publish(x: Topic): Action {
	return form({
		name: t.publish,
		initial: { Subject: '', Message: '', MessageGroupId: '' },
		fields: (bind) => (
			<>
				<Text label={t.subject} {...bind('Subject')} />
				<Area label={t.body} {...bind('Message')} required />
				{isFIFO(x) && <Text label={t.group} {...bind('MessageGroupId')} required />}
			</>
		),
		submit: ({ Subject, Message, MessageGroupId }) =>
			call('sns/Publish', {
				TopicArn: x.TopicArn,
				Message,
				...(Subject && { Subject }),
				...(isFIFO(x) && { MessageGroupId, MessageDeduplicationId: `console-${Date.now()}` }),
			}),
	});
}

const protocols = async (): Promise<Option[]> => Object.entries(t.protocols);

function subscribe({ TopicArn }: Topic): Action {
	return form({
		name: t.subscribe,
		initial: { Protocol: 'email', Endpoint: '', raw: false, FilterPolicy: '' },
		fields: (bind, v) => (
			<>
				<SelectOne label={t.protocol} options={protocols} {...bind('Protocol')} />
				<Text label={t.endpoint} hint={t.endpointHint(v.Protocol)} {...bind('Endpoint')} required />
				<Tick label={t.raw} hint={t.rawHint} {...bind('raw')} />
				<Area label={t.filter} {...bind('FilterPolicy')} />
			</>
		),
		submit: ({ Protocol, Endpoint, raw, FilterPolicy }) =>
			call('sns/Subscribe', {
				TopicArn,
				Protocol,
				Endpoint: Protocol === 'sqs' && !Endpoint.includes(':') ? ownARN('sqs', Endpoint.trim()) : Endpoint.trim(),
				Attributes: { RawMessageDelivery: String(raw), FilterPolicy },
			}),
	});
}

// SNS lists a subscription without its ARN until it is confirmed.
const isConfirmed = (s: Subscription) => !!s.SubscriptionArn?.startsWith('arn:');

function Subscriptions({ of }: { of: Topic }) {
	return (
		<Section<Subscription>
			title={t.subscriptions}
			rows={(signal) => every('sns/ListSubscriptionsByTopic', { TopicArn: of.TopicArn }, 'Subscriptions', signal)}
			id={(s) => `${s.Protocol} ${s.Endpoint}`}
			columns={[
				{ name: t.endpoint, value: (s) => s.Endpoint },
				{ name: t.protocol, value: (s) => s.Protocol, wide: true },
				{ name: t.status, value: (s) => (isConfirmed(s) ? t.confirmed : t.pending) },
			]}
			actions={[subscribe(of)]}
			rowActions={(s) => [
				isConfirmed(s) &&
					destructive(t.unsubscribe, t.unsubscribeWarning, () =>
						call('sns/Unsubscribe', { SubscriptionArn: s.SubscriptionArn ?? '' }),
					),
			]}
		/>
	);
}
