import { Trash2 } from 'lucide-preact';
import { useRef, useState } from 'preact/hooks';
import type { Drain, Effect, NodeDisk, Observed, Progress, Status } from '../api.gen';
import { ApiError, operate, steps } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { bytes, number } from '../lib/format';
import { useLoad } from '../lib/load';
import { rate, type Sample, sample, total, traffic } from '../lib/metrics';
import { go } from '../lib/router';
import { stateColumn } from '../resource/columns';
import { Section } from '../resource/list';
import { useResource } from '../resource/load';
import { cluster } from '../text';
import { Button, Card, Facts, Failure, Loading, Notice, Page, State } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Tick } from '../ui/form';
import { Chart } from '../ui/lazy';
import { nodeName } from './data';
import { Maintenance } from './maintenance';
import { roleOf, room } from './nodes';

export function Node({ id }: { id: string }) {
	const now = useResource(async (signal) => {
		const [status, drain] = await Promise.all([
			operate<Status>('GET', 'status?nodes=all', undefined, signal),
			operate<Drain>('GET', `drain?node=${encodeURIComponent(id)}`, undefined, signal),
		]);
		return { status, drain };
	}, true);
	const [removing, setRemoving] = useState(false);
	const name = nodeName(id);
	const member = now.data?.status.members.find((m) => m.node_id === id);
	const health = now.data?.status.nodes?.find((n) => n.node_id === id);
	return (
		<Page
			title={
				<>
					{name} {member && <State of={member.health} />} {member?.use && <State of={member.use} />}
				</>
			}
			trail={[[cluster.title, '/cluster']]}
			actions={
				<Button icon={Trash2} onClick={() => setRemoving(true)}>
					{cluster.remove}
				</Button>
			}
		>
			<Failure of={now.error} />
			{!now.data && now.loading && <Loading />}
			{member && now.data && (
				<>
					<Card>
						<Facts
							rows={[
								[cluster.role, roleOf(member)],
								[cluster.zone, member.zone],
								[cluster.address, member.addr],
								[cluster.version, member.version],
								[cluster.caps, member.caps.join(', ')],
								[cluster.disk, room(health?.disk)],
								[cluster.leads, now.data.drain.leads.join(', ')],
								[cluster.votes, now.data.drain.votes.join(', ')],
								[cluster.places, number(now.data.drain.places)],
							]}
						/>
					</Card>
					{health?.disks && <Disks all={health.disks} />}
					<Maintenance member={member} drain={now.data.drain} />
					<Card title={cluster.troubles}>
						{!health?.troubles?.length && <p class="quiet">{health?.error ?? cluster.noTroubles}</p>}
						{health?.troubles?.map((t, i) => (
							<Notice key={`${t.kind} ${i}`} tone="warn" title={t.kind}>
								<p>{t.cause || [t.disk, t.volume_id, t.copy, t.peer].filter(Boolean).join(' ')}</p>
							</Notice>
						))}
					</Card>
					{member.health === 'alive' && <Load id={id} />}
				</>
			)}
			{removing && <Remove id={id} close={() => setRemoving(false)} />}
		</Page>
	);
}

function Disks({ all }: { all: NodeDisk[] }) {
	return (
		<Section<NodeDisk>
			title={cluster.disks}
			rows={all}
			id={(d) => d.dir}
			columns={[
				{ name: cluster.directory, value: (d) => d.dir },
				stateColumn((d: NodeDisk) => d.state),
				{ name: cluster.shards, value: (d) => d.shards, show: (d) => bytes(d.shards), right: true },
				{ name: cluster.space, value: (d) => d.free, show: (d) => d.cause ?? room(d) },
			]}
		/>
	);
}

// Remove tells what the removal of a node does before it is done.
function Remove({ id, close }: { id: string; close: () => void }) {
	const [force, setForce] = useState(false);
	const [step, setStep] = useState('');
	const change = { action: 'remove-node', node_id: id, force };
	const effect = useLoad((signal) => operate<Effect>('POST', 'change', { ...change, dry_run: true }, signal), [force]);
	return (
		<Confirm
			title={`${cluster.remove}: ${nodeName(id)}`}
			action={cluster.remove}
			type={nodeName(id)}
			close={close}
			act={async () => {
				if (effect.data?.refused) {
					throw new ApiError('Refused', effect.data.refused);
				}
				await steps<Progress>('POST', 'change', change, (s) => setStep(s.step));
				noteCommand(`hive node remove ${nodeName(id)}${force ? ' --force' : ''}`);
				go('/cluster');
			}}
		>
			{effect.loading && <Loading />}
			<Failure of={effect.error} />
			<ul>
				{effect.data?.lines.map((l) => (
					<li key={l}>{l}</li>
				))}
			</ul>
			{effect.data?.refused && <Notice tone="bad">{effect.data.refused}</Notice>}
			<Tick label={cluster.force} value={force} set={setForce} />
			{step && <p role="status">{step}</p>}
		</Confirm>
	);
}

// Load shows the node's API traffic of the last hour, and what its daemon uses now.
function Load({ id }: { id: string }) {
	const previous = useRef<Sample | undefined>(undefined);
	const { data, error } = useResource(async (signal) => {
		const all = await operate<Observed[]>('GET', 'observe?seconds=0', undefined, signal);
		const own = all.filter((o) => o.node_id === id);
		const now = sample(own);
		const cpu = rate(now, previous.current, 'hive_process_cpu_seconds_total');
		previous.current = now;
		return { cpu, memory: total(now, 'hive_process_resident_bytes'), history: traffic(own) };
	}, true);
	return (
		<Card title={cluster.daemon}>
			<Failure of={error} />
			{data && (
				<>
					<Facts
						rows={[
							[cluster.memory, bytes(data.memory)],
							[cluster.process, data.cpu !== null && `${Math.round(data.cpu * 100)}%`],
						]}
					/>
					<Chart
						label={cluster.requests}
						times={data.history.map((p) => p.time)}
						series={[{ name: cluster.requests, values: data.history.map((p) => p.requests) }]}
						unit={number}
					/>
				</>
			)}
		</Card>
	);
}
