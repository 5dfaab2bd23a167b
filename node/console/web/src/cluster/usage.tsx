import { useState } from 'preact/hooks';
import type { DailyUsage } from '../api.gen';
import { operate } from '../lib/api';
import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { Inline, type Option } from '../resource/fields';
import { Section } from '../resource/list';
import { usage as t } from '../text';
import { Card, Failure, Loading } from '../ui/basic';
import { Choice, Text } from '../ui/form';
import { Chart } from '../ui/lazy';
import type { Column } from '../ui/table';
import { startOfDay } from './data';

const stored = ['object_bytes', 'volume_bytes', 'snapshot_bytes', 'other_bytes'] as const;

type Measure = (typeof stored)[number] | 'vcpu_hours' | 'memory_gib_hours';

const daysAgo = (n: number) => new Date(Date.now() - n * 86400_000).toISOString().slice(0, 10);
const sum = (rows: DailyUsage[], of: Measure) => rows.reduce((total, u) => total + u[of], 0);
const nameOf = (u?: DailyUsage) => `${u?.account_name} (${u?.account_id})`;

function column(name: string, value: (days: DailyUsage[]) => number, unit = number): Column<DailyUsage[]> {
	return { name, value, show: (days) => unit(value(days)), right: true };
}

export function Usage() {
	const [from, setFrom] = useState(daysAgo(29));
	const [to, setTo] = useState(daysAgo(0));
	const [account, setAccount] = useState('');
	const load = (signal: AbortSignal) =>
		operate<DailyUsage[]>('GET', `usage?${new URLSearchParams({ from, to })}`, undefined, signal);
	const { data, error } = useLoad(load, [from, to], { every: 60_000 });
	const accounts: Option[] = [['', t.all], ...new Map(data?.map((u) => [u.account_id, nameOf(u)]))];
	const query = new URLSearchParams({ from, to, account });
	return (
		<div class="stack">
			<Card>
				<Inline>
					<Text label={t.from} type="date" value={from} set={setFrom} />
					<Text label={t.to} type="date" value={to} set={setTo} />
					<Choice label={t.account} options={accounts} value={account} set={setAccount} />
				</Inline>
				<p class="row">
					<a class="button plain" href={`/-/operate/v1/usage.csv?${query}`} download="usage.csv">
						{t.download('CSV')}
					</a>
					<a class="button plain" href={`/-/operate/v1/usage?${query}`} download="usage.json">
						{t.download('JSON')}
					</a>
				</p>
			</Card>
			<Failure of={error} />
			{data ? <Report rows={data.filter((u) => !account || u.account_id === account)} /> : !error && <Loading />}
		</div>
	);
}

function Report({ rows }: { rows: DailyUsage[] }) {
	const days = Map.groupBy(rows, (u) => u.day);
	const chart = (title: string, lines: [Measure, string][], unit = number) => (
		<Card title={title}>
			<Chart
				daily
				label={title}
				times={[...days.keys()].map(startOfDay)}
				series={lines.map(([of, name]) => ({ name, values: [...days.values()].map((day) => sum(day, of)) }))}
				unit={unit}
			/>
		</Card>
	);
	return (
		<>
			<div class="figures">
				{chart(t.vcpus, [['vcpu_hours', t.vcpus]])}
				{chart(t.memory, [['memory_gib_hours', t.memory]])}
				{chart(
					t.storage,
					stored.map((of) => [of, t.stored[of]]),
					bytes,
				)}
			</div>
			<Section<DailyUsage[]>
				title={t.byAccount}
				rows={[...Map.groupBy(rows, (u) => u.account_id).values()]}
				id={(all) => all[0]?.account_id ?? ''}
				empty={t.none}
				columns={[
					{ name: t.account, value: (all) => nameOf(all.at(-1)) },
					column(t.vcpus, (all) => sum(all, 'vcpu_hours')),
					column(t.memory, (all) => sum(all, 'memory_gib_hours')),
					...stored.map((of) => column(t.stored[of], (all) => Math.max(...all.map((u) => u[of])), bytes)),
				]}
			/>
		</>
	);
}
