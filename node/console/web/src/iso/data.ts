// An ISO is a snapshot with a tag. A CD-ROM drive holds a volume that was created from it.
import type { Ec2Instance, Ec2Volume } from '../api.gen';
import { nameTag } from '../instances/data';
import { call, every } from '../lib/api';
import { change, waitUntil, withUndo } from '../lib/changes';
import { tag } from '../lib/format';

export const isoTag = 'hive:iso';
export const drives = ['/dev/sr0', '/dev/sr1'];

export interface Iso {
	id: string;
	name: string;
	created?: string;
}

export async function listIsos(signal?: AbortSignal): Promise<Iso[]> {
	const own = { OwnerIds: ['self'], Filters: [{ Name: 'tag-key', Values: [isoTag] }] };
	const all = await every('ec2/DescribeSnapshots', own, 'Snapshots', signal);
	return all.map((s) => ({ id: s.SnapshotId ?? '', name: tag(s.Tags, isoTag), created: s.StartTime }));
}

export const isoOptions = (all: Iso[] = []) => all.map((x): [string, string] => [x.id, x.name]);

export interface Installation {
	name: string;
	type: string;
	size: string;
	subnet: string;
	drivers: string;
	bootMode: string;
	tpm: boolean;
	sata: boolean;
	e1000: boolean;
}

// install launches an instance from an image that exists only for that call, and returns its id.
export function install(installer: string, x: Installation): Promise<string> {
	const Tags = [
		{ Key: 'hive:disk-bus', Value: x.sata ? 'sata' : 'virtio' },
		{ Key: 'hive:nic-model', Value: x.e1000 ? 'e1000' : 'virtio' },
	];
	const root = { DeviceName: '/dev/sda1', Ebs: { VolumeSize: Number(x.size), VolumeType: 'gp3' } };
	const media = [installer, x.drivers]
		.filter(Boolean)
		.map((SnapshotId, n) => ({ DeviceName: drives[n], Ebs: { SnapshotId, VolumeType: 'gp3' } }));
	return withUndo(async (onFailure) => {
		const { ImageId = '' } = await call('ec2/RegisterImage', {
			Name: `iso-installer-${crypto.randomUUID()}`,
			BootMode: x.bootMode,
			TpmSupport: x.tpm ? 'v2.0' : undefined,
			EnaSupport: true,
			RootDeviceName: root.DeviceName,
			BlockDeviceMappings: [root, ...media],
			TagSpecifications: [{ ResourceType: 'image', Tags }],
		});
		const deregister = () => call('ec2/DeregisterImage', { ImageId });
		onFailure(deregister);
		const launched = await call('ec2/RunInstances', {
			ImageId,
			InstanceType: x.type,
			MinCount: 1,
			MaxCount: 1,
			SubnetId: x.subnet || undefined,
			...nameTag(x.name, 'instance'),
		});
		const id = launched.Instances?.[0]?.InstanceId ?? '';
		onFailure(() => call('ec2/TerminateInstances', { InstanceIds: [id] }));
		await deregister();
		return id;
	});
}

async function available(id: string): Promise<boolean> {
	return (await call('ec2/DescribeVolumes', { VolumeIds: [id] })).Volumes?.[0]?.State === 'available';
}

async function detach(VolumeId: string, InstanceId?: string): Promise<void> {
	if (!(await available(VolumeId))) {
		await call('ec2/DetachVolume', { VolumeId, InstanceId });
		await waitUntil(VolumeId, () => available(VolumeId));
	}
}

export function insert({ InstanceId = '', Placement }: Ec2Instance, Device: string, SnapshotId: string): Promise<void> {
	return withUndo(async (onFailure) => {
		const copy = { SnapshotId, AvailabilityZone: Placement?.AvailabilityZone, VolumeType: 'gp3' };
		const { VolumeId = '' } = await call('ec2/CreateVolume', copy);
		onFailure(() => call('ec2/DeleteVolume', { VolumeId }));
		await call('ec2/AttachVolume', { VolumeId, InstanceId, Device });
		onFailure(() => detach(VolumeId, InstanceId));
		await call('ec2/ModifyInstanceAttribute', {
			InstanceId,
			BlockDeviceMappings: [{ DeviceName: Device, Ebs: { DeleteOnTermination: true } }],
		});
	});
}

// eject detaches a medium, and deletes it if it would be deleted with the instance.
export async function eject(instance: string, { VolumeId = '', Attachments }: Ec2Volume): Promise<void> {
	const disposable = Attachments?.every((a) => a.DeleteOnTermination);
	const deletion = disposable ? change('ec2/DeleteVolume', { VolumeId }) : undefined;
	await deletion?.check();
	await detach(VolumeId, instance);
	await deletion?.run();
}
