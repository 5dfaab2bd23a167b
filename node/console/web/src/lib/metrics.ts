import type { Observed, TrafficPoint } from '../api.gen';

// Sample is what the nodes measured at one moment: sums by the name of the metric.
export interface Sample {
	at: number; // ms
	nodes: Record<string, Record<string, number>>;
}

// sample reads the pages for Prometheus. It adds up all lines of a metric, whatever their labels are.
export function sample(observed: Observed[]): Sample {
	const nodes: Sample['nodes'] = {};
	for (const node of observed) {
		const sums: Record<string, number> = {};
		for (const line of (node.metrics ?? '').split('\n')) {
			const name = line.match(/^[a-z_]+/)?.[0];
			const value = Number(line.slice(line.lastIndexOf(' ') + 1));
			if (name && !Number.isNaN(value)) {
				sums[name] = (sums[name] ?? 0) + value;
			}
		}
		nodes[node.node_id] = sums;
	}
	return { at: Date.now(), nodes };
}

// total adds up a gauge of all nodes.
export function total(s: Sample | undefined, name: string): number {
	return Object.values(s?.nodes ?? {}).reduce((sum, node) => sum + (node[name] ?? 0), 0);
}

// rate is how much a counter of all nodes has grown a second. One that has fallen began anew with its process.
export function rate(now: Sample, before: Sample | undefined, name: string): number | null {
	const seconds = (now.at - (before?.at ?? now.at)) / 1000;
	if (!before || seconds <= 0) {
		return null;
	}
	let grown = 0;
	for (const [id, node] of Object.entries(now.nodes)) {
		const old = before.nodes[id]?.[name];
		if (old !== undefined) {
			const value = node[name] ?? 0;
			grown += value >= old ? value - old : value;
		}
	}
	return grown / seconds;
}

// traffic adds up the history of API traffic that the nodes keep, oldest first.
export function traffic(observed: Observed[]): TrafficPoint[] {
	const sums = new Map<number, TrafficPoint>();
	for (const p of observed.flatMap((node) => node.traffic ?? [])) {
		const sum = sums.get(p.time);
		sums.set(p.time, {
			time: p.time,
			requests: p.requests + (sum?.requests ?? 0),
			received_bytes: p.received_bytes + (sum?.received_bytes ?? 0),
			sent_bytes: p.sent_bytes + (sum?.sent_bytes ?? 0),
		});
	}
	return [...sums.values()].sort((a, b) => a.time - b.time);
}
