// The EC2 resources that forms of other services offer.
import { label, listInstances, nameOf } from '../instances/data';
import { every } from '../lib/api';
import type { Option } from '../resource/fields';
import type { Loader } from '../resource/load';

export type Options = Loader<Option[]>;

const inVPC = (vpc?: string) => (vpc ? { Filters: [{ Name: 'vpc-id', Values: [vpc] }] } : {});

// vpcOptions lists the default VPC first.
export const vpcOptions: Options = async (signal) => {
	const vpcs = await every('ec2/DescribeVpcs', {}, 'Vpcs', signal);
	vpcs.sort((a, b) => Number(b.IsDefault ?? false) - Number(a.IsDefault ?? false));
	return vpcs.map((v) => [v.VpcId ?? '', `${label(nameOf(v), v.VpcId)} · ${v.CidrBlock}`]);
};

export function subnetOptions(vpc?: string): Options {
	return async (signal) => {
		const subnets = await every('ec2/DescribeSubnets', inVPC(vpc), 'Subnets', signal);
		return subnets
			.map((s): Option => [s.SubnetId ?? '', `${s.AvailabilityZone} · ${s.CidrBlock} · ${nameOf(s) || s.SubnetId}`])
			.sort((a, b) => a[1].localeCompare(b[1]));
	};
}

export function securityGroupOptions(vpc?: string): Options {
	return async (signal) => {
		const groups = await every('ec2/DescribeSecurityGroups', inVPC(vpc), 'SecurityGroups', signal);
		return groups.map((g) => [g.GroupId ?? '', label(g.GroupName ?? '', g.GroupId)]);
	};
}

export function runningInstanceOptions(vpc?: string): Options {
	return async (signal) =>
		(await listInstances(signal))
			.filter((i) => i.VpcId === vpc && i.State?.Name === 'running')
			.map((i) => [i.InstanceId ?? '', label(nameOf(i), i.InstanceId)]);
}

export const launchTemplateOptions: Options = async (signal) => {
	const templates = await every('ec2/DescribeLaunchTemplates', {}, 'LaunchTemplates', signal);
	return templates.map((t) => [t.LaunchTemplateId ?? '', t.LaunchTemplateName ?? '']);
};
