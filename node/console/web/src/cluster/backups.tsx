import { useState } from 'preact/hooks';
import type { BackupPlan, Progress } from '../api.gen';
import { operate, steps } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { bytes, time } from '../lib/format';
import { useAction } from '../lib/load';
import { type Action, ActionButtons, form } from '../resource/action';
import { Decimal } from '../resource/fields';
import { useResource } from '../resource/load';
import { cluster, words } from '../text';
import { Button, Card, Facts, Failure, Loading, Marked, Notice } from '../ui/basic';
import { Form, Text, Tick } from '../ui/form';

export function Backups() {
	const now = useResource((signal) => operate<BackupPlan>('GET', 'backup', undefined, signal), true);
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
			<Card title={cluster.backups} actions={<ActionButtons actions={[setRecipient()]} />}>
				<Notice tone="warn">
					<p>
						<Marked text={cluster.noRecipient} />
					</p>
				</Notice>
			</Card>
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
				{p.to && !p.data && (
					<Notice tone="warn">
						<p>{cluster.withoutData}</p>
					</Notice>
				)}
				{p.key_untested && (
					<Notice tone="warn">
						<p>
							<Marked text={cluster.untestedKey} />
						</p>
					</Notice>
				)}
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

function setRecipient(): Action {
	return form({
		name: cluster.setRecipient,
		initial: { key: '' },
		fields: (bind) => (
			<Text label={cluster.recipient} hint={cluster.recipientHint} placeholder="age1…" {...bind('key')} required />
		),
		submit: async (v) => {
			const recipient = v.key.trim();
			await operate('PUT', 'backup/recipient', { recipient });
			noteCommand(`hive backup key --recipient ${quoted(recipient)}`);
		},
	});
}

function Schedule({ plan, done }: { plan: BackupPlan; done: () => void }) {
	const [to, setTo] = useState(plan.to ?? '');
	// A saved plan omits 0 and false, so the suggestions apply only to the first one.
	const initial = plan.to ? plan : { every: 86400, keep: 14, data: true };
	const [hours, setHours] = useState(String((initial.every ?? 0) / 3600));
	const [keep, setKeep] = useState(String(initial.keep ?? 0));
	const [data, setData] = useState(initial.data ?? false);
	const save = useAction(async () => {
		const every = Math.round(Number(hours) * 3600);
		await operate('PUT', 'backup', { ...(to === plan.to ? {} : { to: { directory: to } }), every, keep: Number(keep), data });
		noteCommand(`hive backup schedule --to ${quoted(to)} --every ${hours}h --keep ${keep}${data ? ' --data' : ' --data=false'}`);
		done();
	});
	return (
		<Card title={cluster.schedule}>
			<Form action={words.save} busy={save.busy} error={save.error} send={() => void save.run()}>
				<Text label={cluster.to} hint={<Marked text={cluster.toHint} />} value={to} set={setTo} required />
				<Decimal label={cluster.every} value={hours} set={setHours} />
				<Text label={cluster.keep} hint={cluster.keepHint} type="number" min={0} value={keep} set={setKeep} required />
				<Tick label={cluster.withData} value={data} set={setData} />
			</Form>
		</Card>
	);
}
