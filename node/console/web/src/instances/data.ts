import type { Ec2Instance, Ec2InstanceTypeInfo } from '../api.gen';
import { every } from '../lib/api';
import type { HiveEvent } from '../lib/events';
import { tag } from '../lib/format';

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
