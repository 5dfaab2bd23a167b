import {
	Archive,
	Bell,
	Boxes,
	CalendarClock,
	DatabaseZap,
	Disc,
	Disc3,
	Globe,
	HardDrive,
	Hexagon,
	Inbox,
	KeyRound,
	LockKeyhole,
	Logs,
	type LucideIcon,
	Megaphone,
	Network,
	Scaling,
	Server,
	ShieldCheck,
	SlidersHorizontal,
	Split,
	Target,
	Trash2,
	UserLock,
	Users,
	Vault,
} from 'lucide-preact';
import type { ComponentType } from 'preact';
import { Overview } from '../overview/page';
import { iso, shell } from '../text';
import { lazy } from '../ui/lazy';

// PageEntry is a top-level page. The router, the navigation and the search all read this table.
export interface PageEntry {
	path: string; // first segment of its URLs
	name: string;
	icon: LucideIcon;
	component: ComponentType;
	operator?: boolean; // listed only for operators
}

// page returns the entry of a page whose code is loaded when it is first opened.
function page(path: string, name: string, icon: LucideIcon, load: () => Promise<{ default: ComponentType }>): PageEntry {
	return { path, name, icon, component: lazy(load) };
}

export const pageGroups: { name?: string; pages: PageEntry[] }[] = [
	{
		pages: [
			{ path: '', name: shell.overview, icon: Hexagon, component: Overview },
			{ ...page('cluster', shell.cluster, Boxes, () => import('../cluster/page')), operator: true },
		],
	},
	{
		name: shell.compute,
		pages: [
			page('instances', shell.instances, Server, () => import('../instances/page')),
			page('images', shell.images, Disc3, () => import('../instances/images')),
			page('isos', iso.title, Disc, () => import('../iso/page')),
			page('key-pairs', shell.keyPairs, KeyRound, () => import('../instances/keypairs')),
			page('auto-scaling', shell.autoScaling, Scaling, () => import('../services/autoscaling')),
		],
	},
	{
		name: shell.storage,
		pages: [
			page('buckets', shell.objects, Archive, () => import('../objects/page')),
			page('volumes', shell.volumes, HardDrive, () => import('../instances/volumes')),
			page('snapshot-schedules', shell.snapshotSchedules, CalendarClock, () => import('../services/dlm')),
			page('recycle-bin', shell.recycleBin, Trash2, () => import('../services/recyclebin')),
		],
	},
	{
		name: shell.networking,
		pages: [
			page('networks', shell.networks, Network, () => import('../networks/page')),
			page('load-balancers', shell.loadBalancers, Split, () => import('../services/loadbalancers')),
			page('target-groups', shell.targetGroups, Target, () => import('../services/targetgroups')),
			page('route53', shell.route53, Globe, () => import('../services/route53')),
		],
	},
	{
		name: shell.applications,
		pages: [
			page('databases', shell.databases, DatabaseZap, () => import('../services/databases')),
			page('queues', shell.queues, Inbox, () => import('../services/queues')),
			page('topics', shell.topics, Megaphone, () => import('../services/topics')),
		],
	},
	{
		name: shell.security,
		pages: [
			page('access', shell.access, Users, () => import('../access/page')),
			page('kms', shell.kms, LockKeyhole, () => import('../services/kms')),
			page('certificates', shell.certificates, ShieldCheck, () => import('../services/certificates')),
			page('secrets', shell.secrets, Vault, () => import('../services/secrets')),
			page('credentials', shell.credentials, UserLock, () => import('../access/credentials')),
		],
	},
	{
		name: shell.management,
		pages: [
			page('logs', shell.logs, Logs, () => import('../services/loggroups')),
			page('alarms', shell.alarms, Bell, () => import('../services/alarms')),
			page('parameters', shell.parameters, SlidersHorizontal, () => import('../services/parameters')),
		],
	},
];

export const pages = pageGroups.flatMap((group) => group.pages);
