import type { Instance } from '../api.gen';
import { operate } from '../lib/api';
import { useLoad } from '../lib/load';
import { path } from '../lib/router';
import { cluster, instances, words } from '../text';
import { Failure, State } from '../ui/basic';
import { Table } from '../ui/table';
import { nodeName } from './data';

// Instances lists those of all accounts, with the nodes that run them.
export function Instances() {
	const list = useLoad((signal) => operate<Instance[]>('GET', 'instances', undefined, signal), [], {
		on: (e) => e.source === 'aws.ec2',
	});
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={cluster.instances}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(i) => i.instance_id}
				empty={<p class="quiet">{words.none}</p>}
				columns={[
					{ name: instances.id, value: (i) => i.instance_id, show: (i) => <code>{i.instance_id}</code> },
					{ name: words.name, value: (i) => i.name },
					{ name: words.state, value: (i) => i.state, show: (i) => <State of={i.state} /> },
					{ name: instances.type, value: (i) => i.type, wide: true },
					{
						name: cluster.node,
						value: (i) => i.node_id,
						show: (i) => <a href={path('cluster', 'nodes', i.node_id)}>{nodeName(i.node_id)}</a>,
					},
					{ name: cluster.account, value: (i) => i.account, wide: true },
				]}
			/>
		</>
	);
}
