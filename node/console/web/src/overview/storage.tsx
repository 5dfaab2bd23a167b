import type { Capacity } from '../api.gen';
import { startOfDay } from '../cluster/data';
import { operate } from '../lib/api';
import { bytes, percent } from '../lib/format';
import { useLoad } from '../lib/load';
import { overview as t } from '../text';
import { Failure, Meter } from '../ui/basic';
import { Chart } from '../ui/lazy';

const used = (c: Capacity) => c.usable_bytes - c.free_bytes;

// Storage shows the usable space, and where the last 30 days lead.
export function Storage({ now }: { now: Capacity }) {
	const { data, error } = useLoad((signal) => operate<Capacity[]>('GET', 'capacity', undefined, signal), []);
	const history = data?.slice(-30) ?? [];
	const times = history.map((c) => startOfDay(c.day ?? ''));
	const days = ((times.at(-1) ?? 0) - (times[0] ?? 0)) / 86400;
	const growth = (used(now) - used(history[0] ?? now)) / days;
	return (
		<>
			<p>{t.storageOf(bytes(now.free_bytes), bytes(now.usable_bytes))}</p>
			<Meter value={percent(used(now), now.usable_bytes)} label={t.storage} />
			<Failure of={error} />
			{data && days === 0 && <p class="quiet">{t.noTrend}</p>}
			{days > 0 && (
				<>
					<p class="quiet">{growth > 0 ? t.growing(bytes(growth), Math.ceil(now.free_bytes / growth)) : t.notGrowing}</p>
					<Chart
						daily
						height={120}
						label={t.usedSpace}
						times={times}
						series={[{ name: t.usedSpace, values: history.map(used) }]}
						unit={bytes}
					/>
				</>
			)}
		</>
	);
}
