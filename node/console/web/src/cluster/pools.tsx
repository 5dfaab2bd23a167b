import type { AddressPool } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { number } from '../lib/format';
import { type Action, destructive, form } from '../resource/action';
import { Inline, type Option, SelectOne } from '../resource/fields';
import { Section } from '../resource/list';
import type { Loader } from '../resource/load';
import { cluster, pools as t } from '../text';
import { Empty } from '../ui/basic';
import { Text, Tick } from '../ui/form';
import { listMembers, listPools, nodeName } from './data';

// Pools lists the ranges from which all accounts get public IP addresses.
export function Pools() {
	return (
		<Section<AddressPool>
			title={t.title}
			rows={listPools}
			id={(p) => p.range}
			empty={
				<Empty title={t.none}>
					<p>{t.about}</p>
				</Empty>
			}
			columns={[
				{ name: t.range, value: (p) => p.range },
				{ name: cluster.used, value: (p) => t.usage(number(p.used), number(p.size)) },
				{
					name: t.purpose,
					value: (p) => (p.vpc_bits ? t.forVPCs(p.vpc_bits) : p.elastic ? t.elasticOnly : t.forAll),
					wide: true,
				},
				{ name: cluster.zone, value: (p) => p.zone ?? t.all, wide: true },
				{ name: cluster.node, value: (p) => (p.node ? nodeName(p.node) : t.all), wide: true },
				{ name: t.interface, value: (p) => p.interface ?? t.all, wide: true },
			]}
			actions={[add()]}
			rowActions={({ range }) => [
				destructive(t.remove, t.removeWarning(range), async () => {
					await operate('DELETE', `network/pools?range=${encodeURIComponent(range)}`);
					noteCommand(`hive network pool remove ${range}`);
				}),
			]}
		/>
	);
}

const zoneOptions: Loader<Option[]> = async (signal) =>
	[...new Set((await listMembers(signal)).map((m) => m.zone))].map((zone) => [zone, zone]);

const nodeOptions: Loader<Option[]> = async (signal) => (await listMembers(signal)).map((m) => [m.node_id, nodeName(m.node_id)]);

function add(): Action {
	return form({
		name: t.add,
		initial: { range: '', zone: '', node: '', interface: '', elastic: false },
		fields: (bind) => (
			<>
				<Text label={t.range} hint={t.rangeHint} {...bind('range')} required />
				<Inline>
					<SelectOne label={cluster.zone} none={t.all} options={zoneOptions} {...bind('zone')} />
					<SelectOne label={cluster.node} none={t.all} options={nodeOptions} {...bind('node')} />
				</Inline>
				<Text label={t.interface} hint={t.interfaceHint} {...bind('interface')} />
				<Tick label={t.elasticOnly} hint={t.elasticHint} {...bind('elastic')} />
			</>
		),
		submit: async (v) => {
			const pool = await operate<AddressPool>('POST', 'network/pools', { ...v, range: v.range.trim() });
			const flags = (['zone', 'node', 'interface'] as const).map((f) => v[f] && ` --${f} ${quoted(v[f])}`).join('');
			noteCommand(`hive network pool add ${pool.range}${flags}${v.elastic ? ' --elastic-only' : ''}`);
		},
	});
}
