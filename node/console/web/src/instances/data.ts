import type { Ec2Instance, Ec2InstanceTypeInfo } from '../api.gen';
import { every } from '../lib/api';
import type { HiveEvent } from '../lib/events';
import { bytes, tag } from '../lib/format';
import { instances } from '../text';

// listInstances returns the account's instances, those that have just ended too.
export async function listInstances(signal?: AbortSignal, ids?: string[]): Promise<Ec2Instance[]> {
	const all = await every('ec2/DescribeInstances', ids ? { InstanceIds: ids } : {}, 'Reservations', signal);
	return all.flatMap((r) => r.Instances ?? []);
}

export const nameOf = (x: { Tags?: { Key?: string; Value?: string }[] }): string => tag(x.Tags, 'Name');

// label is how a list of choices names something: by its name and its id.
export const label = (name: string, id: string | undefined): string => (name ? `${name} (${id})` : (id ?? ''));

// runs tells whether instances of a type can have an architecture.
export const runs = (t: Ec2InstanceTypeInfo, architecture: string | undefined): boolean =>
	t.ProcessorInfo?.SupportedArchitectures?.includes(architecture ?? 'x86_64') ?? false;

export const ofEC2 = (e: HiveEvent): boolean => e.source === 'aws.ec2';

export function nameTag(name: string, ...types: string[]) {
	return name ? { TagSpecifications: types.map((ResourceType) => ({ ResourceType, Tags: [{ Key: 'Name', Value: name }] })) } : {};
}

const memory = (t: Ec2InstanceTypeInfo) => t.MemoryInfo?.SizeInMiB ?? 0;
const vcpus = (t: Ec2InstanceTypeInfo) => t.VCpuInfo?.DefaultVCpus ?? 0;

// typeName names an instance type with its size.
export const typeName = (t: Ec2InstanceTypeInfo): string =>
	`${t.InstanceType} – ${instances.typeHint(vcpus(t), bytes(memory(t) * 2 ** 20))}`;

// listTypes returns the instance types, smallest first.
export async function listTypes(signal: AbortSignal): Promise<Ec2InstanceTypeInfo[]> {
	const all = await every('ec2/DescribeInstanceTypes', {}, 'InstanceTypes', signal);
	return all.sort((a, b) => memory(a) - memory(b) || vcpus(a) - vcpus(b) || typeName(a).localeCompare(typeName(b)));
}

// volumesOf returns the volumes that are attached to an instance.
export function volumesOf(id: string, signal?: AbortSignal) {
	return every('ec2/DescribeVolumes', { Filters: [{ Name: 'attachment.instance-id', Values: [id] }] }, 'Volumes', signal);
}
