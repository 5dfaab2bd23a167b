import { Pencil, Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Subnet } from '../api.gen';
import { label, nameOf, nameTag } from '../instances/data';
import { call, type In } from '../lib/api';
import { apply, type Change, change, type OnFailure, withUndo } from '../lib/changes';
import { useLoad } from '../lib/load';
import { networks, words } from '../text';
import { Button, Empty } from '../ui/basic';
import { FormDialog, useConfirm } from '../ui/dialog';
import { Choice, Text, Tick } from '../ui/form';
import { Table } from '../ui/table';
import { freeRanges } from './cidr';
import { type Network, tableOf } from './data';

interface Props {
	n: Network;
	done: () => void;
}

const subnetName = (s: Ec2Subnet) => nameOf(s) || (s.SubnetId ?? '');

// Subnets lists, creates, edits and deletes the subnets of a VPC.
export function Subnets({ n, done }: Props) {
	const [creating, setCreating] = useState(false);
	const [editing, setEditing] = useState<Ec2Subnet>();
	const [confirm, dialog] = useConfirm(done);
	const remove = (s: Ec2Subnet) =>
		confirm({
			title: `${words.delete} ${subnetName(s)}`,
			action: networks.deleteSubnet,
			warning: networks.deleteSubnetAsk,
			act: () => call('ec2/DeleteSubnet', { SubnetId: s.SubnetId ?? '' }),
		});
	return (
		<>
			<Table
				label={networks.subnets}
				rows={n.subnets}
				id={(s) => s.SubnetId ?? ''}
				empty={<Empty title={networks.noSubnets} />}
				tools={
					<Button kind="main" icon={Plus} onClick={() => setCreating(true)}>
						{networks.newSubnet}
					</Button>
				}
				columns={[
					{ name: words.name, value: subnetName },
					{ name: networks.zone, value: (s) => s.AvailabilityZone },
					{ name: networks.range, value: (s) => s.CidrBlock },
					{ name: networks.free, value: (s) => s.AvailableIpAddressCount, right: true, wide: true },
					{ name: networks.address, value: (s) => (s.MapPublicIpOnLaunch ? networks.automatic : words.none), wide: true },
					{
						name: words.actions,
						value: () => '',
						show: (s) => (
							<span class="row">
								<Button
									kind="quiet"
									icon={Pencil}
									aria-label={`${networks.editSubnet} ${subnetName(s)}`}
									onClick={() => setEditing(s)}
								/>
								<Button
									kind="quiet"
									icon={Trash2}
									aria-label={`${networks.deleteSubnet} ${subnetName(s)}`}
									onClick={() => remove(s)}
								/>
							</span>
						),
					},
				]}
			/>
			{creating && <NewSubnet n={n} done={done} close={() => setCreating(false)} />}
			{editing && <EditSubnet n={n} subnet={editing} done={done} close={() => setEditing(undefined)} />}
			{dialog}
		</>
	);
}

const autoAssign = (SubnetId: string, Value: boolean) =>
	change('ec2/ModifySubnetAttribute', { SubnetId, MapPublicIpOnLaunch: { Value } });

// createSubnet creates a subnet whose instances get public IP addresses, or do not.
export async function createSubnet(input: In<'ec2/CreateSubnet'>, publicIPs: boolean, onFailure: OnFailure) {
	const SubnetId = (await call('ec2/CreateSubnet', input)).Subnet?.SubnetId ?? '';
	onFailure(() => call('ec2/DeleteSubnet', { SubnetId }));
	if (publicIPs) {
		await autoAssign(SubnetId, true).run();
	}
}

function NewSubnet({ n, done, close }: Props & { close: () => void }) {
	const found = useLoad((signal) => call('ec2/DescribeAvailabilityZones', {}, signal), []);
	const zones = found.data?.AvailabilityZones?.map((z) => z.ZoneName ?? '') ?? [];
	const { VpcId = '', CidrBlock = '' } = n.vpc;
	const used = n.subnets.flatMap((s) => s.CidrBlock ?? []);
	const [name, setName] = useState('');
	const [zone = zones[0] ?? '', setZone] = useState<string>();
	const [range, setRange] = useState(freeRanges(CidrBlock, used)[0] ?? '');
	const [publicIPs, setPublicIPs] = useState(false);
	const input = { VpcId, AvailabilityZone: zone, CidrBlock: range, ...nameTag(name, 'subnet') };
	const create = () => withUndo((onFailure) => createSubnet(input, publicIPs, onFailure)).then(done);
	return (
		<FormDialog action={networks.newSubnet} act={create} close={close} error={found.error} disabled={!zone}>
			<Text label={words.name} value={name} set={setName} />
			<Choice label={networks.zone} value={zone} set={setZone} options={zones} />
			<Text label={networks.range} hint={networks.within(CidrBlock)} value={range} set={setRange} required />
			<Tick label={networks.autoAssign} value={publicIPs} set={setPublicIPs} />
		</FormDialog>
	);
}

function EditSubnet({ n, subnet, done, close }: Props & { subnet: Ec2Subnet; close: () => void }) {
	const { SubnetId = '', MapPublicIpOnLaunch = false } = subnet;
	const table = tableOf(n, SubnetId);
	const [name, setName] = useState(nameOf(subnet));
	const [publicIPs, setPublicIPs] = useState(MapPublicIpOnLaunch);
	const [RouteTableId, setTable] = useState(table?.RouteTableId ?? '');
	const rename = (Value: string) =>
		Value
			? change('ec2/CreateTags', { Resources: [SubnetId], Tags: [{ Key: 'Name', Value }] })
			: change('ec2/DeleteTags', { Resources: [SubnetId], Tags: [{ Key: 'Name' }] });
	const save = async () => {
		const changes: Change[] = [];
		if (name !== nameOf(subnet)) {
			changes.push({ ...rename(name), undo: rename(nameOf(subnet)).run });
		}
		if (publicIPs !== MapPublicIpOnLaunch) {
			changes.push({ ...autoAssign(SubnetId, publicIPs), undo: autoAssign(SubnetId, !publicIPs).run });
		}
		if (RouteTableId !== table?.RouteTableId) {
			const AssociationId = table?.Associations?.find((a) => a.SubnetId === SubnetId)?.RouteTableAssociationId;
			changes.push(
				AssociationId
					? change('ec2/ReplaceRouteTableAssociation', { AssociationId, RouteTableId })
					: change('ec2/AssociateRouteTable', { SubnetId, RouteTableId }),
			);
		}
		await apply(changes);
		done();
	};
	return (
		<FormDialog title={networks.editSubnet} action={words.save} act={save} close={close}>
			<Text label={words.name} value={name} set={setName} />
			<Choice
				label={networks.table}
				hint={networks.tableHint}
				value={RouteTableId}
				set={setTable}
				options={n.tables.map((t) => [t.RouteTableId ?? '', label(nameOf(t), t.RouteTableId)])}
			/>
			<Tick label={networks.autoAssign} value={publicIPs} set={setPublicIPs} />
		</FormDialog>
	);
}
