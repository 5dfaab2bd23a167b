import { call } from '../lib/api';
import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { instances, resource } from '../text';
import { Card, Loading } from '../ui/basic';
import { Chart } from '../ui/lazy';
import { LoadFailure } from './load';

// MetricChart draws CloudWatch metrics with one unit. A rate is their sum per second.
export interface MetricChart {
	title: string;
	lines: Record<string, string>; // labels by the names of metrics
	stat: 'Average' | 'Maximum' | 'Sum' | 'Rate';
	unit?: (n: number) => string;
}

export const inPercent = (n: number) => `${number(n)}%`;
export const bytesPerSecond = (n: number) => `${bytes(n)}/s`;

interface Props {
	namespace: string;
	dimension: { Name: string; Value: string };
	charts: MetricChart[];
	none?: string; // why there may be no values
	period?: number; // seconds between values
}

const hours = 3;

// MetricCharts shows the last hours of a resource's metrics.
export function MetricCharts({ namespace, dimension, charts, none, period = 60 }: Props) {
	const MetricDataQueries = charts.flatMap(({ lines, stat }) =>
		Object.keys(lines).map((MetricName) => ({
			Id: MetricName.toLowerCase(),
			MetricStat: {
				Metric: { Namespace: namespace, MetricName, Dimensions: [dimension] },
				Period: period,
				Stat: stat === 'Rate' ? 'Sum' : stat,
			},
		})),
	);
	const load = (signal: AbortSignal) => {
		const range = {
			StartTime: new Date(Date.now() - hours * 3600_000).toISOString(),
			EndTime: new Date().toISOString(),
		};
		return call('monitoring/GetMetricData', { ...range, MetricDataQueries }, signal);
	};
	const { data, error } = useLoad(load, [dimension.Value, period], { every: 60_000 });
	if (!data) {
		return error ? <LoadFailure of={error} /> : <Loading />;
	}
	const times = [...new Set(data.MetricDataResults?.flatMap((r) => r.Timestamps ?? []))].sort();
	if (times.length === 0) {
		return (
			<Card title={resource.metrics}>
				<p class="quiet">{none ?? instances.noMetrics(period / 60)}</p>
			</Card>
		);
	}
	const values = (metric: string, { stat }: MetricChart) => {
		const r = data.MetricDataResults?.find((x) => x.Id === metric.toLowerCase());
		const at = new Map(r?.Values?.map((v, i) => [r.Timestamps?.[i], stat === 'Rate' ? v / period : v]));
		return times.map((t) => at.get(t) ?? null);
	};
	return (
		<div class="figures">
			{charts.map((c) => (
				<Card key={c.title} title={c.title}>
					<Chart
						label={c.title}
						times={times.map((t) => Date.parse(t) / 1000)}
						series={Object.entries(c.lines).map(([metric, name]) => ({ name, values: values(metric, c) }))}
						unit={c.unit ?? number}
					/>
				</Card>
			))}
		</div>
	);
}

// single returns a chart of one metric.
export function single(
	title: string,
	metric: string,
	stat: MetricChart['stat'],
	unit?: MetricChart['unit'],
): MetricChart {
	return { title, lines: { [metric]: title }, stat, unit };
}
