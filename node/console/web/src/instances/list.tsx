import { Play, Plus, Power, RotateCw, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Instance } from '../api.gen';
import { call } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { instances, words } from '../text';
import { Empty, Failure, LinkButton, Page, State } from '../ui/basic';
import { Confirm, useConfirm } from '../ui/dialog';
import { Menu, type MenuItem } from '../ui/menu';
import { type Column, Table } from '../ui/table';
import { Tabs } from '../ui/tabs';
import { listInstances, nameOf, ofEC2 } from './data';
import { Templates } from './templates';

const columns: Column<Ec2Instance>[] = [
	{
		name: words.name,
		value: (i) => `${nameOf(i)} ${i.InstanceId}`,
		show: (i) => (
			<>
				<a href={path('instances', i.InstanceId ?? '')}>{nameOf(i) || i.InstanceId}</a>
				{nameOf(i) && <div class="quiet small">{i.InstanceId}</div>}
			</>
		),
	},
	{ name: words.state, value: (i) => i.State?.Name, show: (i) => <State of={i.State?.Name} /> },
	{ name: instances.type, value: (i) => i.InstanceType },
	{ name: instances.zone, value: (i) => i.Placement?.AvailabilityZone, wide: true },
	{ name: instances.address, value: (i) => i.PrivateIpAddress },
	{ name: instances.publicAddress, value: (i) => i.PublicIpAddress },
];

export function Instances() {
	const launch = (
		<LinkButton kind="main" icon={Plus} href="/instances/launch">
			{instances.launch}
		</LinkButton>
	);
	return (
		<Page title={instances.title} actions={launch}>
			<Tabs
				label={instances.title}
				tabs={[
					{ id: 'all', name: instances.title, show: () => <All /> },
					{ id: 'templates', name: instances.templates, show: () => <Templates /> },
				]}
			/>
		</Page>
	);
}

function All() {
	const list = useLoad((signal) => listInstances(signal), [], { on: ofEC2, every: 30_000 });
	const [chosen, setChosen] = useState<Ec2Instance[]>([]);
	return (
		<>
			<Failure of={list.error} />
			{!(list.error && !list.data) && (
				<Table
					label={instances.title}
					rows={list.data}
					columns={columns}
					id={(i) => i.InstanceId ?? ''}
					name={(i) => nameOf(i) || (i.InstanceId ?? '')}
					choose={setChosen}
					sort={words.name}
					tools={chosen.length > 0 && <Actions of={chosen} done={list.reload} />}
					empty={
						<Empty title={instances.none}>
							<p>{instances.noneHint}</p>
							<LinkButton kind="main" icon={Plus} href="/instances/launch">
								{instances.launch}
							</LinkButton>
						</Empty>
					}
				/>
			)}
		</>
	);
}

// Actions starts, stops and ends instances.
export function Actions({ of, more = [], done }: { of: Ec2Instance[]; more?: MenuItem[]; done: () => void }) {
	const [ending, setEnding] = useState(false);
	const InstanceIds = of.map((i) => i.InstanceId ?? '');
	const states = of.map((i) => i.State?.Name);
	const inState = (state: string) => of.filter((i) => i.State?.Name === state);
	const input = (state: string) => ({ InstanceIds: inState(state).map((i) => i.InstanceId ?? '') });
	const start = useAction(() => call('ec2/StartInstances', input('stopped')).then(done));
	const [confirm, dialog] = useConfirm(done);
	const running = inState('running')
		.map((i) => nameOf(i) || i.InstanceId)
		.join(', ');
	const stop = () =>
		confirm({
			title: instances.stop,
			action: instances.stop,
			warning: instances.stopAsk(running),
			act: () => call('ec2/StopInstances', input('running')),
		});
	const reboot = () =>
		confirm({
			title: instances.reboot,
			action: instances.reboot,
			warning: instances.rebootAsk(running),
			act: () => call('ec2/RebootInstances', input('running')),
		});
	return (
		<div class="row">
			<Failure of={start.error} />
			{dialog}
			<Menu
				label={of.length > 1 ? `${words.actions}: ${instances.count(of.length)}` : words.actions}
				items={[
					{ name: instances.start, icon: Play, disabled: !states.includes('stopped'), act: () => void start.run() },
					{ name: instances.stop, icon: Power, disabled: !states.includes('running'), act: stop },
					{ name: instances.reboot, icon: RotateCw, disabled: !states.includes('running'), act: reboot },
					...more,
					{ name: instances.terminate, icon: Trash2, danger: true, act: () => setEnding(true) },
				]}
			/>
			{ending && (
				<Confirm
					title={`${instances.terminate}: ${instances.count(of.length)}`}
					action={instances.terminate}
					close={() => setEnding(false)}
					act={async () => {
						await call('ec2/TerminateInstances', { InstanceIds });
						done();
					}}
				>
					<p>{instances.terminateAsk}</p>
					<ul>
						{of.map((i) => (
							<li key={i.InstanceId}>{nameOf(i) || i.InstanceId}</li>
						))}
					</ul>
				</Confirm>
			)}
		</div>
	);
}
