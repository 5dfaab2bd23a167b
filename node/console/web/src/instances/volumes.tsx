import { Camera, Disc3, HardDrive, Link2, Link2Off, Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Snapshot, Ec2Volume } from '../api.gen';
import { call, every } from '../lib/api';
import { apply, change, deletion } from '../lib/changes';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { instances, words } from '../text';
import { Button, Empty, Failure, Page, State } from '../ui/basic';
import { Confirm, Dialog } from '../ui/dialog';
import { Choice, Form, Text, Tick } from '../ui/form';
import { Menu } from '../ui/menu';
import { type Column, Table } from '../ui/table';
import { Tabs } from '../ui/tabs';
import { label, listInstances, nameOf, nameTag, ofEC2 } from './data';
import { deleteSnapshots } from './rollback';

export default function Volumes() {
	const [from, setFrom] = useState<string>();
	return (
		<Page
			title={instances.volumes}
			actions={
				<Button kind="main" icon={Plus} onClick={() => setFrom('')}>
					{instances.newVolume}
				</Button>
			}
		>
			<Tabs
				label={instances.volumes}
				tabs={[
					{ id: 'volumes', name: instances.volumes, show: () => <VolumeList /> },
					{ id: 'snapshots', name: instances.snapshots, show: () => <Snapshots make={setFrom} /> },
				]}
			/>
			{from !== undefined && <NewVolume snapshot={from} close={() => setFrom(undefined)} />}
		</Page>
	);
}

function Attachments({ of }: { of: Ec2Volume }) {
	return (
		<>
			{of.Attachments?.map((at) => (
				<div key={at.InstanceId}>
					<a href={path('instances', at.InstanceId ?? '')}>{`${at.InstanceId} ${at.Device ?? ''}`}</a>
				</div>
			))}
		</>
	);
}

const volumeColumns: Column<Ec2Volume>[] = [
	{ name: words.name, value: (v) => nameOf(v) || v.VolumeId },
	{ name: instances.id, value: (v) => v.VolumeId, show: (v) => <code>{v.VolumeId}</code>, wide: true },
	{ name: words.state, value: (v) => v.State, show: (v) => <State of={v.State} /> },
	{ name: instances.size, value: (v) => v.Size, show: (v) => `${v.Size} GiB`, right: true },
	{ name: instances.volumeType, value: (v) => v.VolumeType, wide: true },
	{ name: instances.zone, value: (v) => v.AvailabilityZone, wide: true },
	{
		name: instances.attachedTo,
		value: (v) => v.Attachments?.map((at) => at.InstanceId).join(' '),
		show: (v) => (v.Attachments?.length ? <Attachments of={v} /> : '–'),
	},
];

type Doing = 'attach' | 'detach' | 'snapshot' | 'grow' | 'delete';

function VolumeList() {
	const list = useLoad((signal) => every('ec2/DescribeVolumes', {}, 'Volumes', signal), [], { on: ofEC2 });
	const [chosen, setChosen] = useState<Ec2Volume[]>([]);
	const [doing, setDoing] = useState<Doing>();
	const one = chosen.length === 1 ? chosen[0] : undefined;
	const free = chosen.every((v) => v.State === 'available');
	const close = () => setDoing(undefined);
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={instances.volumes}
				rows={list.data ?? (list.error ? null : undefined)}
				columns={volumeColumns}
				id={(v) => v.VolumeId ?? ''}
				choose={setChosen}
				sort={words.name}
				empty={<Empty title={instances.noVolumes} />}
				tools={
					chosen.length > 0 && (
						<Menu
							label={words.actions}
							items={[
								{ name: instances.snapshot, icon: Camera, disabled: !one, act: () => setDoing('snapshot') },
								{ name: instances.attach, icon: Link2, disabled: !one || !free, act: () => setDoing('attach') },
								{ name: instances.detach, icon: Link2Off, disabled: !one || free, act: () => setDoing('detach') },
								{ name: instances.grow, icon: HardDrive, disabled: !one, act: () => setDoing('grow') },
								{ name: instances.deleteVolume, icon: Trash2, danger: true, disabled: !free, act: () => setDoing('delete') },
							]}
						/>
					)
				}
			/>
			{doing === 'attach' && one && <Attach volume={one} close={close} done={list.reload} />}
			{doing === 'snapshot' && one && <Snapshot volume={one} close={close} />}
			{doing === 'grow' && one && <Grow volume={one} close={close} done={list.reload} />}
			{doing === 'detach' && one && (
				<Confirm
					title={instances.detach}
					action={instances.detach}
					close={close}
					act={async () => {
						const attached = (one.Attachments ?? []).filter((at) => at.State !== 'detaching');
						await apply(
							attached.map(({ InstanceId }) => change('ec2/DetachVolume', { VolumeId: one.VolumeId ?? '', InstanceId })),
						);
						list.reload();
					}}
				>
					<p>{instances.detachAsk}</p>
					{(one.Attachments?.length ?? 0) > 1 && <Attachments of={one} />}
				</Confirm>
			)}
			{doing === 'delete' && (
				<Confirm
					title={`${words.delete} ${chosen.map((v) => nameOf(v) || v.VolumeId).join(', ')}`}
					action={words.delete}
					close={close}
					act={async () => {
						await apply(chosen.map(({ VolumeId = '' }) => deletion('ec2/DeleteVolume', { VolumeId })));
						list.reload();
					}}
				>
					<p>{instances.deleteVolumes}</p>
				</Confirm>
			)}
		</>
	);
}

function Attach({ volume, close, done }: { volume: Ec2Volume; close: () => void; done: () => void }) {
	const list = useLoad(
		async (signal) => (await listInstances(signal)).filter((i) => i.Placement?.AvailabilityZone === volume.AvailabilityZone),
		[],
	);
	const able = (list.data ?? []).filter((i) => i.State?.Name === 'running' || i.State?.Name === 'stopped');
	const [instance, setInstance] = useState('');
	const [device, setDevice] = useState('/dev/sdf');
	const attach = useAction(async () => {
		await call('ec2/AttachVolume', {
			VolumeId: volume.VolumeId ?? '',
			InstanceId: instance || (able[0]?.InstanceId ?? ''),
			Device: device,
		});
		done();
		close();
	});
	return (
		<Dialog title={instances.attachTitle} close={close}>
			<Form
				action={instances.attach}
				busy={attach.busy}
				error={attach.error ?? list.error}
				cancel={close}
				disabled={able.length === 0}
				send={() => void attach.run()}
			>
				<Choice
					label={instances.title}
					value={instance || (able[0]?.InstanceId ?? '')}
					set={setInstance}
					options={able.map((i) => [i.InstanceId ?? '', label(nameOf(i), i.InstanceId)])}
				/>
				<Text label={instances.device} value={device} set={setDevice} required />
			</Form>
		</Dialog>
	);
}

function Snapshot({ volume, close }: { volume: Ec2Volume; close: () => void }) {
	const [text, set] = useState('');
	const make = useAction(async () => {
		await call('ec2/CreateSnapshot', { VolumeId: volume.VolumeId ?? '', ...(text ? { Description: text } : {}) });
		close();
	});
	return (
		<Dialog title={instances.snapshot} close={close}>
			<Form action={instances.snapshot} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={instances.description} value={text} set={set} />
			</Form>
		</Dialog>
	);
}

function Grow({ volume, close, done }: { volume: Ec2Volume; close: () => void; done: () => void }) {
	const [size, set] = useState(String(volume.Size ?? 1));
	const grow = useAction(async () => {
		await call('ec2/ModifyVolume', { VolumeId: volume.VolumeId ?? '', Size: Number(size) });
		done();
		close();
	});
	return (
		<Dialog title={instances.grow} close={close}>
			<Form action={instances.grow} busy={grow.busy} error={grow.error} cancel={close} send={() => void grow.run()}>
				<Text label={instances.sizeGiB} type="number" min={volume.Size ?? 1} value={size} set={set} required />
			</Form>
		</Dialog>
	);
}

function NewVolume({ snapshot, close }: { snapshot: string; close: () => void }) {
	const from = useLoad(async (signal) => {
		const [zones, snapshots] = await Promise.all([
			call('ec2/DescribeAvailabilityZones', {}, signal),
			every('ec2/DescribeSnapshots', { OwnerIds: ['self'] }, 'Snapshots', signal),
		]);
		return { zones: (zones.AvailabilityZones ?? []).map((z) => z.ZoneName ?? ''), snapshots };
	}, []);
	const [name, setName] = useState('');
	const [zone, setZone] = useState('');
	const [size, setSize] = useState(snapshot ? '' : '8');
	const [source, setSource] = useState(snapshot);
	const [encrypted, setEncrypted] = useState(false);
	const make = useAction(async () => {
		await call('ec2/CreateVolume', {
			AvailabilityZone: zone || (from.data?.zones[0] ?? ''),
			...(size ? { Size: Number(size) } : {}),
			...(source ? { SnapshotId: source } : {}),
			...(encrypted ? { Encrypted: true } : {}),
			...nameTag(name, 'volume'),
		});
		close();
	});
	return (
		<Dialog title={instances.newVolume} close={close}>
			<Form
				action={instances.newVolume}
				busy={make.busy}
				error={make.error ?? from.error}
				cancel={close}
				disabled={!from.data}
				send={() => void make.run()}
			>
				<Text label={words.name} value={name} set={setName} />
				<Choice
					label={instances.zone}
					value={zone || (from.data?.zones[0] ?? '')}
					set={setZone}
					options={from.data?.zones ?? []}
				/>
				<Choice
					label={instances.fromSnapshot}
					value={source}
					set={setSource}
					options={[
						['', instances.blank],
						...(from.data?.snapshots ?? []).map((s): [string, string] => [
							s.SnapshotId ?? '',
							label(nameOf(s) || (s.Description ?? ''), s.SnapshotId),
						]),
					]}
				/>
				<Text label={instances.sizeGiB} type="number" min={1} value={size} set={setSize} required={!source} />
				<Tick label={instances.encrypted} value={encrypted} set={setEncrypted} />
			</Form>
		</Dialog>
	);
}

function Snapshots({ make }: { make: (snapshot: string) => void }) {
	const list = useLoad((signal) => every('ec2/DescribeSnapshots', { OwnerIds: ['self'] }, 'Snapshots', signal), [], {
		on: ofEC2,
	});
	const [chosen, setChosen] = useState<Ec2Snapshot[]>([]);
	const [ending, setEnding] = useState(false);
	const [imaging, setImaging] = useState(false);
	const one = chosen.length === 1 ? chosen[0] : undefined;
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={instances.snapshots}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(s) => s.SnapshotId ?? ''}
				choose={setChosen}
				sort={words.created}
				descending
				empty={
					<Empty title={instances.noSnapshots}>
						<p>{instances.noSnapshotsHint}</p>
					</Empty>
				}
				columns={[
					{ name: instances.id, value: (s) => s.SnapshotId, show: (s) => <code>{s.SnapshotId}</code> },
					{ name: instances.description, value: (s) => nameOf(s) || s.Description },
					{ name: words.state, value: (s) => s.State, show: (s) => <State of={s.State} /> },
					{ name: instances.progress, value: (s) => s.Progress, wide: true },
					{ name: instances.size, value: (s) => s.VolumeSize, show: (s) => `${s.VolumeSize} GiB`, right: true },
					{ name: words.created, value: (s) => s.StartTime, show: (s) => time(s.StartTime), wide: true },
				]}
				tools={
					chosen.length > 0 && (
						<Menu
							label={words.actions}
							items={[
								{ name: instances.toVolume, icon: HardDrive, disabled: !one, act: () => make(one?.SnapshotId ?? '') },
								{ name: instances.toImage, icon: Disc3, disabled: !one, act: () => setImaging(true) },
								{ name: instances.deleteSnapshot, icon: Trash2, danger: true, act: () => setEnding(true) },
							]}
						/>
					)
				}
			/>
			{imaging && one && <ToImage snapshot={one} close={() => setImaging(false)} />}
			{ending && (
				<Confirm
					title={`${words.delete} ${chosen.map((s) => s.SnapshotId).join(', ')}`}
					action={words.delete}
					close={() => setEnding(false)}
					act={async () => {
						await deleteSnapshots(chosen);
						list.reload();
					}}
				>
					<p>{instances.deleteSnapshots}</p>
				</Confirm>
			)}
		</>
	);
}

function ToImage({ snapshot, close }: { snapshot: Ec2Snapshot; close: () => void }) {
	const [name, set] = useState('');
	const [boot, setBoot] = useState('uefi');
	const make = useAction(async () => {
		await call('ec2/RegisterImage', {
			Name: name,
			Architecture: 'x86_64',
			BootMode: boot,
			VirtualizationType: 'hvm',
			RootDeviceName: '/dev/xvda',
			BlockDeviceMappings: [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId: snapshot.SnapshotId ?? '' } }],
		});
		close();
	});
	return (
		<Dialog title={instances.toImage} close={close}>
			<Form action={instances.toImage} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={words.name} value={name} set={set} required />
				<Choice
					label={instances.boot}
					value={boot}
					set={setBoot}
					options={[
						['uefi', 'UEFI'],
						['legacy-bios', 'BIOS'],
					]}
				/>
			</Form>
		</Dialog>
	);
}
