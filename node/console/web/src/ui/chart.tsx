import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';

// Series is a line of a chart: one value for each time, or null where none is known.
export interface Series {
	name: string;
	values: (number | null)[];
}

const lines = ['--line-1', '--line-2', '--line-3', '--line-4'];

const clock = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' });
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

// moment writes a time of the axis: a day where it begins, else the time of day.
function moment(seconds: number): string {
	const at = new Date(seconds * 1000);
	return at.getHours() + at.getMinutes() === 0 ? day.format(at) : clock.format(at);
}

const least = 120; // seconds that are shown at least

// within returns the times that a chart shows: the last ones, and no longer than there are values.
function within(times: number[], span: number): [number, number] {
	const last = times.at(-1) ?? 0;
	return [Math.max(last - span, Math.min(times[0] ?? last, last - least)), last];
}

// Chart shows how numbers change. times are Unix seconds.
export default function Chart({
	label,
	times,
	series,
	unit,
	height = 160,
	most,
	span,
}: {
	label: string;
	times: number[];
	series: Series[];
	unit: (n: number) => string;
	height?: number;
	most?: number; // the top of the scale, if it is fixed
	span?: number; // seconds that it shows at most, up to the last value
}) {
	const place = useRef<HTMLDivElement>(null);
	const latest = useRef({ times, series });
	latest.current = { times, series };
	const names = series.map((s) => s.name).join('\n');
	useEffect(() => {
		const box = place.current as HTMLDivElement;
		const style = getComputedStyle(document.documentElement);
		const colour = (name: string) => style.getPropertyValue(name).trim();
		const axis = {
			stroke: colour('--text-soft'),
			grid: { stroke: colour('--border'), width: 1 },
			ticks: { show: false },
			font: '11px system-ui',
		};
		const plot = new uPlot(
			{
				width: box.clientWidth,
				height,
				series: [
					{},
					...series.map((s, i) => ({
						label: s.name,
						stroke: colour(lines[i % lines.length] ?? ''),
						width: 1.5,
						points: { show: false },
					})),
				],
				axes: [
					{ ...axis, values: (_: uPlot, ticks: number[]) => ticks.map(moment) },
					{ ...axis, size: 64, values: (_: uPlot, ticks: number[]) => ticks.map(unit) },
				],
				scales: {
					x: {
						range: (_, min, max) => (span ? within(latest.current.times, span) : [min, max]),
					},
					y: { range: (_, __, max) => [0, most ?? Math.max(max * 1.1, 0.01)] },
				},
				legend: { show: false },
				cursor: { drag: { x: false, y: false } },
			},
			[times, ...series.map((s) => s.values)],
			box,
		);
		const resize = new ResizeObserver(() => plot.setSize({ width: box.clientWidth, height }));
		resize.observe(box);
		const data = () => plot.setData([latest.current.times, ...latest.current.series.map((s) => s.values)]);
		redraw.current = data;
		return () => {
			resize.disconnect();
			plot.destroy();
		};
	}, [names, height]);
	const redraw = useRef<(() => void) | undefined>(undefined);
	useEffect(() => redraw.current?.(), [times, series]);

	const last = series.map((s) => `${s.name}: ${unit(s.values.findLast((v) => v !== null) ?? 0)}`).join(', ');
	return (
		<div>
			<div class="chart" ref={place} role="img" aria-label={`${label}. ${last}`} />
			{series.length > 1 && (
				<p class="legend" aria-hidden="true">
					{series.map((s) => (
						<span key={s.name}>{s.name}</span>
					))}
				</p>
			)}
		</div>
	);
}
