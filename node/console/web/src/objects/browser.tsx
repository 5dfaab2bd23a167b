import { File as FileIcon, Folder, FolderPlus, FolderUp, Trash2, Upload as UploadIcon } from 'lucide-preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { call, type Out } from '../lib/api';
import { bytes, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { place, query } from '../lib/router';
import { objects, words } from '../text';
import { Badge, Button, Empty, Failure } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Form, Text, Tick } from '../ui/form';
import { type Column, Table } from '../ui/table';
import { ObjectDialog } from './object';
import { removeChosen } from './remove';
import { dropped, enqueue, uploads } from './upload';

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
	return { entries: found.filter((e) => e.key !== prefix || e.version), more: next !== undefined };
}

export function Browser({ bucket }: { bucket: string }) {
	const at = place.use().query;
	const prefix = at.get('prefix') ?? '';
	const versions = at.has('versions');
	const [pages, setPages] = useState(1);
	const [chosen, setChosen] = useState<Entry[]>([]);
	const [removing, setRemoving] = useState(false);
	const [removed, setRemoved] = useState(0);
	const [folder, setFolder] = useState(false);
	const [over, setOver] = useState(false);
	const files = useRef<HTMLInputElement>(null);
	const folders = useRef<HTMLInputElement>(null);
	const here = useLoad((signal) => list(bucket, prefix, versions, pages, signal), [bucket, prefix, versions, pages]);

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
						onClick={() => (e.folder ? query({ prefix: e.key }) : query({ object: e.key, version: e.version }))}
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
					<button type="button" class="link" onClick={() => query({ prefix: undefined })}>
						{bucket}
					</button>
					{parts.map((name, i) => (
						<span key={parts.slice(0, i + 1).join('/')}>
							{' / '}
							<button type="button" class="link" onClick={() => query({ prefix: `${parts.slice(0, i + 1).join('/')}/` })}>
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
			<Failure of={here.error} />
			{over && <p class="drop-hint">{objects.drop}</p>}
			{!(here.error && !here.data) && (
				<Table
					key={`${prefix} ${versions}`}
					label={objects.files}
					rows={here.data?.entries}
					columns={columns}
					id={(e) => `${e.key} ${e.version ?? ''}`}
					name={(e) => e.key}
					choose={setChosen}
					tools={
						<div class="row">
							<Tick label={objects.showVersions} value={versions} set={(on) => query({ versions: on ? '1' : undefined })} />
							{chosen.length > 0 && (
								<Button kind="danger" icon={Trash2} onClick={() => setRemoving(true)}>
									{objects.deleteChosen(chosen.length)}
								</Button>
							)}
						</div>
					}
					empty={
						<Empty title={objects.nothingHere}>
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
				<Confirm
					title={objects.deleteChosen(chosen.length)}
					action={words.delete}
					close={() => {
						setRemoving(false);
						setRemoved(0);
					}}
					act={async () => {
						await removeChosen(bucket, chosen, setRemoved);
						here.reload();
					}}
				>
					<p>{versions ? objects.deleteVersionsAsk : objects.deleteAsk}</p>
					{removed > 0 && <p role="status">{objects.deleted(removed)}</p>}
				</Confirm>
			)}
			{folder && <NewFolder bucket={bucket} prefix={prefix} close={() => setFolder(false)} />}
			{key !== null && (
				<ObjectDialog
					key={`${key} ${at.get('version')}`}
					bucket={bucket}
					name={key}
					version={at.get('version') ?? undefined}
					changed={here.reload}
					close={() => query({ object: undefined, version: undefined })}
				/>
			)}
		</div>
	);
}

// NewFolder makes an empty object whose key ends with a slash, as other tools do.
function NewFolder({ bucket, prefix, close }: { bucket: string; prefix: string; close: () => void }) {
	const [name, set] = useState('');
	const make = useAction(async () => {
		enqueue(bucket, prefix, [{ name: `${name.replace(/\/+$/, '')}/`, file: new File([], name) }]);
		close();
	});
	return (
		<Dialog title={objects.newFolder} close={close}>
			<Form action={objects.newFolder} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={objects.folderName} value={name} set={set} required />
			</Form>
		</Dialog>
	);
}
