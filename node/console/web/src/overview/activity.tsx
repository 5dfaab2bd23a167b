import { useState } from 'preact/hooks';
import { type HiveEvent, useEvents } from '../lib/events';
import { ago } from '../lib/format';
import { overview as words } from '../text';
import { Card } from '../ui/basic';

const most = 9;

// Activity lists changes as they happen.
export function Activity() {
	const [list, set] = useState<HiveEvent[]>([]);
	useEvents((e) => e && set((all) => (all.some((x) => x.id === e.id) ? all : [e, ...all].slice(0, most))));
	return (
		<Card title={words.activity}>
			{list.length === 0 && <p class="quiet">{words.waiting}</p>}
			<ul class="plain-list feed" aria-live="polite">
				{list.map((e) => (
					<li key={e.id}>
						<span>{e['detail-type']}</span>
						<span class="quiet">{subject(e)}</span>
						<span class="quiet small">{ago(e.time)}</span>
					</li>
				))}
			</ul>
		</Card>
	);
}

// subject is what an event is about, in a few words.
function subject(e: HiveEvent): string {
	const { object, bucket, eventName } = e.detail as { object?: { key?: string }; bucket?: { name?: string }; eventName?: string };
	if (object?.key) {
		return `${bucket?.name}/${object.key}`;
	}
	const name = eventName ?? e.resources[0]?.split(/[:/]/).pop() ?? '';
	const state = e.detail.state ?? e.detail.status;
	return [name, typeof state === 'string' ? state : ''].filter(Boolean).join(' · ');
}
