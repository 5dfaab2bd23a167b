import {
	Archive,
	Boxes,
	Disc3,
	HardDrive,
	Hexagon,
	KeyRound,
	LogOut,
	type LucideIcon,
	Menu as MenuIcon,
	Moon,
	Network,
	Server,
	Sun,
	Terminal,
	Users,
} from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, type Session, session } from '../lib/api';
import { commands } from '../lib/commands';
import { ago } from '../lib/format';
import { place } from '../lib/router';
import { shell } from '../text';
import { Copied } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Comb } from './signin';
import { switchTheme, theme } from './theme';

interface Entry {
	to: string;
	name: string;
	icon: LucideIcon;
	operator?: boolean;
}

const entries: Entry[] = [
	{ to: '/', name: shell.overview, icon: Hexagon },
	{ to: '/buckets', name: shell.objects, icon: Archive },
	{ to: '/instances', name: shell.instances, icon: Server },
	{ to: '/volumes', name: shell.volumes, icon: HardDrive },
	{ to: '/images', name: shell.images, icon: Disc3 },
	{ to: '/key-pairs', name: shell.keyPairs, icon: KeyRound },
	{ to: '/networks', name: shell.networks, icon: Network },
	{ to: '/access', name: shell.access, icon: Users },
	{ to: '/cluster', name: shell.cluster, icon: Boxes, operator: true },
];

// Shell is around every page: where one can go, and who has signed in.
export function Shell({ who, children }: { who: Session; children: ComponentChildren }) {
	const at = place.use();
	const [open, setOpen] = useState(false);
	const [shown, setShown] = useState(false);
	const colours = theme.use();
	const done = commands.use();
	useEffect(() => setOpen(false), [at.path]);
	const signOut = async () => {
		session.set(await ask<Session>('DELETE', 'session'));
	};
	const first = `/${at.parts[0] ?? ''}`;
	return (
		<div class={`shell${open ? ' open' : ''}`}>
			<a class="skip" href="#content">
				{shell.skip}
			</a>
			<header class="top">
				<button
					type="button"
					class="icon-button menu-button"
					aria-label={shell.menu}
					aria-expanded={open}
					onClick={() => setOpen(!open)}
				>
					<MenuIcon size={20} aria-hidden="true" />
				</button>
				<a class="brand" href="/">
					<Comb size={26} />
					<span>{shell.product}</span>
				</a>
				<span class="region">{who.region}</span>
				<div class="top-end">
					<button type="button" class="button quiet" onClick={() => setShown(true)}>
						<Terminal size={16} aria-hidden="true" />
						<span class="wide-label">{shell.commands}</span>
						{done.length > 0 && <span class="count">{done.length}</span>}
					</button>
					<button
						type="button"
						class="icon-button"
						onClick={switchTheme}
						aria-label={colours === 'dark' ? shell.light : shell.dark}
					>
						{colours === 'dark' ? <Sun size={18} aria-hidden="true" /> : <Moon size={18} aria-hidden="true" />}
					</button>
					<span class="who wide-only" title={who.arn}>
						<strong>{who.user}</strong>
						<span>{who.account}</span>
					</span>
					<button type="button" class="icon-button" onClick={() => void signOut()} aria-label={shell.signOut}>
						<LogOut size={18} aria-hidden="true" />
					</button>
				</div>
			</header>
			<nav class="side" aria-label={shell.pages}>
				{entries
					.filter((e) => !e.operator || who.operator)
					.map((e) => (
						<a key={e.to} href={e.to} aria-current={first === e.to ? 'page' : undefined}>
							<e.icon size={18} aria-hidden="true" />
							{e.name}
						</a>
					))}
				<p class="small">
					Hive {who.version} ·{' '}
					<a href="/licenses.txt" target="_blank" rel="noreferrer">
						{shell.licences}
					</a>
				</p>
			</nav>
			<main id="content" tabIndex={-1}>
				{children}
			</main>
			{shown && (
				<Dialog title={shell.commands} close={() => setShown(false)} wide>
					<p class="quiet">{done.length ? shell.commandsHint : shell.noCommands}</p>
					<ul class="plain-list commands">
						{done.map((c) => (
							<li key={`${c.at} ${c.text}`}>
								<span class="quiet">{ago(c.at)}</span>
								<Copied text={c.text} block />
							</li>
						))}
					</ul>
				</Dialog>
			)}
		</div>
	);
}
