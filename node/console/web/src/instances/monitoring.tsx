import { call } from '../lib/api';
import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { instances } from '../text';
import { Card, Empty, Failure, Loading } from '../ui/basic';
import { Chart } from '../ui/lazy';

const hours = 3;

// The metrics of an instance. Those of CloudWatch that count bytes are sums over a period.
const metrics = ['CPUUtilization', 'NetworkIn', 'NetworkOut', 'EBSReadBytes', 'EBSWriteBytes'] as const;

export function Monitoring({ id, detailed }: { id: string; detailed: boolean }) {
	const period = detailed ? 60 : 300; // seconds between values
	const values = useLoad(
		async (signal) => {
			const out = await call(
				'monitoring/GetMetricData',
				{
					StartTime: new Date(Date.now() - hours * 3600_000).toISOString(),
					EndTime: new Date().toISOString(),
					ScanBy: 'TimestampAscending',
					MetricDataQueries: metrics.map((MetricName) => ({
						Id: MetricName.toLowerCase(),
						MetricStat: {
							Metric: { Namespace: 'AWS/EC2', MetricName, Dimensions: [{ Name: 'InstanceId', Value: id }] },
							Period: period,
							Stat: MetricName === 'CPUUtilization' ? 'Average' : 'Sum',
						},
					})),
				},
				signal,
			);
			const times = [...new Set((out.MetricDataResults ?? []).flatMap((r) => r.Timestamps ?? []))].sort();
			const line = (name: string) => {
				const r = out.MetricDataResults?.find((x) => x.Id === name.toLowerCase());
				const at = new Map((r?.Timestamps ?? []).map((t, i) => [t, r?.Values?.[i] ?? null]));
				return times.map((t) => at.get(t) ?? null);
			};
			return { times: times.map((t) => Date.parse(t) / 1000), lines: Object.fromEntries(metrics.map((m) => [m, line(m)])) };
		},
		[id, period],
		{ every: 60_000 },
	);
	if (!values.data) {
		return values.error ? <Failure of={values.error} /> : <Loading />;
	}
	const { times, lines } = values.data;
	if (times.length === 0) {
		return <Empty title={instances.noMetrics(period / 60)} />;
	}
	const rate = (name: string) => (lines[name] ?? []).map((v) => (v === null ? null : v / period));
	const perSecond = (n: number) => `${bytes(n)}/s`;
	const common = { times, span: hours * 3600 };
	return (
		<div class="stack">
			<Card title={instances.processor}>
				<Chart
					{...common}
					label={instances.processor}
					series={[{ name: instances.processor, values: lines.CPUUtilization ?? [] }]}
					unit={(n) => `${number(n)}%`}
				/>
			</Card>
			<Card title={instances.traffic}>
				<Chart
					{...common}
					label={instances.traffic}
					series={[
						{ name: instances.received, values: rate('NetworkIn') },
						{ name: instances.sent, values: rate('NetworkOut') },
					]}
					unit={perSecond}
				/>
			</Card>
			<Card title={instances.disk}>
				<Chart
					{...common}
					label={instances.disk}
					series={[
						{ name: instances.read, values: rate('EBSReadBytes') },
						{ name: instances.written, values: rate('EBSWriteBytes') },
					]}
					unit={perSecond}
				/>
			</Card>
		</div>
	);
}
