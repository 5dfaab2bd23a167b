import type { Ec2Instance, Ec2Snapshot, Ec2Volume } from '../api.gen';
import { call, every, type In } from '../lib/api';
import { apply, type Change, change, checkAll, deletion, runAll, waitUntil, withUndo } from '../lib/changes';
import { tag } from '../lib/format';
import { instances } from '../text';
import { volumesOf } from './data';
import { whileStopped } from './power';

const instanceTag = 'hive:instance';
const setTag = 'hive:snapshot-set';
const deviceTag = 'hive:device';

// SnapshotSet has a snapshot for each of one or more devices of an instance.
export interface SnapshotSet {
	id: string;
	time: string | undefined;
	description: string | undefined;
	parts: { device: string; snapshot: Ec2Snapshot }[];
}

const deviceOf = (i: Ec2Instance, volume: string | undefined) =>
	i.BlockDeviceMappings?.find((m) => m.Ebs?.VolumeId === volume)?.DeviceName;

// listSets returns the instance's snapshots. One that was taken elsewhere of a current volume is a set of its own.
export async function listSets(i: Ec2Instance, signal: AbortSignal): Promise<SnapshotSet[]> {
	const sets = new Map<string, SnapshotSet>();
	for (const snapshot of await every('ec2/DescribeSnapshots', { OwnerIds: ['self'] }, 'Snapshots', signal)) {
		const tagged = tag(snapshot.Tags, instanceTag) === i.InstanceId;
		const device = (tagged && tag(snapshot.Tags, deviceTag)) || deviceOf(i, snapshot.VolumeId);
		if (device) {
			const id = tag(snapshot.Tags, setTag) || (snapshot.SnapshotId ?? '');
			const parts = [...(sets.get(id)?.parts ?? []), { device, snapshot }];
			sets.set(id, { id, time: snapshot.StartTime, description: snapshot.Description, parts });
		}
	}
	return [...sets.values()];
}

export function createSet(i: Ec2Instance, Description: string): Promise<void> {
	return withUndo(async (onFailure) => {
		const Tags = [
			{ Key: instanceTag, Value: i.InstanceId },
			{ Key: setTag, Value: crypto.randomUUID() },
		];
		const { Snapshots = [] } = await call('ec2/CreateSnapshots', {
			InstanceSpecification: { InstanceId: i.InstanceId },
			Description,
			TagSpecifications: [{ ResourceType: 'snapshot', Tags }],
		});
		onFailure(() => deleteSnapshots(Snapshots));
		for (const { SnapshotId = '', VolumeId } of Snapshots) {
			await call('ec2/CreateTags', { Resources: [SnapshotId], Tags: [{ Key: deviceTag, Value: deviceOf(i, VolumeId) }] });
		}
	});
}

export function deleteSnapshots(all: { SnapshotId?: string }[]): Promise<void> {
	return apply(all.map(({ SnapshotId = '' }) => deletion('ec2/DeleteSnapshot', { SnapshotId })));
}

function available(id: string): Promise<void> {
	return waitUntil(id, async () => (await call('ec2/DescribeVolumes', { VolumeIds: [id] })).Volumes?.[0]?.State === 'available');
}

// settingsOf returns what a restored volume takes over from the one that it replaces.
function settingsOf(old: Ec2Volume): Partial<In<'ec2/CreateVolume'>> {
	const Tags = old.Tags?.filter((t) => !t.Key?.startsWith('aws:')) ?? [];
	return {
		VolumeType: old.VolumeType,
		...(/^(gp3|io)/.test(old.VolumeType ?? '') ? { Iops: old.Iops, Throughput: old.Throughput } : {}),
		...(old.Encrypted ? { Encrypted: true, KmsKeyId: old.KmsKeyId } : {}),
		...(Tags.length > 0 ? { TagSpecifications: [{ ResourceType: 'volume', Tags }] } : {}),
	};
}

// replacement plans the calls that put a volume at a device of a stopped instance, in place of the old one.
function replacement(InstanceId: string, Device: string, volume: string, old: Ec2Volume | undefined): Change[] {
	const attach = (VolumeId: string) => change('ec2/AttachVolume', { InstanceId, Device, VolumeId });
	const detach = (VolumeId: string): Change => {
		const c = change('ec2/DetachVolume', { InstanceId, VolumeId });
		return { ...c, run: () => c.run().then(() => available(VolumeId)) };
	};
	const attachNew = { ...attach(volume), undo: detach(volume).run };
	if (!old?.VolumeId) {
		return [attachNew];
	}
	const Ebs = { DeleteOnTermination: old.Attachments?.[0]?.DeleteOnTermination ?? false };
	const keepFlag = change('ec2/ModifyInstanceAttribute', { InstanceId, BlockDeviceMappings: [{ DeviceName: Device, Ebs }] });
	const attachOld = attach(old.VolumeId);
	return [{ ...detach(old.VolumeId), undo: () => attachOld.run().then(keepFlag.run) }, attachNew, keepFlag];
}

// rollBack replaces the instance's volumes by new ones from a set of snapshots. The old volumes are kept, detached.
export function rollBack(i: Ec2Instance, set: SnapshotSet, progress: (step: string) => void): Promise<void> {
	const id = i.InstanceId ?? '';
	return withUndo(async (onFailure) => {
		progress(instances.restoring);
		const attached = await volumesOf(id);
		const changes: Change[] = [];
		for (const { device, snapshot } of set.parts) {
			const old = attached.find((v) => v.Attachments?.some((a) => a.InstanceId === id && a.Device === device));
			if (old?.MultiAttachEnabled) {
				throw new Error(instances.sharedVolume(device));
			}
			const { VolumeId = '' } = await call('ec2/CreateVolume', {
				...(old && settingsOf(old)),
				AvailabilityZone: i.Placement?.AvailabilityZone,
				SnapshotId: snapshot.SnapshotId,
				Size: Math.max(old?.Size ?? 0, snapshot.VolumeSize ?? 0),
			});
			onFailure(() => call('ec2/DeleteVolume', { VolumeId }));
			await available(VolumeId);
			changes.push(...replacement(id, device, VolumeId, old));
		}
		await checkAll(changes);
		await whileStopped(id, progress, (onStoppedFailure) => runAll(changes, onStoppedFailure));
	});
}
