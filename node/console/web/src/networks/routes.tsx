import { Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { Ec2Route, Ec2RouteTable } from '../api.gen';
import { nameOf } from '../instances/data';
import { call } from '../lib/api';
import { useAction } from '../lib/load';
import { networks, words } from '../text';
import { Badge, Button, Card, State } from '../ui/basic';
import { Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { Table } from '../ui/table';
import type { Network } from './data';

// Routes shows the route tables of a VPC.
export function Routes({ n, done }: { n: Network; done: () => void }) {
	return (
		<>
			{n.tables.map((t) => (
				<RouteTable key={t.RouteTableId} n={n} t={t} done={done} />
			))}
		</>
	);
}

const destination = (r: Ec2Route) => r.DestinationCidrBlock ?? r.DestinationIpv6CidrBlock ?? r.DestinationPrefixListId ?? '';

function target(r: Ec2Route): string {
	const to =
		r.GatewayId ??
		r.NatGatewayId ??
		r.VpcPeeringConnectionId ??
		r.NetworkInterfaceId ??
		r.TransitGatewayId ??
		r.EgressOnlyInternetGatewayId;
	return to === 'local' ? networks.local : (to ?? '–');
}

function RouteTable({ n, t, done }: { n: Network; t: Ec2RouteTable; done: () => void }) {
	const [adding, setAdding] = useState(false);
	const isMain = t.Associations?.some((a) => a.Main);
	const [confirm, dialog] = useConfirm(done);
	const remove = (r: Ec2Route) =>
		confirm({
			title: networks.forget(destination(r)),
			action: networks.removeRoute,
			warning: networks.routeWarning,
			act: () =>
				call('ec2/DeleteRoute', {
					RouteTableId: t.RouteTableId ?? '',
					DestinationCidrBlock: r.DestinationCidrBlock,
					DestinationIpv6CidrBlock: r.DestinationIpv6CidrBlock,
					DestinationPrefixListId: r.DestinationPrefixListId,
				}),
		});
	return (
		<Card
			title={
				<>
					{networks.table} <code class="quiet">{t.RouteTableId}</code> {isMain && <Badge>{networks.main}</Badge>}
				</>
			}
			actions={
				<Button icon={Plus} onClick={() => setAdding(true)}>
					{networks.newRoute}
				</Button>
			}
		>
			{dialog}
			<Table
				label={`${networks.table} ${t.RouteTableId}`}
				rows={t.Routes ?? []}
				id={destination}
				empty={<p class="quiet">{words.none}</p>}
				columns={[
					{ name: networks.destination, value: destination },
					{ name: networks.target, value: target },
					{ name: words.state, value: (r) => r.State, show: (r) => <State of={r.State} /> },
					{
						name: words.actions,
						value: () => '',
						show: (r) =>
							r.GatewayId === 'local' ? (
								''
							) : (
								<Button kind="quiet" icon={Trash2} onClick={() => remove(r)}>
									{networks.removeRoute}
								</Button>
							),
					},
				]}
			/>
			{adding && <AddRoute n={n} table={t.RouteTableId ?? ''} close={() => setAdding(false)} done={done} />}
		</Card>
	);
}

function AddRoute({ n, table, close, done }: { n: Network; table: string; close: () => void; done: () => void }) {
	const targets = [
		...n.gateways.map((g) => ({ id: g.InternetGatewayId ?? '', by: 'GatewayId', name: networks.gateway })),
		...n.nats.map((g) => ({ id: g.NatGatewayId ?? '', by: 'NatGatewayId', name: networks.nat })),
		...n.peerings.map((p) => ({ id: p.VpcPeeringConnectionId ?? '', by: 'VpcPeeringConnectionId', name: networks.peering })),
		...n.instances.map((i) => ({ id: i.InstanceId ?? '', by: 'InstanceId', name: nameOf(i) })),
	];
	const [range, setRange] = useState('0.0.0.0/0');
	const [to, setTo] = useState(targets[0]?.id ?? '');
	const add = useAction(async () => {
		const chosen = targets.find((t) => t.id === to);
		const by = range.includes(':') ? { DestinationIpv6CidrBlock: range } : { DestinationCidrBlock: range };
		await call('ec2/CreateRoute', { RouteTableId: table, ...by, [chosen?.by ?? 'GatewayId']: to });
		done();
		close();
	});
	return (
		<Dialog title={networks.newRoute} close={close}>
			<Form
				action={networks.newRoute}
				busy={add.busy}
				error={add.error}
				cancel={close}
				disabled={targets.length === 0}
				send={() => void add.run()}
			>
				<Text label={networks.destination} value={range} set={setRange} required />
				<Choice label={networks.target} value={to} set={setTo} options={targets.map((t) => [t.id, `${t.name} ${t.id}`])} />
			</Form>
		</Dialog>
	);
}
