import { pages } from '../shell/pages';
import { access, cluster, instances, networks, pools, shell, usage } from '../text';
import type { Entry } from './match';

// The tabs of each page, other than its first.
const tabs: Record<string, Record<string, string>> = {
	instances: { templates: instances.templates },
	volumes: { snapshots: instances.snapshots },
	networks: { addresses: networks.addresses },
	access: {
		groups: access.groups,
		roles: access.roles,
		policies: access.policies,
		simulator: access.simulator,
		trail: access.trail,
	},
	cluster: {
		accounts: cluster.accounts,
		instances: cluster.instances,
		usage: usage.title,
		pools: pools.title,
		settings: cluster.settings,
		backups: cluster.backups,
		keys: cluster.keys,
		versions: cluster.versions,
	},
};

const keywords = new Map(Object.entries(shell.keywords));

export function pageEntries(operator: boolean): Entry[] {
	return pages
		.filter((p) => operator || !p.operator)
		.flatMap((p) => [
			{ name: p.name, href: `/${p.path}`, terms: keywords.get(p.path) },
			...Object.entries(tabs[p.path] ?? {}).map(([tab, name]) => ({
				name: `${p.name} › ${name}`,
				terms: [name],
				href: `/${p.path}?tab=${tab}`,
			})),
		]);
}
