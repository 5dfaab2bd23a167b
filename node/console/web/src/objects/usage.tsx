import { call } from '../lib/api';
import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { objects } from '../text';
import { Card, Empty, Failure, Loading } from '../ui/basic';
import { Chart } from '../ui/lazy';

const days = 90;

// Usage shows how much the bucket has held over time.
export function Usage({ bucket }: { bucket: string }) {
	const history = useLoad(
		async (signal) => {
			const metric = (Id: string, MetricName: string, StorageType: string) => ({
				Id,
				MetricStat: {
					Metric: {
						Namespace: 'AWS/S3',
						MetricName,
						Dimensions: [
							{ Name: 'BucketName', Value: bucket },
							{ Name: 'StorageType', Value: StorageType },
						],
					},
					Period: 86400,
					Stat: 'Average',
				},
			});
			const now = Date.now();
			const out = await call(
				'monitoring/GetMetricData',
				{
					StartTime: new Date(now - days * 86400_000).toISOString(),
					EndTime: new Date(now + 86400_000).toISOString(),
					ScanBy: 'TimestampAscending',
					MetricDataQueries: [
						metric('size', 'BucketSizeBytes', 'StandardStorage'),
						metric('count', 'NumberOfObjects', 'AllStorageTypes'),
					],
				},
				signal,
			);
			return (out.MetricDataResults ?? []).map((r) => ({
				times: (r.Timestamps ?? []).map((t) => Date.parse(t) / 1000),
				values: r.Values ?? [],
			}));
		},
		[bucket],
	);
	const [size, count] = history.data ?? [];
	if (!size || !count) {
		return history.error ? <Failure of={history.error} /> : <Loading />;
	}
	if (size.times.length === 0) {
		return <Empty title={objects.noUsage} />;
	}
	return (
		<div class="grid">
			<Card title={objects.bytesStored}>
				<Chart
					label={objects.bytesStored}
					times={size.times}
					series={[{ name: objects.bytesStored, values: size.values }]}
					unit={bytes}
				/>
				<p class="quiet">{objects.usageHint}</p>
			</Card>
			<Card title={objects.objectsStored}>
				<Chart
					label={objects.objectsStored}
					times={count.times}
					series={[{ name: objects.objectsStored, values: count.values }]}
					unit={number}
				/>
			</Card>
		</div>
	);
}
