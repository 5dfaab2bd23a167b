// A subscription delivers to a queue only if the queue's policy allows that.
import { call, every } from '../lib/api';
import { except } from '../lib/changes';
import { type Doc, docs } from '../lib/doc';
import { harmless } from '../resource/action';
import { inBatches } from '../resource/load';
import type { Obstacle } from '../resource/obstacles';
import { connectivity as t } from '../text';

const Service = 'sns.amazonaws.com';

async function policyOf(QueueUrl: string, signal?: AbortSignal) {
	const { Attributes } = await call('sqs/GetQueueAttributes', { QueueUrl, AttributeNames: ['Policy'] }, signal);
	const policy: Doc = JSON.parse(Attributes?.Policy || '{"Version": "2012-10-17"}');
	return { ...policy, Statement: docs([policy.Statement].flat()) };
}

// mayAllow is false only if a statement is clearly about another principal or other topics.
function mayAllow({ Effect, Principal = '*', Condition = {} }: Doc, topic: string): boolean {
	const sources = JSON.stringify(Condition).match(/arn:[^"]+/g);
	const who = JSON.stringify(Principal);
	return (
		Effect === 'Allow' &&
		(who.includes(Service) || who.includes('"*"')) &&
		(sources?.some((s) => s === topic || /[*?]/.test(s)) ?? true)
	);
}

export async function closedQueues(TopicArn: string, signal: AbortSignal): Promise<Obstacle[]> {
	const all = await every('sns/ListSubscriptionsByTopic', { TopicArn }, 'Subscriptions', signal);
	const check = async (Resource = ''): Promise<Obstacle[]> => {
		const QueueUrl = Resource.replace(/.*:/, '');
		const policy = await policyOf(QueueUrl, signal).catch(except(/NonExistentQueue|QueueDoesNotExist/));
		const fix = harmless(t.allowDelivery, t.deliveryEffect, async () => {
			const now = await policyOf(QueueUrl);
			const Condition = { ArnEquals: { 'aws:SourceArn': TopicArn } };
			now.Statement.push({ Effect: 'Allow', Principal: { Service }, Action: 'sqs:SendMessage', Resource, Condition });
			await call('sqs/SetQueueAttributes', { QueueUrl, Attributes: { Policy: JSON.stringify(now) } });
		});
		return !policy || policy.Statement.some((s) => mayAllow(s, TopicArn))
			? []
			: [{ problem: t.queueClosed(QueueUrl), fix }];
	};
	return (
		await inBatches(
			all.filter((s) => s.Protocol === 'sqs').map((s) => s.Endpoint),
			check,
		)
	).flat();
}
