import { useEffect, useRef } from 'preact/hooks';
import { decode, lines, send, session } from './api';

// HiveEvent is a change in the cluster, in the form of EventBridge.
export interface HiveEvent {
	id: string;
	'detail-type': string;
	source: string;
	account: string;
	time: string;
	resources: string[];
	detail: Record<string, unknown>;
}

// Listener is told of each change, and of nothing (undefined) when it may have missed some, because the stream has just begun.
type Listener = (e?: HiveEvent) => void;

const listeners = new Set<Listener>();
let stream: AbortController | undefined;

function tellAll(e?: HiveEvent): void {
	for (const tell of [...listeners]) {
		tell(e);
	}
}

async function follow(signal: AbortSignal): Promise<void> {
	for (let wait = 1000; !signal.aborted; wait = Math.min(wait * 2, 30_000)) {
		try {
			const all = session.get()?.operator ? '?all=true' : '';
			const response = await send('GET', `/-/events${all}`, undefined, signal);
			tellAll();
			for await (const line of lines(response)) {
				wait = 1000;
				tellAll(decode<HiveEvent>(line));
			}
		} catch {
			if (signal.aborted || !session.get()?.account) {
				return;
			}
		}
		await new Promise((done) => setTimeout(done, wait));
	}
}

// onEvent tells of changes until the returned function is called. All listeners share one stream.
export function onEvent(tell: Listener): () => void {
	listeners.add(tell);
	if (!stream) {
		stream = new AbortController();
		void follow(stream.signal);
	}
	return () => {
		listeners.delete(tell);
		setTimeout(() => {
			if (listeners.size === 0) {
				stream?.abort();
				stream = undefined;
			}
		}, 1000);
	};
}

// useEvents is onEvent for as long as a component is shown.
export function useEvents(tell: Listener): void {
	const latest = useRef(tell);
	latest.current = tell;
	useEffect(() => onEvent((e) => latest.current(e)), []);
}
