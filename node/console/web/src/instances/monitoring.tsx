import { bytesPerSecond, inPercent, type MetricChart, MetricCharts, single } from '../resource/charts';
import { instances as t } from '../text';

const charts: MetricChart[] = [
	single(t.processor, 'CPUUtilization', 'Average', inPercent),
	{ title: t.traffic, lines: { NetworkIn: t.received, NetworkOut: t.sent }, stat: 'Rate', unit: bytesPerSecond },
	{ title: t.disk, lines: { EBSReadBytes: t.read, EBSWriteBytes: t.written }, stat: 'Rate', unit: bytesPerSecond },
];

export function Monitoring({ id, detailed }: { id: string; detailed: boolean }) {
	return (
		<MetricCharts
			namespace="AWS/EC2"
			dimension={{ Name: 'InstanceId', Value: id }}
			charts={charts}
			period={detailed ? 60 : 300}
		/>
	);
}
