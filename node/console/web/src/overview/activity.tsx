import { useState } from 'preact/hooks';
import { attempt } from '../lib/api';
import { get } from '../lib/doc';
import { type HiveEvent, useEvents } from '../lib/events';
import { ago } from '../lib/format';
import { useLoad } from '../lib/load';
import { overview as words } from '../text';
import { Card, Failure, Loading } from '../ui/basic';

const most = 9;

interface Entry {
	id: string | undefined;
	what: string | undefined;
	subject: string;
	time: string | undefined;
}

// recent returns the account's last changes from the audit trail, or none if the user may not read it.
async function recent(signal: AbortSignal): Promise<Entry[]> {
	const LookupAttributes = [{ AttributeKey: 'ReadOnly', AttributeValue: 'false' }];
	const out = await attempt('cloudtrail/LookupEvents', { LookupAttributes, MaxResults: 50 }, signal);
	return (out?.Events ?? [])
		.filter((e) => !get(JSON.parse(e.CloudTrailEvent ?? '{}'), 'errorCode'))
		.map((e) => ({
			id: e.EventId,
			what: e.EventName,
			subject: [e.Resources?.[0]?.ResourceName, e.Username].filter(Boolean).join(' · '),
			time: e.EventTime,
		}));
}

// Activity lists recent changes, and adds new ones as they happen.
export function Activity() {
	const history = useLoad(recent, []);
	const [live, set] = useState<HiveEvent[]>([]);
	useEvents((e) => e && set((all) => (all.some((x) => x.id === e.id) ? all : [e, ...all].slice(0, most))));
	const list = [
		...live.map((e) => ({ id: e.id, what: e['detail-type'], subject: subject(e), time: e.time })),
		...(history.data ?? []),
	].slice(0, most);
	return (
		<Card title={words.activity} actions={<a href="/access?tab=trail">{words.toTrail}</a>}>
			<Failure of={history.error} />
			{list.length === 0 && (history.loading ? <Loading /> : <p class="quiet">{words.waiting}</p>)}
			<ul class="plain-list feed" aria-live="polite">
				{list.map((e) => (
					<li key={e.id}>
						<span>{e.what}</span>
						<span class="quiet">{e.subject}</span>
						<span class="quiet small">{ago(e.time)}</span>
					</li>
				))}
			</ul>
		</Card>
	);
}

// subject is what an event is about, in a few words.
function subject(e: HiveEvent): string {
	const key = get(e.detail, 'object.key');
	if (key) {
		return `${get(e.detail, 'bucket.name')}/${key}`;
	}
	const name = e.detail.eventName ?? e.resources[0]?.split(/[:/]/).pop() ?? '';
	const state = e.detail.state ?? e.detail.status;
	return [name, typeof state === 'string' ? state : ''].filter(Boolean).join(' · ');
}
