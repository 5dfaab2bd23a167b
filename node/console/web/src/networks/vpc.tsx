import { Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { nameOf, ofEC2 } from '../instances/data';
import { useLoad } from '../lib/load';
import { go } from '../lib/router';
import { networks } from '../text';
import { Button, Failure, Loading, Page } from '../ui/basic';
import { Confirm } from '../ui/dialog';
import { Tabs } from '../ui/tabs';
import { network } from './data';
import { Groups } from './groups';
import { Picture } from './picture';
import { removeVPC } from './remove';
import { Routes } from './routes';
import { Subnets } from './subnets';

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
					{ id: 'subnets', name: networks.subnets, show: () => <Subnets n={n} done={now.reload} /> },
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
						await removeVPC(id);
						go('/networks');
					}}
				>
					<p>{networks.deleteAsk}</p>
				</Confirm>
			)}
		</Page>
	);
}
