import { Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Drain, Effect, Observed, Progress, Status } from '../api.gen';
import { ApiError, operate, steps } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { bytes, number } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { rate, type Sample, sample } from '../lib/metrics';
import { go } from '../lib/router';
import { cluster } from '../text';
import { Button, Card, Facts, Failure, Loading, Notice, Page, State } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Tick } from '../ui/form';
import { Chart } from '../ui/lazy';
import { roleOf, room } from './nodes';

export function Node({ id }: { id: string }) {
	const now = useLoad(
		async (signal) => {
			const [status, drain] = await Promise.all([
				operate<Status>('GET', 'status?nodes=all', undefined, signal),
				operate<Drain>('GET', `drain?node=${encodeURIComponent(id)}`, undefined, signal),
			]);
			return { status, drain };
		},
		[id],
		{ every: 5000 },
	);
	const [removing, setRemoving] = useState(false);
	const name = id.replace(/^n-/, '');
	const member = now.data?.status.members.find((m) => m.node_id === id);
	const health = now.data?.status.nodes?.find((n) => n.node_id === id);
	return (
		<Page
			title={
				<>
					{name} {member && <State of={member.health} />}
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
					<div class="grid">
						<Card title={cluster.troubles}>
							{!health?.troubles?.length && <p class="quiet">{health?.error ?? cluster.noTroubles}</p>}
							{health?.troubles?.map((t, i) => (
								<Notice key={`${t.kind} ${i}`} tone="warn" title={t.kind}>
									<p>{t.cause || [t.disk, t.volume_id, t.copy, t.peer].filter(Boolean).join(' ')}</p>
								</Notice>
							))}
						</Card>
						<Draining id={id} drain={now.data.drain} done={now.reload} />
					</div>
					{member.health === 'alive' && <Load id={id} />}
				</>
			)}
			{removing && <Remove id={id} close={() => setRemoving(false)} />}
		</Page>
	);
}

function Draining({ id, drain, done }: { id: string; drain: Drain; done: () => void }) {
	const act = useAction(async (undo: boolean) => {
		await operate('POST', 'drain', { node_id: id, undo });
		noteCommand(`hive node ${undo ? 'undrain' : 'drain'} ${id.replace(/^n-/, '')}`);
		done();
	});
	const going = drain.state !== 'in-use';
	return (
		<Card title={cluster.drain}>
			<p class="quiet">{cluster.drainHint}</p>
			<Failure of={act.error ?? (!going && drain.refused ? new ApiError('Refused', drain.refused) : undefined)} />
			{drain.state === 'draining' && <p role="status">{cluster.draining(drain.places, drain.log_copies)}</p>}
			{drain.state === 'drained' && <Notice tone="good">{cluster.drained}</Notice>}
			{going && drain.instances.length > 0 && (
				<>
					<p>{cluster.held}</p>
					<ul>
						{drain.instances.map((i) => (
							<li key={i.instance_id}>
								{i.name || i.instance_id} ({i.account_id})
							</li>
						))}
					</ul>
				</>
			)}
			<div>
				<Button busy={act.busy} disabled={!going && Boolean(drain.refused)} onClick={() => void act.run(going)}>
					{going ? cluster.undrain : cluster.drain}
				</Button>
			</div>
		</Card>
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
			title={`${cluster.remove}: ${id.replace(/^n-/, '')}`}
			action={cluster.remove}
			type={id.replace(/^n-/, '')}
			close={close}
			act={async () => {
				if (effect.data?.refused) {
					throw new ApiError('Refused', effect.data.refused);
				}
				await steps<Progress>('POST', 'change', change, (s) => setStep(s.step));
				noteCommand(`hive node remove ${id.replace(/^n-/, '')}${force ? ' --force' : ''}`);
				go('/cluster');
			}}
		>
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

const kept = 120;

// Load shows what the node's daemon uses, as long as the page is open.
function Load({ id }: { id: string }) {
	const [all, setAll] = useState<Sample[]>([]);
	const now = useLoad(
		async (signal) => {
			const seen = await operate<Observed[]>('GET', 'observe?seconds=0', undefined, signal);
			const next = sample(seen.filter((o) => o.node_id === id));
			setAll((old) => [...old, next].slice(-kept));
		},
		[id],
		{ every: 5000 },
	);
	const times = all.map((s) => s.at / 1000);
	const rates = (name: string, times = 1) =>
		all.map((s, i) => {
			const r = rate(s, all[i - 1], name);
			return r === null ? null : r * times;
		});
	return (
		<div class="grid">
			<Failure of={now.error} />
			<Card title={cluster.process}>
				<Chart
					label={cluster.process}
					times={times}
					span={600}
					series={[{ name: cluster.process, values: rates('hive_process_cpu_seconds_total', 100) }]}
					unit={(n) => `${Math.round(n)}%`}
				/>
			</Card>
			<Card title={cluster.memory}>
				<Chart
					label={cluster.memory}
					times={times}
					span={600}
					series={[{ name: cluster.memory, values: all.map((s) => s.nodes[id]?.hive_process_resident_bytes ?? null) }]}
					unit={bytes}
				/>
			</Card>
			<Card title={cluster.requests}>
				<Chart
					label={cluster.requests}
					times={times}
					span={600}
					series={[{ name: cluster.requests, values: rates('hive_api_requests_total') }]}
					unit={(n) => `${number(n)}/s`}
				/>
			</Card>
		</div>
	);
}
