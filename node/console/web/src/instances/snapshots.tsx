import { Camera, RotateCcw, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Instance } from '../api.gen';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { instances, words } from '../text';
import { Button, Empty, Failure, State } from '../ui/basic';
import { FormDialog, useConfirm } from '../ui/dialog';
import { Text } from '../ui/form';
import { Table } from '../ui/table';
import { ofEC2 } from './data';
import { createSet, deleteSnapshots, listSets, rollBack, type SnapshotSet } from './rollback';

const stateOf = (s: SnapshotSet) => s.parts.map((p) => p.snapshot.State).find((x) => x !== 'completed') ?? 'completed';
const devicesOf = (s: SnapshotSet) =>
	s.parts
		.map((p) => p.device)
		.sort()
		.join(', ');

// Snapshots creates snapshots of all volumes of an instance, and rolls the instance back to them.
export function Snapshots({ i }: { i: Ec2Instance }) {
	const sets = useLoad((signal) => listSets(i, signal), [i.InstanceId], { on: ofEC2 });
	const [description, setDescription] = useState<string>();
	const [target, setTarget] = useState<SnapshotSet>();
	const [step, setStep] = useState('');
	const [confirm, dialog] = useConfirm(sets.reload);
	const remove = (s: SnapshotSet) =>
		confirm({
			title: `${words.delete} ${s.description || time(s.time)}`,
			action: instances.deleteSnapshot,
			warning: instances.deleteSnapshots,
			act: () => deleteSnapshots(s.parts.map((p) => p.snapshot)),
		});
	return (
		<>
			<Failure of={sets.error} />
			<Table
				label={instances.snapshots}
				rows={sets.data ?? (sets.error ? null : undefined)}
				id={(s) => s.id}
				sort={words.created}
				descending
				tools={
					<Button kind="main" icon={Camera} onClick={() => setDescription('')}>
						{instances.snapshot}
					</Button>
				}
				empty={
					<Empty title={instances.noSnapshots}>
						<p>{instances.snapshotHint}</p>
					</Empty>
				}
				columns={[
					{ name: words.created, value: (s) => s.time, show: (s) => time(s.time) },
					{ name: instances.description, value: (s) => s.description },
					{ name: instances.storage, value: devicesOf, wide: true },
					{ name: words.state, value: stateOf, show: (s) => <State of={stateOf(s)} /> },
					{
						name: words.actions,
						value: () => '',
						show: (s) => (
							<span class="row">
								<Button icon={RotateCcw} disabled={stateOf(s) !== 'completed'} onClick={() => setTarget(s)}>
									{instances.rollBack}
								</Button>
								<Button kind="quiet" icon={Trash2} aria-label={instances.deleteSnapshot} onClick={() => remove(s)} />
							</span>
						),
					},
				]}
			/>
			{description !== undefined && (
				<FormDialog
					action={instances.snapshot}
					act={() => createSet(i, description).then(sets.reload)}
					close={() => setDescription(undefined)}
				>
					<Text label={instances.description} hint={instances.snapshotHint} value={description} set={setDescription} />
				</FormDialog>
			)}
			{target && (
				<FormDialog
					action={instances.rollBack}
					danger
					act={() => rollBack(i, target, setStep).finally(() => setStep(''))}
					close={() => setTarget(undefined)}
				>
					<p>{instances.rollBackAsk(devicesOf(target), time(target.time))}</p>
					<p role="status">{step || instances.restartWarning}</p>
				</FormDialog>
			)}
			{dialog}
		</>
	);
}
