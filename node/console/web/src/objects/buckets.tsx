import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { S3Bucket } from '../api.gen';
import { call, session } from '../lib/api';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { go, path, place, query } from '../lib/router';
import { objects, words } from '../text';
import { Button, Empty, Failure, Page } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Form, Text, Tick } from '../ui/form';
import { type Column, Table } from '../ui/table';

const columns: Column<S3Bucket>[] = [
	{ name: objects.bucketName, value: (b) => b.Name, show: (b) => <a href={path('buckets', b.Name ?? '')}>{b.Name}</a> },
	{ name: words.created, value: (b) => b.CreationDate, show: (b) => time(b.CreationDate) },
];

export function Buckets() {
	const making = place.use().query.has('new');
	const list = useLoad(async (signal) => (await call('s3/ListBuckets', {}, signal)).Buckets ?? [], [], {
		on: (e) => e.source === 'aws.s3' && /Bucket/.test(e['detail-type']),
	});
	const make = (
		<Button kind="main" icon={Plus} onClick={() => query({ new: '1' })}>
			{objects.newBucket}
		</Button>
	);
	return (
		<Page title={objects.buckets} actions={make}>
			<Failure of={list.error} />
			{!(list.error && !list.data) && (
				<Table
					label={objects.buckets}
					rows={list.data}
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
		await call('s3/CreateBucket', {
			Bucket: name,
			...(region === 'us-east-1' ? {} : { CreateBucketConfiguration: { LocationConstraint: region } }),
			...(lock ? { ObjectLockEnabledForBucket: true } : {}),
		});
		if (versions && !lock) {
			await call('s3/PutBucketVersioning', { Bucket: name, VersioningConfiguration: { Status: 'Enabled' } });
		}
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
