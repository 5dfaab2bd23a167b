import { attempt } from '../lib/api';
import { objects } from '../text';

// Size is what a bucket holds at a time (Unix seconds), with all versions and delete markers.
export interface Size {
	time: number;
	bytes: number;
	count: number;
	accuracy: 'exact' | 'daily' | 'atLeast';
}

const day = 86400_000;

// dailySizes returns CloudWatch's storage metrics, oldest first. It returns none to a user who may not read them.
export async function dailySizes(bucket: string, days: number, signal: AbortSignal): Promise<Size[]> {
	const sum = (Id: string, metric: string) => ({
		Id,
		Expression: `SUM(SEARCH('{AWS/S3,BucketName,StorageType} MetricName="${metric}" BucketName="${bucket}"', 'Average', 86400))`,
	});
	const today = Math.floor(Date.now() / day) * day;
	const out = await attempt(
		'monitoring/GetMetricData',
		{
			StartTime: new Date(today - days * day).toISOString(),
			EndTime: new Date(today + day).toISOString(),
			ScanBy: 'TimestampAscending',
			MetricDataQueries: [sum('size', 'BucketSizeBytes'), sum('objects', 'NumberOfObjects')],
		},
		signal,
	);
	const [size, count] = ['size', 'objects'].map((id) => out?.MetricDataResults?.find((r) => r.Id === id));
	return (count?.Timestamps ?? []).map((t, i) => ({
		time: Date.parse(t) / 1000,
		bytes: size?.Values?.[size.Timestamps?.indexOf(t) ?? -1] ?? 0,
		count: count?.Values?.[i] ?? 0,
		accuracy: 'daily',
	}));
}

// currentSize adds up a bucket that fits in one listing. A larger one has its last daily measurement, if there is one.
export async function currentSize(Bucket: string, signal: AbortSignal): Promise<Size | undefined> {
	const page = await attempt('s3/ListObjectVersions', { Bucket }, signal);
	const listed: Size | undefined = page && {
		time: Date.now() / 1000,
		bytes: (page.Versions ?? []).reduce((sum, v) => sum + (v.Size ?? 0), 0),
		count: (page.Versions?.length ?? 0) + (page.DeleteMarkers?.length ?? 0),
		accuracy: page.IsTruncated ? 'atLeast' : 'exact',
	};
	if (listed?.accuracy === 'exact') {
		return listed;
	}
	const daily = (await dailySizes(Bucket, 2, signal)).at(-1);
	return daily && daily.count > (listed?.count ?? -1) ? daily : listed;
}

// qualified adds to a formatted amount how accurate it is.
export function qualified(size: Size | undefined, amount: string): string {
	return !size ? '–' : size.accuracy === 'exact' ? amount : objects[size.accuracy](amount);
}
