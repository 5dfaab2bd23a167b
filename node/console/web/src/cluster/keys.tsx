import { useState } from 'preact/hooks';
import type { Key } from '../api.gen';
import { operate } from '../lib/api';
import { noteCommand } from '../lib/commands';
import { ago, time } from '../lib/format';
import { useLoad } from '../lib/load';
import { cluster } from '../text';
import { Badge, Button, Failure } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Table } from '../ui/table';

export function Keys() {
	const list = useLoad((signal) => operate<Key[]>('GET', 'keys', undefined, signal), [], { every: 5000 });
	const [rotating, setRotating] = useState<Key>();
	return (
		<>
			<Failure of={list.error} />
			<Table
				label={cluster.keys}
				rows={list.data ?? (list.error ? null : undefined)}
				id={(k) => k.kind}
				empty={<p>–</p>}
				columns={[
					{ name: cluster.kind, value: (k) => k.kind },
					{ name: cluster.fingerprint, value: (k) => k.fingerprint, show: (k) => <code>{k.fingerprint}</code>, wide: true },
					{ name: cluster.age, value: (k) => k.created, show: (k) => ago(k.created * 1000) },
					{ name: cluster.ends, value: (k) => k.ends, show: (k) => (k.ends ? time(k.ends * 1000) : '–'), wide: true },
					{
						name: cluster.rotation,
						value: (k) => k.rotation?.step,
						show: (k) =>
							k.rotation ? (
								<Badge tone="busy">{`${k.rotation.step} (${k.rotation.steps_done}/${k.rotation.steps})`}</Badge>
							) : (
								<Button onClick={() => setRotating(k)}>{cluster.rotate(k.kind)}</Button>
							),
					},
				]}
			/>
			{rotating && (
				<Confirm
					title={cluster.rotate(rotating.kind)}
					action={cluster.rotate(rotating.kind)}
					close={() => setRotating(undefined)}
					act={async () => {
						await operate('POST', 'keys', { kinds: [rotating.kind] });
						noteCommand(`hive key rotate ${rotating.kind}`);
						list.reload();
					}}
				>
					<p>{cluster.effects[rotating.kind]}</p>
					<p>{cluster.rotateAsk}</p>
				</Confirm>
			)}
		</>
	);
}
