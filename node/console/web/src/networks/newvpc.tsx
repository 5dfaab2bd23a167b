import { useState } from 'preact/hooks';
import { nameTag } from '../instances/data';
import { call } from '../lib/api';
import { useAction } from '../lib/load';
import { go, path } from '../lib/router';
import { networks, words } from '../text';
import { Dialog } from '../ui/dialog';
import { Form, Text, Tick } from '../ui/form';

// part returns the nth range of a size within a range: the third /20 of 10.1.0.0/16 is 10.1.32.0/20.
export function part(range: string, bits: number, n: number): string {
	const [address = '', size = '16'] = range.split('/');
	const length = Math.max(Number(size), Math.min(bits, 28));
	const start = address.split('.').reduce((sum, x) => sum * 256 + Number(x), 0) + n * 2 ** (32 - length);
	return `${[24, 16, 8, 0].map((shift) => Math.floor(start / 2 ** shift) % 256).join('.')}/${length}`;
}

export function NewVPC({ close }: { close: () => void }) {
	const [name, setName] = useState('');
	const [range, setRange] = useState('10.1.0.0/16');
	const [zones, setZones] = useState(true);
	const [internet, setInternet] = useState(true);
	const make = useAction(async () => {
		const vpc = (await call('ec2/CreateVpc', { CidrBlock: range, ...nameTag(name, 'vpc') })).Vpc?.VpcId ?? '';
		if (internet) {
			const gateway = (await call('ec2/CreateInternetGateway', {})).InternetGateway?.InternetGatewayId ?? '';
			await call('ec2/AttachInternetGateway', { InternetGatewayId: gateway, VpcId: vpc });
			const tables = (await call('ec2/DescribeRouteTables', { Filters: [{ Name: 'vpc-id', Values: [vpc] }] })).RouteTables;
			await call('ec2/CreateRoute', {
				RouteTableId: tables?.[0]?.RouteTableId ?? '',
				DestinationCidrBlock: '0.0.0.0/0',
				GatewayId: gateway,
			});
		}
		if (zones) {
			const all = (await call('ec2/DescribeAvailabilityZones', {})).AvailabilityZones ?? [];
			const bits = Number(range.split('/')[1]) + 4;
			for (const [i, zone] of all.entries()) {
				const made = await call('ec2/CreateSubnet', {
					VpcId: vpc,
					AvailabilityZone: zone.ZoneName ?? '',
					CidrBlock: part(range, bits, i),
				});
				if (internet) {
					await call('ec2/ModifySubnetAttribute', {
						SubnetId: made.Subnet?.SubnetId ?? '',
						MapPublicIpOnLaunch: { Value: true },
					});
				}
			}
		}
		go(path('networks', vpc));
	});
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
