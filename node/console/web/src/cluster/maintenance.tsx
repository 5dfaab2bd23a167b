import type { Drain, DrainInstance, Member } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { type Action, ActionButtons, type Actions, destructive, form, harmless } from '../resource/action';
import { List } from '../resource/list';
import { cluster, resource, maintenance as t, words } from '../text';
import { Card, Marked, Notice } from '../ui/basic';
import { Tick } from '../ui/form';
import { nodeName } from './data';

const otherZones = 'instances.other-zones';

function cordon(id: string, undo: boolean): Action {
	return harmless(undo ? t.uncordon : t.cordon, undo ? t.uncordonEffect : t.cordonEffect, async () => {
		await operate('POST', 'cordon', { node_id: id, undo });
		noteCommand(`hive node ${undo ? 'uncordon' : 'cordon'} ${nodeName(id)}`);
	});
}

function startDrain(name: string, id: string, instancesOnly: boolean): Action {
	return form({
		name,
		initial: { stop: false },
		fields: (bind) => (
			<>
				<p>{instancesOnly ? t.startEffect : t.drainEffect}</p>
				<Tick label={t.stop} hint={t.stopHint} {...bind('stop')} />
			</>
		),
		submit: ({ stop }) => requestDrain(id, instancesOnly, stop),
	});
}

async function requestDrain(id: string, instancesOnly: boolean, stop: boolean): Promise<void> {
	await operate('POST', 'drain', { node_id: id, instances_only: instancesOnly, stop });
	noteCommand(`hive node drain ${nodeName(id)}${instancesOnly ? ' --instances-only' : ''}${stop ? ' --stop' : ''}`);
}

function actionsOf({ node_id: id, use }: Member, drain: Drain): Actions {
	if (drain.state === 'in-use') {
		return [startDrain(t.start, id, true), cordon(id, use === 'cordoned'), !drain.refused && startDrain(t.drain, id, false)];
	}
	return [
		harmless(t.undrain, t.undrainEffect, async () => {
			await operate('POST', 'drain', { node_id: id, undo: true });
			noteCommand(`hive node undrain ${nodeName(id)}`);
		}),
		drain.instances.some((i) => i.why) &&
			destructive(t.restart, t.stopHint, () => requestDrain(id, drain.instances_only ?? false, true)),
	];
}

function Progress({ member, drain }: { member: Member; drain: Drain }) {
	switch (drain.state) {
		case 'draining':
			return <Notice>{drain.instances_only ? t.migrating : t.draining(drain.places, drain.log_copies)}</Notice>;
		case 'held':
			return <Notice tone="warn">{drain.instances.length ? t.held : t.heldByVolumes(drain.volumes)}</Notice>;
		case 'drained':
			return <Notice tone="good">{drain.instances_only ? t.ready : t.drained}</Notice>;
		default:
			return <p>{member.use === 'cordoned' ? t.cordoned : t.inService}</p>;
	}
}

// Maintenance takes a node out of service and back. Moving only its instances works even where the other nodes cannot
// take over its data, as in a cluster of three.
export function Maintenance({ member, drain }: { member: Member; drain: Drain }) {
	return (
		<Card title={t.title} actions={<ActionButtons actions={actionsOf(member, drain)} />}>
			<Progress member={member} drain={drain} />
			{drain.instances.some((i) => i.why?.includes(otherZones)) && (
				<p>
					<a href={`/cluster?tab=settings&row=${otherZones}`}>{t.otherZones(otherZones)}</a>
				</p>
			)}
			{drain.refused && (
				<p class="hint">
					<Marked text={t.cannotDrain(drain.refused)} />
				</p>
			)}
			{drain.instances.length > 0 && (
				<List<DrainInstance>
					title={cluster.instances}
					rows={drain.instances}
					id={(i) => i.instance_id}
					columns={[
						{ name: resource.instance, value: (i) => i.instance_id },
						{ name: words.name, value: (i) => i.name },
						{ name: cluster.account, value: (i) => i.account_id, wide: true },
						{ name: resource.details, value: (i) => i.why },
					]}
				/>
			)}
		</Card>
	);
}
