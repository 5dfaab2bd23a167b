import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { objects } from '../text';
import { Card, Failure, Loading } from '../ui/basic';
import { Chart } from '../ui/lazy';
import { currentSize, dailySizes, qualified } from './size';

const days = 90;

// Usage shows how much the bucket has held over time.
export function Usage({ bucket }: { bucket: string }) {
	const sizes = useLoad((signal) => Promise.all([dailySizes(bucket, days, signal), currentSize(bucket, signal)]), [bucket]);
	if (!sizes.data) {
		return sizes.error ? <Failure of={sizes.error} /> : <Loading />;
	}
	const [daily, now] = sizes.data;
	const history = now?.accuracy === 'exact' ? [...daily, now] : daily;
	const chart = (name: string, of: 'bytes' | 'count', unit: (n: number) => string) => (
		<Card title={`${name}: ${qualified(now, unit(now?.[of] ?? 0))}`}>
			<Chart
				label={name}
				times={history.map((s) => s.time)}
				series={[{ name, values: history.map((s) => s[of]) }]}
				unit={unit}
				height={220}
			/>
		</Card>
	);
	return (
		<>
			{chart(objects.bytesStored, 'bytes', bytes)}
			{chart(objects.objectsStored, 'count', (n) => (Number.isInteger(n) ? number(n) : ''))}
			<p class="quiet">{objects.usageHint}</p>
		</>
	);
}
