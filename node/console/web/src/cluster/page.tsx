import { session } from '../lib/api';
import { place } from '../lib/router';
import { cluster, pools, resource, usage } from '../text';
import { Notice, Page } from '../ui/basic';
import { Tabs } from '../ui/tabs';
import { Account, Accounts } from './accounts';
import { Backups } from './backups';
import { Instances } from './instances';
import { Keys } from './keys';
import { Node } from './node';
import { Nodes } from './nodes';
import { Pools } from './pools';
import { Restores } from './restore';
import { Settings } from './settings';
import { Usage } from './usage';
import { Versions } from './versions';

export default function Cluster() {
	const [, kind, name] = place.use().parts;
	if (!session.use()?.operator) {
		return (
			<Page title={cluster.title}>
				<Notice tone="warn" title={resource.denied}>
					<p>{cluster.operatorsOnly}</p>
				</Notice>
			</Page>
		);
	}
	if (kind === 'nodes' && name) {
		return <Node key={name} id={name} />;
	}
	if (kind === 'accounts' && name) {
		return <Account key={name} id={name} />;
	}
	return (
		<Page title={cluster.title}>
			<Tabs
				label={cluster.tabs}
				tabs={[
					{ id: 'nodes', name: cluster.nodes, show: () => <Nodes /> },
					{ id: 'accounts', name: cluster.accounts, show: () => <Accounts /> },
					{ id: 'usage', name: usage.title, show: () => <Usage /> },
					{ id: 'instances', name: cluster.instances, show: () => <Instances /> },
					{ id: 'pools', name: pools.title, show: () => <Pools /> },
					{ id: 'settings', name: cluster.settings, show: () => <Settings /> },
					{
						id: 'backups',
						name: cluster.backups,
						show: () => (
							<div class="stack">
								<Backups />
								<Restores />
							</div>
						),
					},
					{ id: 'keys', name: cluster.keys, show: () => <Keys /> },
					{ id: 'versions', name: cluster.versions, show: () => <Versions /> },
				]}
			/>
		</Page>
	);
}
