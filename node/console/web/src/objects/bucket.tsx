import { Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { noteCommand } from '../lib/commands';
import { go, path } from '../lib/router';
import { objects } from '../text';
import { Button, Page } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Tabs } from '../ui/tabs';
import { Browser } from './browser';
import { removeBucket } from './remove';
import { Settings } from './settings';
import { Usage } from './usage';

export function Bucket({ name }: { name: string }) {
	const [ending, setEnding] = useState(false);
	const [count, setCount] = useState(0);
	return (
		<Page
			title={name}
			trail={[[objects.buckets, '/buckets']]}
			actions={
				<Button icon={Trash2} onClick={() => setEnding(true)}>
					{objects.deleteBucket}
				</Button>
			}
		>
			<Tabs
				label={objects.tabs}
				tabs={[
					{ id: 'files', name: objects.files, show: () => <Browser bucket={name} /> },
					{ id: 'settings', name: objects.settings, show: () => <Settings bucket={name} /> },
					{ id: 'usage', name: objects.usage, show: () => <Usage bucket={name} /> },
				]}
			/>
			{ending && (
				<Confirm
					title={objects.deleteBucket}
					action={objects.deleteBucket}
					type={name}
					close={() => setEnding(false)}
					act={async () => {
						await removeBucket(name, setCount);
						noteCommand(`aws s3 rb s3://${name} --force`);
						go(path('buckets'));
					}}
				>
					<p>{objects.deleteBucketAsk(name)}</p>
					{count > 0 && <p role="status">{objects.deleted(count)}</p>}
				</Confirm>
			)}
		</Page>
	);
}
