import { useState } from 'preact/hooks';
import type { Ec2Instance, Ec2Volume } from '../api.gen';
import { label, ofEC2, volumesOf } from '../instances/data';
import { useLoad } from '../lib/load';
import { iso, words } from '../text';
import { Button, Failure } from '../ui/basic';
import { FormDialog, useConfirm } from '../ui/dialog';
import { Choice } from '../ui/form';
import { Table } from '../ui/table';
import { drives, eject, insert, isoOptions, listIsos } from './data';

// Drives shows the CD-ROM drives of an instance, and changes their media.
export function Drives({ i }: { i: Ec2Instance }) {
	const id = i.InstanceId ?? '';
	const volumes = useLoad((signal) => volumesOf(id, signal), [id], { on: ofEC2 });
	const isos = useLoad(listIsos, []);
	const [inserting, setInserting] = useState('');
	const [chosen, setChosen] = useState('');
	const [confirm, dialog] = useConfirm(volumes.reload);
	const rows = drives.map((drive) => {
		const medium = volumes.data?.find((x) => x.Attachments?.some((a) => a.InstanceId === id && a.Device === drive));
		const name = isos.data?.find((x) => x.id === medium?.SnapshotId)?.name ?? '';
		return { drive, medium, name: medium ? label(name, medium.VolumeId) : iso.empty };
	});
	const ask = (medium: Ec2Volume) =>
		confirm({ title: iso.eject, action: iso.eject, warning: iso.ejectAsk, act: () => eject(id, medium) });
	return (
		<div class="stack">
			<Failure of={volumes.error} />
			<Table
				label={iso.cdrom}
				rows={volumes.error ? null : volumes.data && rows}
				id={(x) => x.drive}
				empty={null}
				columns={[
					{ name: iso.drive, value: (x) => x.drive },
					{ name: iso.medium, value: (x) => x.name },
					{
						name: words.actions,
						value: () => '',
						show: ({ drive, medium }) =>
							medium ? (
								<Button onClick={() => ask(medium)}>{iso.eject}</Button>
							) : (
								<Button onClick={() => setInserting(drive)}>{iso.insert}</Button>
							),
					},
				]}
			/>
			{inserting && (
				<FormDialog
					action={iso.insert}
					close={() => setInserting('')}
					error={isos.error}
					act={() => insert(i, inserting, chosen).then(() => volumes.reload())}
				>
					<Choice
						label={iso.iso}
						hint={iso.insertHint}
						value={chosen}
						set={setChosen}
						required
						options={[['', words.none], ...isoOptions(isos.data)]}
					/>
				</FormDialog>
			)}
			{dialog}
		</div>
	);
}
