import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { theme } from '../shell/theme';
import { words } from '../text';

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

// within returns the time range of a chart, which ends at its last value.
function within(times: number[], daily: boolean): [number, number] {
	const least = daily ? 7 * 86400 : 300; // seconds that are shown at least
	const last = times.at(-1) ?? Date.now() / 1000;
	return [Math.min(times[0] ?? last, last - least), last];
}

const font = '11px system-ui';

// axisWidth returns the pixels that the longest label of the value axis needs.
function axisWidth(plot: uPlot, labels: string[] | null): number {
	plot.ctx.save();
	plot.ctx.font = font;
	const widths = (labels ?? []).map((text) => plot.ctx.measureText(text).width);
	plot.ctx.restore();
	return Math.ceil(Math.max(20, ...widths)) + 12;
}

// Ticks are at least a minute apart, because their labels have no seconds.
const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880, 10080, 20160, 43200].map((m) => m * 60);

// Sizes have round labels at powers of two.
const binarySteps = Array.from({ length: 53 }, (_, i) => 2 ** i);

// Chart shows how numbers change. times are Unix seconds.
export default function Chart({
	label,
	times,
	series,
	unit,
	height = 180,
	most,
	daily = false,
}: {
	label: string;
	times: number[];
	series: Series[];
	unit: (n: number) => string;
	height?: number;
	daily?: boolean; // one value for each date
	most?: number; // the top of the scale, if it is fixed
}) {
	const place = useRef<HTMLDivElement>(null);
	const latest = useRef({ times, series });
	latest.current = { times, series };
	const names = series.map((s) => s.name).join('\n');
	useEffect(() => {
		const box = place.current;
		if (!box) {
			return;
		}
		const style = getComputedStyle(document.documentElement);
		const colour = (name: string) => style.getPropertyValue(name).trim();
		const axis = {
			stroke: colour('--text-soft'),
			grid: { stroke: colour('--border'), width: 1 },
			ticks: { show: false },
			font,
			labelFont: font,
			labelSize: 16,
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
						// A value without neighbors has no line.
						points: { size: 5, show: (u: uPlot) => u.data[0].length < 3 },
					})),
				],
				axes: [
					{
						...axis,
						label: daily ? words.day : words.localTime,
						size: 26,
						gap: 9,
						incrs: timeSteps.filter((s) => !daily || s >= 86400),
						values: (_, ticks) => ticks.map(moment),
					},
					{
						...axis,
						label,
						size: axisWidth,
						space: 24,
						...(unit(1024).includes('KiB') ? { incrs: binarySteps } : {}),
						values: (_, ticks) => ticks.map(unit),
					},
				],
				padding: [10, 20, 0, 2],
				scales: {
					x: { range: () => within(latest.current.times, daily) },
					y: { range: (_, __, max) => [0, most ?? Math.max(max * 1.1, 1)] },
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
	}, [names, height, theme.use()]);
	const redraw = useRef<(() => void) | undefined>(undefined);
	useEffect(() => redraw.current?.(), [times, series]);

	const last = series.map((s) => `${s.name}: ${unit(s.values.findLast((v) => v !== null) ?? 0)}`).join(', ');
	return (
		<div>
			<div class="chart" ref={place} role="img" aria-label={`${label}. ${last}`} />
			{times.length === 0 && <p class="quiet">{words.noData}</p>}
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
