import { Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { nameOf, ofEC2 } from '../instances/data';
import { call } from '../lib/api';
import { useLoad } from '../lib/load';
import { go } from '../lib/router';
import { networks } from '../text';
import { Button, Failure, Loading, Page } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Tabs } from '../ui/tabs';
import { type Network, network } from './data';
import { Groups } from './groups';
import { Picture } from './picture';
import { Routes } from './routes';

export function VPC({ id }: { id: string }) {
	const now = useLoad((signal) => network(id, signal), [id], { on: ofEC2 });
	const [ending, setEnding] = useState(false);
	const trail: [string, string][] = [[networks.title, '/networks']];
	const n = now.data;
	if (!n) {
		return (
			<Page title={id} trail={trail}>
				{now.error ? <Failure of={now.error} /> : <Loading />}
			</Page>
		);
	}
	return (
		<Page
			title={
				<>
					{nameOf(n.vpc) || id} <span class="quiet">{n.vpc.CidrBlock}</span>
				</>
			}
			trail={trail}
			actions={
				<Button icon={Trash2} onClick={() => setEnding(true)}>
					{networks.deleteVPC}
				</Button>
			}
		>
			<Failure of={now.error} />
			<Tabs
				label={networks.tabs}
				tabs={[
					{ id: 'picture', name: networks.picture, show: () => <Picture n={n} /> },
					{ id: 'groups', name: networks.groups, show: () => <Groups n={n} done={now.reload} /> },
					{ id: 'routes', name: networks.routes, show: () => <Routes n={n} done={now.reload} /> },
				]}
			/>
			{ending && (
				<Confirm
					title={networks.deleteVPC}
					action={networks.deleteVPC}
					type={nameOf(n.vpc) || id}
					close={() => setEnding(false)}
					act={async () => {
						await remove(n);
						go('/networks');
					}}
				>
					<p>{networks.deleteAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}

// remove deletes a network with what belongs to it. The network refuses while something else uses it.
async function remove(n: Network): Promise<void> {
	const VpcId = n.vpc.VpcId ?? '';
	for (const s of n.subnets) {
		await call('ec2/DeleteSubnet', { SubnetId: s.SubnetId ?? '' });
	}
	for (const g of n.gateways) {
		const InternetGatewayId = g.InternetGatewayId ?? '';
		await call('ec2/DetachInternetGateway', { InternetGatewayId, VpcId });
		await call('ec2/DeleteInternetGateway', { InternetGatewayId });
	}
	for (const g of n.groups.filter((x) => x.GroupName !== 'default')) {
		await call('ec2/DeleteSecurityGroup', { GroupId: g.GroupId ?? '' });
	}
	for (const t of n.tables.filter((x) => !x.Associations?.some((a) => a.Main))) {
		await call('ec2/DeleteRouteTable', { RouteTableId: t.RouteTableId ?? '' });
	}
	await call('ec2/DeleteVpc', { VpcId });
}
