import { useState } from 'preact/hooks';
import { nameTag } from '../instances/data';
import { call } from '../lib/api';
import { type OnFailure, withUndo } from '../lib/changes';
import { useAction } from '../lib/load';
import { go, path } from '../lib/router';
import { networks, words } from '../text';
import { Dialog } from '../ui/dialog';
import { Form, Text, Tick } from '../ui/form';
import { freeRanges } from './cidr';
import { createSubnet } from './subnets';

async function connectToInternet(VpcId: string, onFailure: OnFailure): Promise<void> {
	const InternetGatewayId = (await call('ec2/CreateInternetGateway', {})).InternetGateway?.InternetGatewayId ?? '';
	onFailure(() => call('ec2/DeleteInternetGateway', { InternetGatewayId }));
	await call('ec2/AttachInternetGateway', { InternetGatewayId, VpcId });
	onFailure(() => call('ec2/DetachInternetGateway', { InternetGatewayId, VpcId }));
	const { RouteTables } = await call('ec2/DescribeRouteTables', { Filters: [{ Name: 'vpc-id', Values: [VpcId] }] });
	await call('ec2/CreateRoute', {
		RouteTableId: RouteTables?.[0]?.RouteTableId ?? '',
		DestinationCidrBlock: '0.0.0.0/0',
		GatewayId: InternetGatewayId,
	});
}

export function NewVPC({ close }: { close: () => void }) {
	const [name, setName] = useState('');
	const [range, setRange] = useState('10.1.0.0/16');
	const [zones, setZones] = useState(true);
	const [internet, setInternet] = useState(true);
	const make = useAction(() =>
		withUndo(async (onFailure) => {
			const all = zones ? ((await call('ec2/DescribeAvailabilityZones', {})).AvailabilityZones ?? []) : [];
			const { Vpc } = await call('ec2/CreateVpc', { CidrBlock: range, ...nameTag(name, 'vpc') });
			const VpcId = Vpc?.VpcId ?? '';
			onFailure(() => call('ec2/DeleteVpc', { VpcId }));
			const ranges = freeRanges(Vpc?.CidrBlock ?? range, []);
			if (ranges.length < all.length) {
				throw new Error(networks.tooSmall(all.length));
			}
			if (internet) {
				await connectToInternet(VpcId, onFailure);
			}
			for (const [i, zone] of all.entries()) {
				await createSubnet({ VpcId, AvailabilityZone: zone.ZoneName, CidrBlock: ranges[i] }, internet, onFailure);
			}
			go(path('networks', VpcId));
		}),
	);
	return (
		<Dialog title={networks.newVPC} close={close}>
			<Form action={networks.newVPC} busy={make.busy} error={make.error} cancel={close} send={() => void make.run()}>
				<Text label={words.name} value={name} set={setName} />
				<Text label={networks.range} hint={networks.rangeHint} value={range} set={setRange} required />
				<Tick label={networks.zones} value={zones} set={setZones} />
				<Tick label={networks.internet} hint={networks.internetHint} value={internet} set={setInternet} />
			</Form>
		</Dialog>
	);
}
