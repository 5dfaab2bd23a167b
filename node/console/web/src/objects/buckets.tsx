import { Plus } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import type { S3Bucket } from '../api.gen';
import { attempt, call, session } from '../lib/api';
import { withUndo } from '../lib/changes';
import { bytes, number, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path, place, query } from '../lib/router';
import { objects, words } from '../text';
import { Button, Empty, Failure, Page } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Form, Text, Tick } from '../ui/form';
import { type Column, Table } from '../ui/table';
import { currentSize, qualified, type Size } from './size';

const columns: Column<S3Bucket & { size?: Size }>[] = [
	{ name: objects.bucketName, value: (b) => b.Name, show: (b) => <a href={path('buckets', b.Name ?? '')}>{b.Name}</a> },
	{ name: objects.size, value: (b) => b.size?.bytes, show: (b) => qualified(b.size, bytes(b.size?.bytes)), right: true },
	{ name: objects.files, value: (b) => b.size?.count, show: (b) => qualified(b.size, number(b.size?.count)), right: true },
	{ name: words.created, value: (b) => b.CreationDate, show: (b) => time(b.CreationDate), wide: true },
];

export function Buckets() {
	const making = place.use().query.has('new');
	const list = useLoad(async (signal) => (await call('s3/ListBuckets', {}, signal)).Buckets ?? [], [], {
		on: (e) => e.source === 'aws.s3' && /Bucket/.test(e['detail-type']),
	});
	const [sizes, setSizes] = useState(new Map<string, Size | undefined>());
	const measuring = useLoad(
		async (signal) => {
			// One bucket at a time, so that a long list does not flood the node.
			for (const { Name = '' } of (list.data ?? []).filter((b) => !sizes.has(b.Name ?? ''))) {
				const size = await currentSize(Name, signal);
				setSizes((known) => new Map(known).set(Name, size));
			}
		},
		[list.data],
	);
	const rows = useMemo(() => list.data?.map((b) => ({ ...b, size: sizes.get(b.Name ?? '') })), [list.data, sizes]);
	const make = (
		<Button kind="main" icon={Plus} onClick={() => query({ new: '1' })}>
			{objects.newBucket}
		</Button>
	);
	return (
		<Page title={objects.buckets} actions={make}>
			<Failure of={list.error ?? measuring.error} />
			{!(list.error && !list.data) && (
				<Table
					label={objects.buckets}
					rows={rows}
					columns={columns}
					id={(b) => b.Name ?? ''}
					sort={objects.bucketName}
					empty={
						<Empty title={objects.noBuckets}>
							<p>{objects.noBucketsHint}</p>
							{make}
						</Empty>
					}
				/>
			)}
			{making && <NewBucket close={() => query({ new: undefined })} />}
		</Page>
	);
}

function NewBucket({ close }: { close: () => void }) {
	const [name, setName] = useState('');
	const [versions, setVersions] = useState(false);
	const [lock, setLock] = useState(false);
	const region = session.use()?.region ?? '';
	const make = useAction(async () => {
		// In us-east-1, creating a bucket that one owns succeeds, and the undo would then delete it.
		if (await attempt('s3/HeadBucket', { Bucket: name })) {
			throw new Error(objects.bucketExists(name));
		}
		await withUndo(async (onFailure) => {
			await call('s3/CreateBucket', {
				Bucket: name,
				...(region === 'us-east-1' ? {} : { CreateBucketConfiguration: { LocationConstraint: region } }),
				...(lock ? { ObjectLockEnabledForBucket: true } : {}),
			});
			onFailure(() => call('s3/DeleteBucket', { Bucket: name }));
			if (versions && !lock) {
				await call('s3/PutBucketVersioning', { Bucket: name, VersioningConfiguration: { Status: 'Enabled' } });
			}
		});
		go(path('buckets', name));
	});
	return (
		<Dialog title={objects.newBucket} close={close}>
			<Form action={objects.newBucket} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text
					label={objects.bucketName}
					hint={objects.bucketNameHint}
					value={name}
					set={setName}
					required
					pattern="[a-z0-9][a-z0-9.\-]{1,61}[a-z0-9]"
				/>
				<Tick label={objects.versions} hint={objects.versionsHint} value={versions || lock} disabled={lock} set={setVersions} />
				<Tick label={objects.lock} hint={objects.lockHint} value={lock} set={setLock} />
			</Form>
		</Dialog>
	);
}
