import { Disc3 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Instance } from '../api.gen';
import { call, every, session } from '../lib/api';
import { time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { instances, words } from '../text';
import { Button, Card, Copied, Facts, Failure, Loading, Page, State } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { Table } from '../ui/table';
import { Tabs } from '../ui/tabs';
import { TagEditor } from '../ui/tags';
import { Console } from './console';
import { listInstances, nameOf, ofEC2, runs } from './data';
import { Actions } from './list';
import { Monitoring } from './monitoring';
import { Screen } from './screen';

export function Instance({ id }: { id: string }) {
	const found = useLoad(async (signal) => (await listInstances(signal, [id]))[0], [id], { on: ofEC2 });
	const [imaging, setImaging] = useState(false);
	const i = found.data;
	if (!i) {
		return (
			<Page title={id} trail={[[instances.title, '/instances']]}>
				{found.error ? <Failure of={found.error} /> : <Loading />}
			</Page>
		);
	}
	const running = i.State?.Name === 'running';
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
					<Button icon={Disc3} onClick={() => setImaging(true)}>
						{instances.makeImage}
					</Button>
					<Actions of={[i]} done={found.reload} />
				</>
			}
		>
			<Tabs
				label={instances.tabs}
				tabs={[
					{ id: 'about', name: instances.about, show: () => <About i={i} reload={found.reload} /> },
					{ id: 'console', name: instances.console, show: () => <Console id={id} running={running} /> },
					{ id: 'screen', name: instances.screen, show: () => <Screen id={id} running={running} /> },
					{ id: 'monitoring', name: instances.monitoring, show: () => <Monitoring id={id} /> },
				]}
			/>
			{imaging && <MakeImage id={id} close={() => setImaging(false)} />}
		</Page>
	);
}

function About({ i, reload }: { i: Ec2Instance; reload: () => void }) {
	const who = session.use();
	const volumes = useLoad(
		(signal) =>
			every(
				'ec2/DescribeVolumes',
				{ Filters: [{ Name: 'attachment.instance-id', Values: [i.InstanceId ?? ''] }] },
				'Volumes',
				signal,
			),
		[i.InstanceId],
		{ on: ofEC2 },
	);
	return (
		<div class="stack">
			<Card>
				<Facts
					rows={[
						[instances.id, <Copied key="id" text={i.InstanceId ?? ''} />],
						[instances.type, i.InstanceType],
						[instances.zone, i.Placement?.AvailabilityZone],
						[instances.image, i.ImageId],
						[instances.address, i.PrivateIpAddress && <Copied key="a" text={i.PrivateIpAddress} />],
						[instances.publicAddress, i.PublicIpAddress && <Copied key="p" text={i.PublicIpAddress} />],
						[instances.vpc, i.VpcId && <a href={path('networks', i.VpcId)}>{i.VpcId}</a>],
						[instances.subnet, i.SubnetId],
						[instances.groups, i.SecurityGroups?.map((g) => g.GroupName).join(', ')],
						[instances.key, i.KeyName],
						[instances.profile, i.IamInstanceProfile?.Arn?.split('/').pop()],
						[instances.started, time(i.LaunchTime)],
						[instances.reason, i.StateReason?.Message],
					]}
				/>
				<TagEditor
					tags={i.Tags ?? []}
					save={async (tags) => {
						const Resources = [i.InstanceId ?? ''];
						const gone = (i.Tags ?? []).filter((t) => !tags.some((n) => n.Key === t.Key)).map((t) => ({ Key: t.Key ?? '' }));
						if (gone.length > 0) {
							await call('ec2/DeleteTags', { Resources, Tags: gone });
						}
						if (tags.length > 0) {
							await call('ec2/CreateTags', { Resources, Tags: tags });
						}
						reload();
					}}
				/>
			</Card>
			<Card title={instances.storage}>
				<Table
					label={instances.storage}
					rows={volumes.data}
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
			{i.State?.Name === 'running' && (
				<Card title={instances.ssh}>
					{i.PublicIpAddress && (
						<p class="row">
							{instances.sshHint} <Copied text={`ssh USER@${i.PublicIpAddress}`} />
						</p>
					)}
					{who?.operator && (
						<p class="row">
							{instances.sshNode} <Copied text={`ssh -o ProxyCommand='hive instance connect %h' USER@${i.InstanceId}`} />
						</p>
					)}
				</Card>
			)}
			{i.State?.Name === 'stopped' && <ChangeType i={i} done={reload} />}
		</div>
	);
}

function ChangeType({ i, done }: { i: Ec2Instance; done: () => void }) {
	const [type, set] = useState(i.InstanceType ?? '');
	const types = useLoad((signal) => every('ec2/DescribeInstanceTypes', {}, 'InstanceTypes', signal), []);
	const change = useAction(async () => {
		await call('ec2/ModifyInstanceAttribute', { InstanceId: i.InstanceId ?? '', InstanceType: { Value: type } });
		done();
	});
	return (
		<Card title={instances.change}>
			<Form
				action={words.save}
				busy={change.busy}
				error={change.error}
				disabled={type === i.InstanceType}
				send={() => void change.run()}
			>
				<Choice
					label={instances.type}
					value={type}
					set={set}
					options={(types.data ?? [])
						.filter((t) => runs(t, i.Architecture))
						.map((t) => t.InstanceType ?? '')
						.sort()}
				/>
			</Form>
		</Card>
	);
}

function MakeImage({ id, close }: { id: string; close: () => void }) {
	const [name, set] = useState('');
	const make = useAction(async () => {
		await call('ec2/CreateImage', { InstanceId: id, Name: name });
		close();
	});
	return (
		<Dialog title={instances.makeImage} close={close}>
			<Form action={instances.makeImage} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={words.name} hint={instances.makeImageHint} value={name} set={set} required />
			</Form>
		</Dialog>
	);
}
