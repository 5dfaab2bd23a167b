import type { Ec2Instance, Ec2IpPermission, Ec2SecurityGroup } from '../api.gen';
import { attempt, call, every, session } from '../lib/api';
import { type OnFailure, withUndo } from '../lib/changes';
import { quoted } from '../lib/commands';
import { useLoad } from '../lib/load';
import { leadsOut } from '../networks/data';
import { instances } from '../text';
import { Button, Card, Copied, Failure, Loading, Notice } from '../ui/basic';
import { useConfirm } from '../ui/dialog';

// sshGroup is the security group that the console creates in a VPC to open port 22.
export const sshGroup = { GroupName: 'ssh', Description: 'SSH from everywhere' };

const anywhere = '0.0.0.0/0';

const coversSSH = ({ IpProtocol, FromPort = 0, ToPort = 0 }: Ec2IpPermission) =>
	IpProtocol === '-1' || (IpProtocol === 'tcp' && FromPort <= 22 && ToPort >= 22);

// sshSources returns the addresses from which security groups allow SSH.
function sshSources(groups: Ec2SecurityGroup[]): string[] {
	return groups
		.flatMap((g) => g.IpPermissions ?? [])
		.filter(coversSSH)
		.flatMap((p) => [
			...(p.IpRanges ?? []).map((r) => r.CidrIp ?? ''),
			...(p.PrefixListIds ?? []).map((l) => l.PrefixListId ?? ''),
		]);
}

// ensureSSHGroup returns the ID of the VPC's SSH group, which it creates if there is none. It never adds rules to an
// existing group, since that would also open its other members.
export async function ensureSSHGroup(VpcId: string, onFailure: OnFailure): Promise<string> {
	const Filters = [
		{ Name: 'vpc-id', Values: [VpcId] },
		{ Name: 'group-name', Values: [sshGroup.GroupName] },
	];
	const [found] = await every('ec2/DescribeSecurityGroups', { Filters }, 'SecurityGroups');
	if (found?.GroupId) {
		if (sshSources([found]).length === 0) {
			throw new Error(instances.sshGroupClosed);
		}
		return found.GroupId;
	}
	const { GroupId = '' } = await call('ec2/CreateSecurityGroup', { ...sshGroup, VpcId });
	onFailure(() => call('ec2/DeleteSecurityGroup', { GroupId }));
	await call('ec2/AuthorizeSecurityGroupIngress', {
		GroupId,
		IpPermissions: [{ IpProtocol: 'tcp', FromPort: 22, ToPort: 22, IpRanges: [{ CidrIp: anywhere }] }],
	});
	return GroupId;
}

// loginOf guesses the default user from the name of a cloud image.
const loginOf = (image = '') => image.toLowerCase().match(/ubuntu|debian|alpine|rocky|fedora|freebsd/)?.[0] ?? 'ec2-user';

// SSH shows the command that logs in to a running instance, and offers to add what is missing for it.
export function SSH({ i, done }: { i: Ec2Instance; done: () => void }) {
	const { InstanceId = '', VpcId = '' } = i;
	const operator = session.use()?.operator;
	const GroupIds = i.SecurityGroups?.map((g) => g.GroupId ?? '') ?? [];
	const found = useLoad(
		(signal) =>
			Promise.all([
				attempt('ec2/DescribeImages', { ImageIds: [i.ImageId ?? ''] }, signal),
				attempt('ec2/DescribeSecurityGroups', { GroupIds }, signal),
				attempt('ec2/DescribeRouteTables', { Filters: [{ Name: 'vpc-id', Values: [VpcId] }] }, signal),
			]),
		[GroupIds.join()],
	);
	const [confirm, dialog] = useConfirm(done);
	if (!found.data) {
		return found.error ? <Failure of={found.error} /> : <Loading />;
	}
	const [images, groups, routes] = found.data;
	const openPort = async (onFailure: OnFailure) =>
		call('ec2/ModifyInstanceAttribute', { InstanceId, Groups: [...GroupIds, await ensureSSHGroup(VpcId, onFailure)] });
	const addAddress = async (onFailure: OnFailure) => {
		const { AllocationId } = await call('ec2/AllocateAddress', { Domain: 'vpc' });
		onFailure(() => call('ec2/ReleaseAddress', { AllocationId }));
		await call('ec2/AssociateAddress', { AllocationId, InstanceId });
	};
	const fix = (problem: string, q: { action: string; warning: string; act: () => Promise<unknown> }) => (
		<Notice>
			<p class="row">
				{problem} <Button onClick={() => confirm({ ...q, title: q.action })}>{q.action}</Button>
			</p>
		</Notice>
	);
	const user = loginOf(images?.Images?.[0]?.Name);
	const key = i.KeyName && quoted(`${i.KeyName}.pem`);
	const ssh = key ? `ssh -i ${key}` : 'ssh';
	return (
		<Card title={instances.ssh}>
			{!key && <Notice tone="warn">{instances.sshNoKey}</Notice>}
			{routes && !leadsOut({ tables: routes.RouteTables ?? [] }, i.SubnetId) ? (
				<Notice>{instances.sshNoRoute}</Notice>
			) : (
				!i.PublicIpAddress &&
				fix(instances.sshNoAddress, {
					action: instances.addAddress,
					warning: instances.addAddressAsk,
					act: () => withUndo(addAddress),
				})
			)}
			{groups &&
				sshSources(groups.SecurityGroups ?? []).length === 0 &&
				fix(instances.sshClosed, { action: instances.allowSSH, warning: instances.allowSSHAsk, act: () => withUndo(openPort) })}
			<Copied block text={`${key ? `chmod 400 ${key}\n` : ''}${ssh} ${user}@${i.PublicIpAddress ?? i.PrivateIpAddress}`} />
			<p class="quiet">
				{key && instances.sshHint} {instances.sshUser}
			</p>
			{operator && (
				<p class="row">
					{instances.sshNode} <Copied text={`${ssh} -o ProxyCommand='hive instance connect %h' ${user}@${InstanceId}`} />
				</p>
			)}
			{dialog}
		</Card>
	);
}
