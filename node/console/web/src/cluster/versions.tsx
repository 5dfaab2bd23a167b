import type { Program } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { useAction, useLoad } from '../lib/load';
import { cluster } from '../text';
import { Button, Failure } from '../ui/basic';
import { Table } from '../ui/table';
import { nodeName } from './data';

// Versions shows what each node runs, and restarts those on which another program is installed.
export function Versions() {
	const list = useLoad((signal) => operate<Program[]>('GET', 'programs', undefined, signal), [], { every: 5000 });
	const restart = useAction(async (node: string) => {
		await operate('POST', 'restart', { node_id: node });
		noteCommand('hive upgrade apply');
		list.reload();
	});
	return (
		<>
			<p class="quiet">{cluster.restartHint}</p>
			<Failure of={list.error ?? restart.error} />
			<Table
				label={cluster.versions}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(p) => p.node_id}
				empty={<p>–</p>}
				columns={[
					{ name: cluster.node, value: (p) => nodeName(p.node_id) },
					{ name: cluster.runs, value: (p) => p.runs },
					{
						name: cluster.installed,
						value: (p) => p.installed,
						show: (p) =>
							p.other ? (
								<Button busy={restart.busy} onClick={() => void restart.run(p.node_id)}>
									{`${p.installed}: ${cluster.restart(nodeName(p.node_id))}`}
								</Button>
							) : (
								(p.error ?? cluster.same)
							),
					},
				]}
			/>
		</>
	);
}
