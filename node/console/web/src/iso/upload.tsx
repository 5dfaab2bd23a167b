import { useId, useState } from 'preact/hooks';
import { uploaded } from '../instances/imageimport';
import { attempt, call, session } from '../lib/api';
import { withUndo } from '../lib/changes';
import { percent } from '../lib/format';
import { enqueue, uploads } from '../objects/upload';
import { iso, words } from '../text';
import { Meter } from '../ui/basic';
import { FormDialog } from '../ui/dialog';
import { Text } from '../ui/form';
import { isoTag, listIsos } from './data';

const sector = 2048;

// checkFile rejects a file that is not a whole ISO 9660 or UDF image, by its first volume descriptor (ECMA-119, 8.4).
async function checkFile(file: File): Promise<void> {
	const bytes = await file.slice(16 * sector, 17 * sector).arrayBuffer();
	if (bytes.byteLength < sector || !['CD001', 'BEA01'].includes(new TextDecoder().decode(bytes.slice(1, 6)))) {
		throw new Error(iso.notISO);
	}
	const descriptor = new DataView(bytes);
	if (descriptor.getUint8(0) === 1 && file.size < descriptor.getUint32(80, true) * sector) {
		throw new Error(iso.truncated);
	}
}

// importSnapshot imports an object, and returns the snapshot's id.
async function importSnapshot(S3Bucket: string, S3Key: string, progress: (percent: number) => void): Promise<string> {
	const DiskContainer = { Format: 'RAW', UserBucket: { S3Bucket, S3Key } };
	const { ImportTaskId = '' } = await call('ec2/ImportSnapshot', { DiskContainer });
	for (;;) {
		const found = await call('ec2/DescribeImportSnapshotTasks', { ImportTaskIds: [ImportTaskId] });
		const task = found.ImportSnapshotTasks?.[0]?.SnapshotTaskDetail;
		if (task?.Status === 'completed') {
			return task.SnapshotId ?? '';
		}
		if (task?.Status !== 'active') {
			throw new Error(task?.StatusMessage);
		}
		progress(Number(task.Progress ?? 0));
		await new Promise((next) => setTimeout(next, 1000));
	}
}

// store turns a file into an ISO by way of a bucket.
async function store(file: File, name: string, Bucket: string, progress: (percent: number) => void): Promise<void> {
	await checkFile(file);
	if ((await listIsos()).some((x) => x.name === name)) {
		throw new Error(iso.nameTaken(name));
	}
	await withUndo(async (onFailure) => {
		if (!(await attempt('s3/HeadBucket', { Bucket }))) {
			const region = session.get()?.region;
			const where = region === 'us-east-1' ? undefined : { LocationConstraint: region };
			await call('s3/CreateBucket', { Bucket, CreateBucketConfiguration: where });
			onFailure(() => call('s3/DeleteBucket', { Bucket }));
		}
		const Key = `${crypto.randomUUID()}.iso`; // never replaces an object of the user
		enqueue(Bucket, '', [{ name: Key, file }]);
		await uploaded(file);
		const unstage = () => call('s3/DeleteObject', { Bucket, Key });
		onFailure(unstage);
		const SnapshotId = await importSnapshot(Bucket, Key, progress);
		onFailure(() => call('ec2/DeleteSnapshot', { SnapshotId }));
		await call('ec2/CreateTags', { Resources: [SnapshotId], Tags: [{ Key: isoTag, Value: name }] });
		await unstage();
	});
}

export function UploadIso({ close, done }: { close: () => void; done: () => void }) {
	const id = useId();
	const [file, setFile] = useState<File>();
	const [name, setName] = useState('');
	const [bucket, setBucket] = useState(`images-${session.get()?.account}`);
	const [imported, setImported] = useState<number>();
	const sending = uploads.use().find((u) => u.file === file && u.state === 'running');
	const [step, value] = sending ? [iso.uploading, percent(sending.sent, sending.file.size)] : [iso.importing, imported];
	const pick = (chosen?: File) => {
		setFile(chosen);
		setName(name || (chosen?.name.replace(/\.[^.]+$/, '') ?? ''));
	};
	const act = async () => {
		if (file) {
			await store(file, name, bucket, setImported).finally(() => setImported(undefined));
			done();
		}
	};
	return (
		<FormDialog action={iso.upload} close={close} disabled={!file} act={act}>
			<div class="field">
				<label for={id}>{iso.file}</label>
				<input id={id} type="file" onChange={(e) => pick(e.currentTarget.files?.[0])} />
			</div>
			<Text label={words.name} value={name} set={setName} maxLength={256} required />
			<Text label={iso.bucket} hint={iso.bucketHint} value={bucket} set={setBucket} required />
			{value !== undefined && (
				<div role="status">
					<p>{step}</p>
					<Meter value={value} label={step} tone="good" />
				</div>
			)}
		</FormDialog>
	);
}
