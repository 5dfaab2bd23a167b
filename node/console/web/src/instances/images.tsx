import { Download, Play, Trash2, Upload as UploadIcon } from 'lucide-preact';
import { useRef, useState } from 'preact/hooks';
import type { Ec2Image } from '../api.gen';
import { call, every, session } from '../lib/api';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { images, instances, words } from '../text';
import { Button, Empty, Failure, LinkButton, Page, State } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Table } from '../ui/table';
import { nameOf, ofEC2 } from './data';
import { ImportImage } from './imageimport';
import { PullImage } from './imagepull';

export default function Images() {
	const who = session.use();
	const list = useLoad((signal) => every('ec2/DescribeImages', {}, 'Images', signal), [], { on: ofEC2 });
	const [chosen, setChosen] = useState<Ec2Image[]>([]);
	const [ending, setEnding] = useState(false);
	const [uploading, setUploading] = useState(false);
	const [pulling, setPulling] = useState(false);
	const deregistered = useRef(new Set<string>()); // a retry skips them
	const one = chosen.length === 1 ? chosen[0] : undefined;
	const actions = (
		<div class="row">
			{who?.operator === 'change' && (
				<Button icon={Download} onClick={() => setPulling(true)}>
					{images.pull}
				</Button>
			)}
			<Button kind="main" icon={UploadIcon} onClick={() => setUploading(true)}>
				{images.upload}
			</Button>
		</div>
	);
	return (
		<Page title={instances.images} actions={actions}>
			<Failure of={list.error} />
			<Table
				label={instances.images}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(i) => i.ImageId ?? ''}
				choose={setChosen}
				sort={words.name}
				empty={
					<Empty title={instances.noImages}>
						<p>{instances.noImagesHint}</p>
						{actions}
					</Empty>
				}
				columns={[
					{ name: words.name, value: (i) => i.Name || nameOf(i) },
					{ name: instances.id, value: (i) => i.ImageId, show: (i) => <code>{i.ImageId}</code> },
					{ name: words.state, value: (i) => i.State, show: (i) => <State of={i.State} /> },
					{ name: images.architecture, value: (i) => i.Architecture, wide: true },
					{ name: images.owner, value: (i) => (i.OwnerId === who?.account ? images.mine : i.OwnerId), wide: true },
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
							<Button
								kind="danger"
								icon={Trash2}
								onClick={() => {
									deregistered.current.clear();
									setEnding(true);
								}}
							>
								{images.deregister}
							</Button>
						</div>
					)
				}
			/>
			{pulling && <PullImage close={() => setPulling(false)} done={list.reload} />}
			{uploading && <ImportImage close={() => setUploading(false)} done={list.reload} />}
			{ending && (
				<Confirm
					title={`${images.deregister}: ${chosen.map((i) => i.Name || i.ImageId).join(', ')}`}
					action={images.deregister}
					close={() => setEnding(false)}
					act={async () => {
						for (const { ImageId = '' } of chosen) {
							if (!deregistered.current.has(ImageId)) {
								await call('ec2/DeregisterImage', { ImageId });
								deregistered.current.add(ImageId);
							}
						}
						list.reload();
					}}
				>
					<p>{images.deregisterAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}
