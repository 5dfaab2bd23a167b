import { ArrowRightLeft, Cpu, Disc3, Shield, UserCog } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Instance, Instance as Placed } from '../api.gen';
import { Drives } from '../iso/drives';
import { attempt, operate, session } from '../lib/api';
import { apply, change } from '../lib/changes';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { path } from '../lib/router';
import { instances, iso, words } from '../text';
import { Button, Card, Copied, Facts, Failure, Loading, Page, State } from '../ui/basic';
import { Table } from '../ui/table';
import { Tabs } from '../ui/tabs';
import { TagEditor } from '../ui/tags';
import { Console } from './console';
import { listInstances, nameOf, ofEC2, typeName, volumesOf } from './data';
import { Actions } from './list';
import { ChangeGroups, ChangeRole, ChangeType, CreateImage, Migrate } from './modify';
import { Monitoring } from './monitoring';
import { Screen } from './screen';
import { Snapshots } from './snapshots';
import { SSH } from './ssh';

export function Instance({ id }: { id: string }) {
	const found = useLoad(async (signal) => (await listInstances(signal, [id]))[0], [id], { on: ofEC2 });
	const operator = session.use()?.operator;
	const placed = useLoad(async (signal) => (operator ? operate<Placed[]>('GET', 'instances', undefined, signal) : []), [], {
		on: ofEC2,
	});
	const [dialog, open] = useState<'type' | 'groups' | 'role' | 'image' | 'migrate'>();
	const i = found.data;
	if (!i) {
		return (
			<Page title={id} trail={[[instances.title, '/instances']]}>
				{found.error ? <Failure of={found.error} /> : <Loading />}
			</Page>
		);
	}
	const running = i.State?.Name === 'running';
	const disabled = !running && i.State?.Name !== 'stopped';
	const node = i.State?.Name === 'stopped' ? undefined : placed.data?.find((p) => p.instance_id === id)?.node_id;
	const close = () => {
		open(undefined);
		found.reload();
		placed.reload();
	};
	const more = [
		{ name: instances.change, icon: Cpu, disabled, act: () => open('type') },
		{ name: instances.changeGroups, icon: Shield, disabled, act: () => open('groups') },
		{ name: instances.changeRole, icon: UserCog, disabled, act: () => open('role') },
	];
	if (operator === 'change') {
		more.push({ name: instances.migrate, icon: ArrowRightLeft, disabled: !running, act: () => open('migrate') });
	}
	return (
		<Page
			title={
				<>
					{nameOf(i) || id} <State of={i.State?.Name} />
				</>
			}
			trail={[[instances.title, '/instances']]}
			actions={
				<>
					<Button icon={Disc3} disabled={disabled} onClick={() => open('image')}>
						{instances.makeImage}
					</Button>
					<Actions of={[i]} more={more} done={found.reload} />
				</>
			}
		>
			<Failure of={found.error ?? placed.error} />
			<Tabs
				label={instances.tabs}
				tabs={[
					{ id: 'about', name: instances.about, show: () => <About i={i} node={node} reload={found.reload} /> },
					{ id: 'console', name: instances.console, show: () => <Console id={id} running={running} /> },
					{ id: 'screen', name: instances.screen, show: () => <Screen id={id} running={running} /> },
					{ id: 'cd-rom', name: iso.cdrom, show: () => <Drives i={i} /> },
					{ id: 'snapshots', name: instances.snapshots, show: () => <Snapshots i={i} /> },
					{
						id: 'monitoring',
						name: instances.monitoring,
						show: () => <Monitoring id={id} detailed={i.Monitoring?.State === 'enabled'} />,
					},
				]}
			/>
			{dialog === 'type' && <ChangeType i={i} close={close} />}
			{dialog === 'groups' && <ChangeGroups i={i} close={close} />}
			{dialog === 'role' && <ChangeRole i={i} close={close} />}
			{dialog === 'image' && <CreateImage i={i} close={close} />}
			{dialog === 'migrate' && <Migrate node={node} i={i} close={close} />}
		</Page>
	);
}

function About({ i, node, reload }: { i: Ec2Instance; node: string | undefined; reload: () => void }) {
	const volumes = useLoad((signal) => volumesOf(i.InstanceId ?? '', signal), [i.InstanceId], { on: ofEC2 });
	const types = useLoad(
		(signal) => attempt('ec2/DescribeInstanceTypes', { InstanceTypes: [i.InstanceType ?? ''] }, signal),
		[i.InstanceType],
	);
	const type = types.data?.InstanceTypes?.[0];
	return (
		<div class="stack">
			<Card>
				<Facts
					rows={[
						[instances.id, <Copied key="id" text={i.InstanceId ?? ''} />],
						[instances.type, type ? typeName(type) : i.InstanceType],
						[instances.node, node && <a href={path('cluster', 'nodes', node)}>{node.replace(/^n-/, '')}</a>],
						[instances.zone, i.Placement?.AvailabilityZone],
						[instances.image, i.ImageId],
						[instances.address, i.PrivateIpAddress && <Copied key="a" text={i.PrivateIpAddress} />],
						[instances.publicAddress, i.PublicIpAddress && <Copied key="p" text={i.PublicIpAddress} />],
						[instances.vpc, i.VpcId && <a href={path('networks', i.VpcId)}>{i.VpcId}</a>],
						[instances.subnet, i.SubnetId],
						[
							instances.groups,
							i.VpcId && (
								<a href={`${path('networks', i.VpcId)}?tab=groups`}>{i.SecurityGroups?.map((g) => g.GroupName).join(', ')}</a>
							),
						],
						[instances.key, i.KeyName],
						[instances.profile, i.IamInstanceProfile?.Arn?.split('/').pop() ?? words.none],
						[instances.started, time(i.LaunchTime)],
						[instances.reason, i.StateReason?.Message],
					]}
				/>
				<TagEditor
					tags={i.Tags ?? []}
					save={async (Tags, removed) => {
						const Resources = [i.InstanceId ?? ''];
						const gone = { Resources, Tags: (i.Tags ?? []).filter((t) => removed.includes(t.Key ?? '')) };
						await apply([
							...(removed.length > 0 ? [change('ec2/DeleteTags', gone, change('ec2/CreateTags', gone))] : []),
							...(Tags.length > 0 ? [change('ec2/CreateTags', { Resources, Tags })] : []),
						]);
						reload();
					}}
				/>
			</Card>
			{i.State?.Name === 'running' && <SSH i={i} done={reload} />}
			<Card title={instances.storage}>
				<Failure of={volumes.error} />
				<Table
					label={instances.storage}
					rows={volumes.data ?? (volumes.error ? null : undefined)}
					id={(v) => v.VolumeId ?? ''}
					empty={<p class="quiet">{words.none}</p>}
					columns={[
						{ name: instances.id, value: (v) => v.VolumeId, show: (v) => <code>{v.VolumeId}</code> },
						{ name: instances.device, value: (v) => v.Attachments?.find((at) => at.InstanceId === i.InstanceId)?.Device },
						{ name: instances.size, value: (v) => v.Size, show: (v) => `${v.Size} GiB`, right: true },
						{ name: words.state, value: (v) => v.State, show: (v) => <State of={v.State} /> },
					]}
				/>
			</Card>
		</div>
	);
}
