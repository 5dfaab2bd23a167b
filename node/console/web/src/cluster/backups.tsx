import { useState } from 'preact/hooks';
import type { BackupPlan, Progress } from '../api.gen';
import { operate, steps } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { bytes, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { cluster, words } from '../text';
import { Button, Card, Facts, Failure, Loading, Marked, Notice } from '../ui/basic';
import { Form, Text, Tick } from '../ui/form';

export function Backups() {
	const now = useLoad((signal) => operate<BackupPlan>('GET', 'backup', undefined, signal), [], { every: 10_000 });
	const [done, setDone] = useState<string[]>([]);
	const create = useAction(async () => {
		setDone([]);
		await steps<Progress>('POST', 'backups', {}, (s) => setDone((all) => [...all, s.step]));
		noteCommand('hive backup create');
		now.reload();
	});
	const p = now.data;
	if (!p) {
		return now.error ? <Failure of={now.error} /> : <Loading />;
	}
	if (!p.recipient) {
		return (
			<Notice tone="warn">
				<p>
					<Marked text={cluster.noRecipient} />
				</p>
			</Notice>
		);
	}
	return (
		<div class="grid">
			<Card
				title={cluster.backups}
				actions={
					<Button busy={create.busy} disabled={!p.to} onClick={() => void create.run()}>
						{cluster.backupNow}
					</Button>
				}
			>
				<Facts
					rows={[
						[cluster.recipient, <code key="r">{p.recipient}</code>],
						[cluster.last, p.last && `${p.last}, ${bytes(p.size)}, ${time(p.done)}`],
					]}
				/>
				{p.cause && (
					<Notice tone="bad" title={cluster.failed}>
						<p>{p.cause}</p>
					</Notice>
				)}
				<Failure of={create.error} />
				{done.length > 0 && (
					<ul aria-live="polite">
						{done.map((s) => (
							<li key={s}>{s}</li>
						))}
					</ul>
				)}
			</Card>
			<Schedule plan={p} done={now.reload} />
		</div>
	);
}

function Schedule({ plan, done }: { plan: BackupPlan; done: () => void }) {
	const [to, setTo] = useState(plan.to ?? '');
	const [hours, setHours] = useState(String((plan.every ?? 86400) / 3600));
	const [keep, setKeep] = useState(String(plan.keep ?? 14));
	const [data, setData] = useState(plan.data ?? true);
	const save = useAction(async () => {
		const every = Math.round(Number(hours) * 3600);
		await operate('PUT', 'backup', { ...(to === plan.to ? {} : { to: { directory: to } }), every, keep: Number(keep), data });
		noteCommand(`hive backup schedule --to ${quoted(to)} --every ${hours}h --keep ${keep}${data ? ' --data' : ''}`);
		done();
	});
	return (
		<Card title={cluster.schedule}>
			<Form action={words.save} busy={save.busy} error={save.error} send={() => void save.run()}>
				<Text label={cluster.to} hint={<Marked text={cluster.toHint} />} value={to} set={setTo} required />
				<Text label={cluster.every} type="number" min={0} value={hours} set={setHours} required />
				<Text label={cluster.keep} hint={cluster.keepHint} type="number" min={0} value={keep} set={setKeep} required />
				<Tick label={cluster.withData} value={data} set={setData} />
			</Form>
		</Card>
	);
}
