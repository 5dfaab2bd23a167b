import { Play, Trash2, Upload } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { ofEC2 } from '../instances/data';
import { call } from '../lib/api';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { iso, words } from '../text';
import { Button, Empty, Failure, Page } from '../ui/basic';
import { useConfirm } from '../ui/dialog';
import { Table } from '../ui/table';
import { type Iso, listIsos } from './data';
import { Install } from './install';
import { UploadIso } from './upload';

export default function Isos() {
	const list = useLoad(listIsos, [], { on: ofEC2 });
	const [uploading, setUploading] = useState(false);
	const [installing, setInstalling] = useState<Iso>();
	const [confirm, dialog] = useConfirm(list.reload);
	const remove = (x: Iso) =>
		confirm({
			title: `${words.delete}: ${x.name}`,
			action: words.delete,
			warning: iso.deleteAsk,
			act: () => call('ec2/DeleteSnapshot', { SnapshotId: x.id }),
		});
	const actions = (x: Iso) => (
		<div class="row">
			<Button icon={Play} onClick={() => setInstalling(x)}>
				{iso.install}
			</Button>
			<Button kind="quiet" icon={Trash2} onClick={() => remove(x)}>
				{words.delete}
			</Button>
		</div>
	);
	const upload = (
		<Button kind="main" icon={Upload} onClick={() => setUploading(true)}>
			{iso.upload}
		</Button>
	);
	return (
		<Page title={iso.title} actions={upload}>
			<Failure of={list.error} />
			<Table
				label={iso.title}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(x) => x.id}
				sort={words.name}
				empty={
					<Empty title={iso.none}>
						<p>{iso.noneHint}</p>
					</Empty>
				}
				columns={[
					{ name: words.name, value: (x) => x.name },
					{ name: iso.snapshot, value: (x) => x.id, show: (x) => <code>{x.id}</code>, wide: true },
					{ name: words.created, value: (x) => x.created, show: (x) => time(x.created), wide: true },
					{ name: words.actions, value: () => '', show: actions },
				]}
			/>
			{uploading && <UploadIso close={() => setUploading(false)} done={list.reload} />}
			{installing && <Install from={installing} all={list.data} close={() => setInstalling(undefined)} />}
			{dialog}
		</Page>
	);
}
