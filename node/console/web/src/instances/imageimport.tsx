import { useState } from 'preact/hooks';
import { ApiError, attempt, call, session } from '../lib/api';
import { percent } from '../lib/format';
import { useAction } from '../lib/load';
import { enqueue, uploads } from '../objects/upload';
import { images, words } from '../text';
import { Failure } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { architectures, ImageReady, nextPoll, TaskProgress } from './imagetask';

// ImportImage uploads a disk to a bucket and imports it. The node detects the format and the compression.
export function ImportImage({ close, done }: { close: () => void; done: () => void }) {
	const who = session.use();
	const [file, setFile] = useState<File>();
	const [name, setName] = useState('');
	const [architecture, setArchitecture] = useState('x86_64');
	const [bucket, setBucket] = useState(`images-${who?.account}`);
	const [imported, setImported] = useState<number>(); // percent; undefined during the upload
	const [leftOver, setLeftOver] = useState<string>();
	const [ready, setReady] = useState('');
	const upload = uploads.use().findLast((u) => u.file === file);

	const run = useAction(async () => {
		if (!file) {
			return;
		}
		setImported(undefined);
		await checkName(name);
		await ensureBucket(bucket, who?.region ?? '');
		const key = `import-${crypto.randomUUID()}/${file.name}`; // never replaces an object of the user
		enqueue(bucket, '', [{ name: key, file }]);
		await uploaded(file);
		let image: string;
		try {
			const task = await call('ec2/ImportImage', {
				Architecture: architecture,
				DiskContainers: [{ UserBucket: { S3Bucket: bucket, S3Key: key } }],
				TagSpecifications: [{ ResourceType: 'import-image-task', Tags: [{ Key: 'hive:image-name', Value: name }] }],
			});
			image = await imageOf(task.ImportTaskId ?? '', setImported);
		} finally {
			await call('s3/DeleteObject', { Bucket: bucket, Key: key }).catch(() => setLeftOver(`s3://${bucket}/${key}`));
		}
		setReady(image);
		done();
	});
	return (
		<Dialog title={images.upload} close={close}>
			{leftOver && <Failure of={images.leftOver(leftOver)} />}
			{ready ? (
				<ImageReady id={ready} />
			) : (
				<Form
					action={images.upload}
					busy={run.busy}
					error={run.error}
					cancel={close}
					disabled={!file}
					send={() => void run.run()}
				>
					<p class="quiet">{images.uploadHint}</p>
					<div class="field">
						<label for="disk-file">{images.file}</label>
						<input
							id="disk-file"
							type="file"
							onChange={(e) => {
								const chosen = e.currentTarget.files?.[0];
								setName((n) => (n && n !== defaultName(file) ? n : defaultName(chosen)));
								setFile(chosen);
							}}
						/>
					</div>
					<Text label={words.name} value={name} set={setName} required />
					<Choice label={images.architecture} value={architecture} set={setArchitecture} options={architectures} />
					<Text label={images.bucket} hint={images.bucketHint} value={bucket} set={setBucket} required />
					{run.busy && upload && (
						<TaskProgress
							text={imported === undefined ? images.uploading : images.importing}
							percent={imported ?? percent(upload.sent, upload.file.size)}
						/>
					)}
				</Form>
			)}
		</Dialog>
	);
}

const defaultName = (file?: File) => file?.name.replace(/(\.(img|raw|qcow2|vmdk|vhdx?|vdi|ova|gz|xz|zst))+$/i, '') ?? '';

// checkName refuses a name before the upload, which can take long. The node checks it again.
async function checkName(name: string): Promise<void> {
	if (!/^[\w()[\] ./'@-]{3,128}$/.test(name)) {
		throw new ApiError('InvalidAMIName.Malformed', images.invalidName);
	}
	const same = await call('ec2/DescribeImages', { Owners: ['self'], Filters: [{ Name: 'name', Values: [name] }] });
	if (same.Images?.length) {
		throw new ApiError('InvalidAMIName.Duplicate', images.nameTaken(name));
	}
}

async function ensureBucket(bucket: string, region: string): Promise<void> {
	if (!(await attempt('s3/HeadBucket', { Bucket: bucket }))) {
		const where = region === 'us-east-1' ? {} : { CreateBucketConfiguration: { LocationConstraint: region } };
		await call('s3/CreateBucket', { Bucket: bucket, ...where });
	}
}

// imageOf waits for an import task and returns the id of its image.
async function imageOf(id: string, progress: (percent: number) => void): Promise<string> {
	for (;;) {
		const task = (await call('ec2/DescribeImportImageTasks', { ImportTaskIds: [id] })).ImportImageTasks?.[0];
		if (task?.Status === 'completed') {
			return task.ImageId ?? '';
		}
		if (task?.Status !== 'active') {
			throw new ApiError('ImportFailed', task?.StatusMessage ?? '');
		}
		progress(Number(task.Progress ?? 0));
		await nextPoll();
	}
}

// uploaded waits for the end of an upload.
export function uploaded(file: File): Promise<void> {
	return new Promise((done, fail) => {
		const check = () => {
			const u = uploads.get().findLast((x) => x.file === file);
			if (u?.state === 'done') {
				stop();
				done();
			} else if (u?.state === 'failed' || u?.state === 'stopped') {
				stop();
				fail(u.error ?? new ApiError('Stopped', images.uploadStopped));
			}
		};
		const stop = uploads.watch(check);
		check();
	});
}
