import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Disk, Member, NewToken, Status } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { bytes } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { path } from '../lib/router';
import { stateColumn } from '../resource/columns';
import { cluster } from '../text';
import { Button, Copied, Failure, State } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Form } from '../ui/form';
import { Table } from '../ui/table';
import { nodeName } from './data';

export const roleOf = (m: Member) => (m.leader ? cluster.leader : m.suffrage === 'Voter' ? cluster.voter : '–');

export const room = (d: Disk | undefined) => (d ? cluster.free(bytes(Math.max(0, d.free - d.reserve)), bytes(d.total)) : '–');

export function Nodes() {
	const status = useLoad((signal) => operate<Status>('GET', 'status?nodes=all', undefined, signal), [], {
		every: 5000,
		on: (e) => e.account === 'cluster',
	});
	const [adding, setAdding] = useState(false);
	const health = new Map(status.data?.nodes?.map((n) => [n.node_id, n]));
	return (
		<>
			<Failure of={status.error} />
			<Table
				label={cluster.nodes}
				rows={status.data?.members ?? (status.error ? null : undefined)}
				id={(m) => m.node_id}
				sort={cluster.node}
				tools={
					<Button kind="main" icon={Plus} onClick={() => setAdding(true)}>
						{cluster.addNode}
					</Button>
				}
				empty={<p>–</p>}
				columns={[
					{
						name: cluster.node,
						value: (m) => m.node_id,
						show: (m) => <a href={path('cluster', 'nodes', m.node_id)}>{nodeName(m.node_id)}</a>,
					},
					{ name: cluster.health, value: (m) => m.health, show: (m) => <State of={m.health} /> },
					stateColumn((m: Member) => m.use ?? (m.health === 'alive' ? cluster.inService : undefined)),
					{ name: cluster.role, value: roleOf },
					{ name: cluster.zone, value: (m) => m.zone },
					{ name: cluster.disk, value: (m) => room(health.get(m.node_id)?.disk), wide: true },
					{ name: cluster.version, value: (m) => m.version, wide: true },
					{ name: cluster.address, value: (m) => m.addr, wide: true },
				]}
			/>
			{adding && <AddNode close={() => setAdding(false)} />}
		</>
	);
}

function AddNode({ close }: { close: () => void }) {
	const [made, setMade] = useState<NewToken>();
	const make = useAction(async () => {
		setMade(await operate<NewToken>('POST', 'tokens', {}));
		noteCommand('hive token create');
	});
	return (
		<Dialog title={cluster.addNode} close={close} wide>
			<p>{cluster.addHint}</p>
			{made ? (
				<Copied text={made.join_command} block />
			) : (
				<Form action={cluster.makeToken} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
					{null}
				</Form>
			)}
		</Dialog>
	);
}
