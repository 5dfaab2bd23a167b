import { useState } from 'preact/hooks';
import type { BackupContent, BackupSource, RestoreJob, RestoreRequest, SavedResource } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { bytes, time } from '../lib/format';
import { useLoad } from '../lib/load';
import { type Action, ActionButtons, form, harmless } from '../resource/action';
import { stacked, stateColumn } from '../resource/columns';
import { List, Section } from '../resource/list';
import { restore as t, words } from '../text';
import { Button, Card, Failure, Loading, Notice } from '../ui/basic';
import { Choice, Text, Tick } from '../ui/form';

interface Place {
	source: BackupSource;
	path?: string;
	after?: string;
}

const browse = (place: Place, signal?: AbortSignal) => operate<BackupContent>('POST', 'backup/browse', place, signal);

// Restores keeps the backup key only in its state, so leaving the page forgets it.
export function Restores() {
	const [place, setPlace] = useState<Place>();
	const open = form({
		name: t.browse,
		initial: { key: '', directory: '', at: '' },
		fields: (bind) => (
			<>
				<Text label={t.key} hint={t.keyHint} type="password" {...bind('key')} required />
				<Text label={t.directory} hint={t.directoryHint} {...bind('directory')} />
				<Text label={t.time} hint={t.timeHint} type="datetime-local" {...bind('at')} />
			</>
		),
		submit: async ({ key, directory, at }) => {
			const source = {
				key: key.match(/AGE-SECRET-KEY-\w+/)?.[0] ?? key, // a pasted file has lost its line breaks
				...(directory && { from: { directory } }),
				...(at && { time: new Date(at).toISOString() }),
			};
			setPlace({ source: { ...source, backup: (await browse({ source })).backup } });
		},
	});
	return (
		<>
			<Card title={t.title} actions={<ActionButtons actions={[open]} />}>
				{place ? <Content place={place} go={setPlace} /> : <p class="quiet">{t.about}</p>}
			</Card>
			<Jobs />
		</>
	);
}

function Content({ place, go }: { place: Place; go: (to: Place) => void }) {
	const { source, path = '' } = place;
	const { data, error } = useLoad((signal) => browse(place, signal), [place]);
	if (!data) {
		return error ? <Failure of={error} /> : <Loading />;
	}
	const name = (x: SavedResource) => (x.name ? `${x.name} (${x.id})` : x.id);
	const link = (x: SavedResource) => (
		<button type="button" class="link" onClick={() => go({ source, path: x.id })}>
			{x.id}
		</button>
	);
	return (
		<>
			<Choice
				label={t.backup}
				hint={t.asOf(time(data.time))}
				options={data.backups}
				value={data.backup}
				set={(backup) => go({ source: { ...source, backup, time: undefined } })}
			/>
			{!data.has_data && <Notice tone="warn">{t.withoutData}</Notice>}
			{path && (
				<p class="row">
					<Button onClick={() => go({ source, path: path.replace(/[^/]*\/?$/, '') })}>{t.up}</Button>
					{data.next && <Button onClick={() => go({ ...place, after: data.next })}>{t.more}</Button>}
					<code>{path}</code>
				</p>
			)}
			<List<SavedResource>
				title={t.content}
				rows={data.resources}
				id={(x) => `${x.type} ${x.account} ${x.id}`}
				columns={[
					{ name: words.name, value: name, show: (x) => (x.type === 'bucket' || x.type === 'prefix' ? link(x) : name(x)) },
					{ name: t.type, value: (x) => x.type },
					{ name: t.account, value: (x) => x.account, wide: true },
					{ name: t.size, value: (x) => x.size, show: (x) => x.size && bytes(x.size), right: true, wide: true },
				]}
				rowActions={(x) => [restoreForm(source, x)]}
			/>
		</>
	);
}

function restoreForm(source: BackupSource, { type, id, account }: SavedResource): Action {
	const runs = type === 'instance' || type === 'database';
	const part = type === 'prefix' || type === 'object';
	return form({
		name: t.restore,
		initial: { as: '', to_account: '', subnet: '', kms_key: '', skip_damaged: false },
		fields: (bind) => (
			<>
				<p>
					<code>{id}</code> {runs && t.starts}
				</p>
				<Text label={t.newName} hint={part ? t.objectsHint : t.newNameHint} {...bind('as')} />
				<Text label={t.toAccount} placeholder={t.asOriginal} {...bind('to_account')} />
				{runs && <Text label={t.subnet} placeholder={t.asOriginal} {...bind('subnet')} />}
				<Text label={t.kmsKey} hint={t.kmsKeyHint} placeholder={t.asOriginal} {...bind('kms_key')} />
				{(part || type === 'bucket') && <Tick label={t.skipDamaged} {...bind('skip_damaged')} />}
			</>
		),
		submit: async (options) => {
			await operate('POST', 'backup/restores', { source, type, id, account, ...options } satisfies RestoreRequest);
			const flags = Object.entries({ backup: source.backup, from: source.from?.directory, to: source.time, account, ...options })
				.filter(([, value]) => value)
				.map(([flag, value]) => `--${flag.replace('_', '-')}=${quoted(String(value))}`);
			noteCommand(`hive backup restore-resource ${type} ${quoted(id)} --key backup.key ${flags.join(' ')}`);
		},
	});
}

function Jobs() {
	const running = (j: RestoreJob) => j.state !== 'completed' && j.state !== 'failed';
	return (
		<Section<RestoreJob>
			title={t.jobs}
			poll
			rows={(signal) => operate<RestoreJob[]>('GET', 'backup/restores', undefined, signal)}
			id={(j) => j.id}
			columns={[
				{ name: t.resource, value: (j) => j.source },
				stateColumn((j: RestoreJob) => j.state),
				{ name: t.progress, value: (j) => (j.verified_bytes ? t.of(bytes(j.copied_bytes), bytes(j.verified_bytes)) : undefined) },
				{ name: t.result, value: (j) => j.restored, show: (j) => stacked([j.error ?? j.restored, ...(j.notes ?? [])]) },
			]}
			rowActions={(j) => [running(j) && harmless(t.cancel, t.cancelEffect, () => operate('DELETE', `backup/restores/${j.id}`))]}
		/>
	);
}
