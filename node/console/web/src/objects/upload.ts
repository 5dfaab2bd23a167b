import { ApiError, call } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { store } from '../lib/store';

// Upload is a file on its way into a bucket.
export interface Upload {
	id: number;
	bucket: string;
	key: string;
	file: File;
	sent: number;
	state: 'waiting' | 'running' | 'done' | 'failed' | 'stopped';
	error?: unknown;
}

export const uploads = store<Upload[]>([]);

const side = 3; // requests at a time
const smallest = 16 << 20; // bytes of a part
const mostParts = 10_000;

let next = 1;
const stops = new Map<number, AbortController>();

export function objectURL(bucket: string, key: string, query = ''): string {
	return `/-/objects/${encodeURIComponent(bucket)}/${encodeURIComponent(key)}${query && `?${query}`}`;
}

function change(id: number, to: Partial<Upload>): void {
	uploads.set((all) => all.map((u) => (u.id === id ? { ...u, ...to } : u)));
}

// enqueue begins to upload files. Their names follow the prefix.
export function enqueue(bucket: string, prefix: string, files: { name: string; file: File }[]): void {
	const more = files.map(
		({ name, file }): Upload => ({ id: next++, bucket, key: prefix + name, file, sent: 0, state: 'waiting' }),
	);
	uploads.set((all) => [...all, ...more]);
	startNext();
}

export function again(id: number): void {
	change(id, { state: 'waiting', error: undefined, sent: 0 });
	startNext();
}

export function stop(id: number): void {
	stops.get(id)?.abort();
	change(id, { state: 'stopped' });
	startNext();
}

export function clearDone(): void {
	uploads.set((all) => all.filter((u) => u.state === 'running' || u.state === 'waiting'));
}

addEventListener('beforeunload', (e) => {
	if (uploads.get().some((u) => u.state === 'running' || u.state === 'waiting')) {
		e.preventDefault();
	}
});

function startNext(): void {
	const all = uploads.get();
	const running = all.filter((u) => u.state === 'running').length;
	for (const u of all.filter((x) => x.state === 'waiting').slice(0, Math.max(0, side - running))) {
		const control = new AbortController();
		stops.set(u.id, control);
		change(u.id, { state: 'running' });
		const sent = (n: number) => change(u.id, { sent: n });
		(u.file.size > smallest ? inParts(u, control.signal, sent) : put(objectURL(u.bucket, u.key), u.file, control.signal, sent))
			.then(
				() => {
					change(u.id, { state: 'done', sent: u.file.size });
					noteCommand(`aws s3 cp ${quoted(u.file.name)} ${quoted(`s3://${u.bucket}/${u.key}`)}`);
				},
				(error) => !control.signal.aborted && change(u.id, { state: 'failed', error }),
			)
			.finally(() => {
				stops.delete(u.id);
				startNext();
			});
	}
}

// put sends bytes and tells how many have gone. fetch cannot do that.
function put(url: string, body: Blob, signal: AbortSignal, sent: (n: number) => void): Promise<string> {
	return new Promise((done, fail) => {
		const r = new XMLHttpRequest();
		r.open('PUT', url);
		r.setRequestHeader('Content-Type', body.type || 'application/octet-stream');
		r.setRequestHeader('Hive-Quiet', '1');
		r.upload.onprogress = (e) => sent(e.loaded);
		r.onload = () => {
			if (r.status === 200 && !r.getResponseHeader('Hive-Status')) {
				done(r.getResponseHeader('ETag') ?? '');
				return;
			}
			const said = r.responseText.match(/<Message>([^<]*)/)?.[1];
			fail(new ApiError('Refused', said ?? r.getResponseHeader('Hive-Status') ?? `The request failed with status ${r.status}.`));
		};
		r.onerror = () => fail(new ApiError('Unreachable', 'The connection was lost.'));
		signal.addEventListener('abort', () => r.abort());
		r.send(body);
	});
}

// inParts uploads a large file. An upload of the same file that has broken off goes on with the parts that are missing.
async function inParts(u: Upload, signal: AbortSignal, sent: (n: number) => void): Promise<void> {
	const size = Math.max(smallest, Math.ceil(u.file.size / mostParts / smallest) * smallest);
	const memory = `upload ${u.bucket}/${u.key} ${u.file.size} ${u.file.lastModified}`;
	const found = await resumed(u, localStorage.getItem(memory));
	let id = found.id;
	if (!id) {
		const begun = await call('s3/CreateMultipartUpload', {
			Bucket: u.bucket,
			Key: u.key,
			ContentType: u.file.type || 'application/octet-stream',
		});
		id = begun.UploadId ?? '';
		localStorage.setItem(memory, id);
	}
	const count = Math.ceil(u.file.size / size);
	const parts = new Map(found.parts);
	const onWay = new Map<number, number>();
	const tell = () => sent([...onWay.values()].reduce((a, b) => a + b, parts.size * size));
	const todo = Array.from({ length: count }, (_, i) => i + 1).filter((n) => !parts.has(n));
	const worker = async () => {
		for (let n = todo.shift(); n !== undefined; n = todo.shift()) {
			const part = n;
			signal.throwIfAborted();
			const body = u.file.slice((part - 1) * size, part * size);
			const url = objectURL(u.bucket, u.key, `partNumber=${part}&uploadId=${encodeURIComponent(id)}`);
			const tag = await put(url, body, signal, (bytes) => {
				onWay.set(part, bytes);
				tell();
			});
			onWay.delete(part);
			parts.set(part, tag);
		}
	};
	await Promise.all(Array.from({ length: side }, worker));
	await call('s3/CompleteMultipartUpload', {
		Bucket: u.bucket,
		Key: u.key,
		UploadId: id,
		MultipartUpload: { Parts: [...parts].sort(([a], [b]) => a - b).map(([PartNumber, ETag]) => ({ PartNumber, ETag })) },
	});
	localStorage.removeItem(memory);
}

async function resumed(u: Upload, id: string | null): Promise<{ id: string; parts: [number, string][] }> {
	if (!id) {
		return { id: '', parts: [] };
	}
	try {
		const have = await call('s3/ListParts', { Bucket: u.bucket, Key: u.key, UploadId: id });
		return { id, parts: (have.Parts ?? []).map((p) => [p.PartNumber ?? 0, p.ETag ?? '']) };
	} catch {
		return { id: '', parts: [] }; // it was given up meanwhile
	}
}

const isFile = (e: FileSystemEntry): e is FileSystemFileEntry => e.isFile;
const isDirectory = (e: FileSystemEntry): e is FileSystemDirectoryEntry => e.isDirectory;

// createFolder stores an empty object whose key ends with a slash, as other tools do.
export async function createFolder(bucket: string, key: string): Promise<void> {
	await put(objectURL(bucket, key), new Blob(), new AbortController().signal, () => undefined);
	noteCommand(`aws s3api put-object --bucket ${bucket} --key ${quoted(key)}`);
}

// dropped returns the files that were dropped, with those in folders.
export async function dropped(data: DataTransfer): Promise<{ name: string; file: File }[]> {
	const entries = [...data.items].map((i) => i.webkitGetAsEntry()).filter((e) => e !== null);
	const out: { name: string; file: File }[] = [];
	const walk = async (entry: FileSystemEntry): Promise<void> => {
		if (isFile(entry)) {
			const file = await new Promise<File>((done, fail) => entry.file(done, fail));
			out.push({ name: entry.fullPath.replace(/^\//, ''), file });
			return;
		}
		const reader = isDirectory(entry) && entry.createReader();
		while (reader) {
			const some = await new Promise<FileSystemEntry[]>((done, fail) => reader.readEntries(done, fail));
			if (some.length === 0) {
				return;
			}
			await Promise.all(some.map(walk));
		}
	};
	await Promise.all(entries.map(walk));
	return out;
}
