import { File as FileIcon, Folder, FolderPlus, FolderUp, Search, Trash2, Upload as UploadIcon } from 'lucide-preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { attempt, call, type Out } from '../lib/api';
import { bytes, time } from '../lib/format';
import { useLoad } from '../lib/load';
import { place, query } from '../lib/router';
import { objects, words } from '../text';
import { Badge, Button, Empty, Failure, Loading } from '../ui/basic';
import { Confirm, FormDialog } from '../ui/dialog';
import { Text, Tick } from '../ui/form';
import { type Column, Table } from '../ui/table';
import { ObjectDialog } from './object';
import { removeObjects } from './remove';
import { createFolder, dropped, enqueue, uploads } from './upload';

// Entry is an object, one of its versions, or a folder: what keys have up to a slash.
export interface Entry {
	key: string;
	folder: boolean;
	size?: number | undefined;
	modified?: string | undefined;
	storage?: string | undefined;
	version?: string | undefined;
	latest?: boolean | undefined;
	marker?: boolean;
}

// list returns what is in a folder, up to a number of pages.
async function list(bucket: string, prefix: string, versions: boolean, pages: number, signal: AbortSignal) {
	const found: Entry[] = [];
	const ask = { Bucket: bucket, Prefix: prefix, Delimiter: '/' };
	let next: object | undefined = {};
	for (let page = 0; next && page < pages; page++) {
		if (versions) {
			const out: Out<'s3/ListObjectVersions'> = await call('s3/ListObjectVersions', { ...ask, ...next }, signal);
			found.push(...(out.CommonPrefixes ?? []).map((p) => ({ key: p.Prefix ?? '', folder: true })));
			for (const v of out.Versions ?? []) {
				const size = { size: v.Size, storage: v.StorageClass };
				found.push({
					key: v.Key ?? '',
					folder: false,
					modified: v.LastModified,
					version: v.VersionId,
					latest: v.IsLatest,
					...size,
				});
			}
			for (const m of out.DeleteMarkers ?? []) {
				found.push({
					key: m.Key ?? '',
					folder: false,
					modified: m.LastModified,
					version: m.VersionId,
					latest: m.IsLatest,
					marker: true,
				});
			}
			next = out.IsTruncated ? { KeyMarker: out.NextKeyMarker, VersionIdMarker: out.NextVersionIdMarker } : undefined;
		} else {
			const out: Out<'s3/ListObjectsV2'> = await call('s3/ListObjectsV2', { ...ask, ...next }, signal);
			found.push(...(out.CommonPrefixes ?? []).map((p) => ({ key: p.Prefix ?? '', folder: true })));
			for (const o of out.Contents ?? []) {
				found.push({ key: o.Key ?? '', folder: false, size: o.Size, modified: o.LastModified, storage: o.StorageClass });
			}
			next = out.IsTruncated ? { ContinuationToken: out.NextContinuationToken } : undefined;
		}
	}
	return { entries: found.filter((e) => e.key !== prefix || !prefix.endsWith('/') || e.version), more: next !== undefined };
}

export function Browser({ bucket }: { bucket: string }) {
	const at = place.use().query;
	const prefix = at.get('prefix') ?? '';
	const versions = at.has('versions');
	const [pages, setPages] = useState(1);
	const [chosen, setChosen] = useState<Entry[]>([]);
	const [removing, setRemoving] = useState(false);
	const find = at.get('find') ?? '';
	const [folder, setFolder] = useState(false);
	const [over, setOver] = useState(false);
	const files = useRef<HTMLInputElement>(null);
	const folders = useRef<HTMLInputElement>(null);
	const here = useLoad((signal) => list(bucket, prefix + find, versions, pages, signal), [bucket, prefix, find, versions, pages]);

	const done = uploads.use().filter((u) => u.bucket === bucket && u.state === 'done').length;
	const seen = useRef(done);
	useEffect(() => {
		if (done > seen.current) {
			here.reload();
		}
		seen.current = done;
	}, [done]);

	const key = at.get('object');
	const columns = useMemo(
		(): Column<Entry>[] => [
			{
				name: words.name,
				value: (e) => e.key.slice(prefix.length),
				show: (e) => (
					<button
						type="button"
						class="link entry"
						onClick={() => (e.folder ? query({ find: undefined, prefix: e.key }) : query({ object: e.key, version: e.version }))}
					>
						{e.folder ? <Folder size={16} aria-hidden="true" /> : <FileIcon size={16} aria-hidden="true" />}
						{e.key.slice(prefix.length)}
					</button>
				),
			},
			...(versions
				? [
						{
							name: objects.version,
							value: (e: Entry) => e.version,
							show: (e: Entry) => (
								<span class="row">
									<code>{e.version?.slice(0, 10)}</code>
									{e.latest && <Badge tone="good">{objects.latest}</Badge>}
									{e.marker && <Badge tone="warn">{objects.marker}</Badge>}
								</span>
							),
						},
					]
				: []),
			{ name: objects.size, value: (e) => e.size, show: (e) => (e.folder || e.marker ? '' : bytes(e.size)), right: true },
			{ name: objects.modified, value: (e) => e.modified, show: (e) => (e.folder ? '' : time(e.modified)), wide: true },
			{ name: objects.storageClass, value: (e) => e.storage, show: (e) => e.storage ?? '', wide: true },
		],
		[prefix, versions],
	);
	const chooseFiles = (input: HTMLInputElement) => {
		const all = [...(input.files ?? [])].map((file) => ({ name: file.webkitRelativePath || file.name, file }));
		enqueue(bucket, prefix, all);
		input.value = '';
	};
	const parts = prefix.split('/').filter(Boolean);
	return (
		<div
			class={`drop${over ? ' over' : ''}`}
			onDragOver={(e) => {
				e.preventDefault();
				setOver(true);
			}}
			onDragLeave={(e) => e.currentTarget === e.target && setOver(false)}
			onDrop={(e) => {
				e.preventDefault();
				setOver(false);
				if (e.dataTransfer) {
					void dropped(e.dataTransfer).then((all) => enqueue(bucket, prefix, all));
				}
			}}
		>
			<div class="row spread">
				<nav class="crumbs" aria-label={objects.folders}>
					<button type="button" class="link" onClick={() => query({ find: undefined, prefix: undefined })}>
						{bucket}
					</button>
					{parts.map((name, i) => (
						<span key={parts.slice(0, i + 1).join('/')}>
							{' / '}
							<button
								type="button"
								class="link"
								onClick={() => query({ find: undefined, prefix: `${parts.slice(0, i + 1).join('/')}/` })}
							>
								{name}
							</button>
						</span>
					))}
				</nav>
				<div class="actions">
					<Button kind="main" icon={UploadIcon} onClick={() => files.current?.click()}>
						{objects.upload}
					</Button>
					<Button icon={FolderUp} onClick={() => folders.current?.click()}>
						{objects.uploadFolder}
					</Button>
					<Button icon={FolderPlus} onClick={() => setFolder(true)}>
						{objects.newFolder}
					</Button>
				</div>
				<input
					ref={files}
					type="file"
					multiple
					hidden
					aria-label={objects.upload}
					onChange={(e) => chooseFiles(e.currentTarget)}
				/>
				<input
					ref={folders}
					type="file"
					multiple
					hidden
					aria-label={objects.uploadFolder}
					{...{ webkitdirectory: true }}
					onChange={(e) => chooseFiles(e.currentTarget)}
				/>
			</div>
			<div class="table-tools">
				<label class="search">
					<Search size={15} aria-hidden="true" />
					<input
						type="search"
						aria-label={objects.find}
						placeholder={objects.find}
						value={find}
						onInput={(e) => query({ find: e.currentTarget.value })}
					/>
				</label>
				<div class="row">
					<Tick label={objects.showVersions} value={versions} set={(on) => query({ versions: on ? '1' : undefined })} />
					{chosen.length > 0 && (
						<Button kind="danger" icon={Trash2} onClick={() => setRemoving(true)}>
							{objects.deleteChosen(chosen.length)}
						</Button>
					)}
				</div>
			</div>
			<Failure of={here.error} />
			{over && <p class="drop-hint">{objects.drop}</p>}
			{!(here.error && !here.data) && (
				<Table
					key={`${prefix} ${find} ${versions}`}
					label={objects.files}
					rows={here.data?.entries}
					columns={columns}
					id={(e) => `${e.key} ${e.version ?? ''}`}
					name={(e) => e.key}
					choose={setChosen}
					partial
					empty={
						<Empty title={find ? words.nothingFound : objects.nothingHere}>
							<p>{objects.nothingHereHint}</p>
						</Empty>
					}
				/>
			)}
			{here.data?.more && (
				<Button busy={here.loading} onClick={() => setPages(pages + 1)}>
					{objects.more}
				</Button>
			)}
			{removing && (
				<Delete
					bucket={bucket}
					chosen={chosen}
					versions={versions}
					close={() => {
						setRemoving(false);
						here.reload();
					}}
				/>
			)}
			{folder && <NewFolder bucket={bucket} prefix={prefix} close={() => setFolder(false)} done={here.reload} />}
			{key !== null && (
				<ObjectDialog
					key={`${key} ${at.get('version')}`}
					bucket={bucket}
					name={key}
					version={at.get('version') ?? undefined}
					marker={here.data?.entries.some((e) => e.marker && e.key === key && e.version === at.get('version')) ?? false}
					changed={here.reload}
					close={() => query({ object: undefined, version: undefined })}
				/>
			)}
		</div>
	);
}

interface DialogProps {
	bucket: string;
	close: () => void;
}

// Delete says what will happen, which depends on the bucket's versioning.
function Delete({ bucket, chosen, versions, close }: DialogProps & { chosen: Entry[]; versions: boolean }) {
	const versioning = useLoad((signal) => attempt('s3/GetBucketVersioning', { Bucket: bucket }, signal), [bucket]);
	const [all, setAll] = useState(false);
	const [removed, setRemoved] = useState(0);
	// The warning for a suspended bucket is also true of one whose status the user may not read.
	const status = versioning.data ? versioning.data.Status : 'Suspended';
	const kept = status === 'Enabled' ? objects.deleteMarkersAsk : objects.deleteSuspendedAsk;
	const warning = versions ? objects.deleteVersionsAsk : all || !status ? objects.deleteAsk : kept;
	return (
		<Confirm
			title={objects.deleteChosen(chosen.length)}
			action={words.delete}
			close={close}
			act={() => removeObjects(bucket, chosen, versions || all, setRemoved)}
		>
			{versioning.loading ? <Loading /> : <p>{warning}</p>}
			{!versioning.loading && status && !versions && <Tick label={objects.allVersions} value={all} set={setAll} />}
			{removed > 0 && <p role="status">{objects.deleted(removed)}</p>}
		</Confirm>
	);
}

function NewFolder({ bucket, prefix, close, done }: DialogProps & { prefix: string; done: () => void }) {
	const [name, set] = useState('');
	const create = () => createFolder(bucket, `${prefix}${name.replace(/\/+$/, '')}/`).then(done);
	return (
		<FormDialog action={objects.newFolder} act={create} close={close}>
			<Text label={objects.folderName} value={name} set={set} required />
		</FormDialog>
	);
}
