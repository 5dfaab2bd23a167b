import { Play, Trash2, Upload as UploadIcon } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Image } from '../api.gen';
import { ApiError, attempt, call, every, session } from '../lib/api';
import { percent, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { enqueue, uploads } from '../objects/upload';
import { instances, words } from '../text';
import { Button, Empty, Failure, LinkButton, Meter, Notice, Page, State } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Form, Text } from '../ui/form';
import { Table } from '../ui/table';
import { nameOf, ofEC2 } from './data';

export default function Images() {
	const who = session.use();
	const list = useLoad((signal) => every('ec2/DescribeImages', {}, 'Images', signal), [], { on: ofEC2 });
	const [chosen, setChosen] = useState<Ec2Image[]>([]);
	const [ending, setEnding] = useState(false);
	const [uploading, setUploading] = useState(false);
	const one = chosen.length === 1 ? chosen[0] : undefined;
	const upload = (
		<Button kind="main" icon={UploadIcon} onClick={() => setUploading(true)}>
			{instances.upload}
		</Button>
	);
	return (
		<Page title={instances.images} actions={upload}>
			<Failure of={list.error} />
			<Table
				label={instances.images}
				rows={list.data ?? (list.error ? [] : undefined)}
				id={(i) => i.ImageId ?? ''}
				choose={setChosen}
				sort={words.name}
				empty={
					<Empty title={instances.noImages}>
						<p>{instances.noImagesHint}</p>
						{upload}
					</Empty>
				}
				columns={[
					{ name: words.name, value: (i) => i.Name || nameOf(i) },
					{ name: instances.id, value: (i) => i.ImageId, show: (i) => <code>{i.ImageId}</code> },
					{ name: words.state, value: (i) => i.State, show: (i) => <State of={i.State} /> },
					{ name: instances.owner, value: (i) => (i.OwnerId === who?.account ? instances.mine : i.OwnerId), wide: true },
					{ name: words.created, value: (i) => i.CreationDate, show: (i) => time(i.CreationDate), wide: true },
				]}
				tools={
					chosen.length > 0 && (
						<div class="row">
							{one && (
								<LinkButton icon={Play} href={`/instances/launch?image=${one.ImageId}`}>
									{instances.launch}
								</LinkButton>
							)}
							<Button kind="danger" icon={Trash2} onClick={() => setEnding(true)}>
								{instances.deregister}
							</Button>
						</div>
					)
				}
			/>
			{uploading && <UploadDisk close={() => setUploading(false)} done={list.reload} />}
			{ending && (
				<Confirm
					title={`${instances.deregister}: ${chosen.map((i) => i.Name || i.ImageId).join(', ')}`}
					action={instances.deregister}
					close={() => setEnding(false)}
					act={async () => {
						for (const i of chosen) {
							await call('ec2/DeregisterImage', { ImageId: i.ImageId ?? '' });
						}
						list.reload();
					}}
				>
					<p>{instances.deregisterAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}

const formats: Record<string, string> = { qcow2: 'QCOW2', vmdk: 'VMDK', vhd: 'VHD', vhdx: 'VHDX', vdi: 'VDI' };

const look = 1500; // ms between looks at the import

// UploadDisk uploads a disk into a bucket and has the cluster make an image of it.
function UploadDisk({ close, done }: { close: () => void; done: () => void }) {
	const who = session.use();
	const [file, setFile] = useState<File>();
	const [name, setName] = useState('');
	const [bucket, setBucket] = useState(`images-${who?.account}`);
	const [step, setStep] = useState<{ text: string; percent: number }>();
	const [ready, setReady] = useState('');
	const all = uploads.use();
	const own = file && all.findLast((u) => u.file === file);

	const make = useAction(async () => {
		if (!file) {
			return;
		}
		const region = who?.region ?? '';
		if (!(await attempt('s3/HeadBucket', { Bucket: bucket }))) {
			const where = region === 'us-east-1' ? {} : { CreateBucketConfiguration: { LocationConstraint: region } };
			await call('s3/CreateBucket', { Bucket: bucket, ...where });
		}
		setStep({ text: instances.uploading, percent: 0 });
		enqueue(bucket, '', [{ name: file.name, file }]);
		await uploaded(file);
		setStep({ text: instances.importing, percent: 0 });
		const Format = formats[file.name.split('.').pop()?.toLowerCase() ?? ''] ?? 'RAW';
		const task = await call('ec2/ImportImage', {
			Description: name,
			DiskContainers: [{ Format, UserBucket: { S3Bucket: bucket, S3Key: file.name } }],
		});
		for (;;) {
			const now = (await call('ec2/DescribeImportImageTasks', { ImportTaskIds: [task.ImportTaskId ?? ''] }))
				.ImportImageTasks?.[0];
			if (now?.Status === 'completed') {
				await call('s3/DeleteObject', { Bucket: bucket, Key: file.name });
				await call('ec2/CreateTags', { Resources: [now.ImageId ?? ''], Tags: [{ Key: 'Name', Value: name }] });
				setReady(now.ImageId ?? '');
				done();
				return;
			}
			if (now?.Status === 'deleted' || now?.Status === 'deleting') {
				throw new ApiError('ImportFailed', now.StatusMessage ?? '');
			}
			setStep({ text: instances.importing, percent: Number(now?.Progress ?? 0) });
			await new Promise((next) => setTimeout(next, look));
		}
	});
	const sent = step?.text === instances.uploading && own ? percent(own.sent, own.file.size) : (step?.percent ?? 0);
	return (
		<Dialog title={instances.upload} close={close}>
			{ready ? (
				<>
					<Notice tone="good">
						<p>{instances.ready(ready)}</p>
					</Notice>
					<LinkButton kind="main" icon={Play} href={`/instances/launch?image=${ready}`}>
						{instances.launch}
					</LinkButton>
				</>
			) : (
				<Form
					action={instances.upload}
					busy={make.busy}
					error={make.error}
					cancel={close}
					disabled={!file}
					send={() => void make.run()}
				>
					<p class="quiet">{instances.uploadHint}</p>
					<div class="field">
						<label for="disk-file">{instances.file}</label>
						<input
							id="disk-file"
							type="file"
							onChange={(e) => {
								const chosen = e.currentTarget.files?.[0];
								setFile(chosen);
								setName((n) => n || (chosen?.name.replace(/\.[^.]+$/, '') ?? ''));
							}}
						/>
					</div>
					<Text label={words.name} value={name} set={setName} required />
					<Text label={instances.bucket} hint={instances.bucketHint} value={bucket} set={setBucket} required />
					{make.busy && step && (
						<div role="status">
							<p>{step.text}</p>
							<Meter value={sent} label={step.text} tone="good" />
						</div>
					)}
				</Form>
			)}
		</Dialog>
	);
}

// uploaded waits for the end of an upload.
function uploaded(file: File): Promise<void> {
	return new Promise((done, fail) => {
		const check = () => {
			const u = uploads.get().findLast((x) => x.file === file);
			if (u?.state === 'done') {
				stop();
				done();
			} else if (u?.state === 'failed' || u?.state === 'stopped') {
				stop();
				fail(u.error ?? new ApiError('Stopped', instances.uploadStopped));
			}
		};
		const stop = uploads.watch(check);
		check();
	});
}
