import { LogOut, Menu as MenuIcon, Moon, Sun, Terminal } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, type Session, session } from '../lib/api';
import { commands } from '../lib/commands';
import { ago } from '../lib/format';
import { place } from '../lib/router';
import { ActionDialog } from '../resource/action';
import { SearchButton, SearchDialog } from '../search/search';
import { shell } from '../text';
import { Copied } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { pageGroups } from './pages';
import { Comb } from './signin';
import { switchTheme, theme } from './theme';

// Shell is around every page: where one can go, and who has signed in.
export function Shell({ who, children }: { who: Session; children: ComponentChildren }) {
	const at = place.use();
	const [open, setOpen] = useState(false);
	const [shown, setShown] = useState(false);
	const [searching, setSearching] = useState(false);
	const colours = theme.use();
	const done = commands.use();
	useEffect(() => setOpen(false), [at.path]);
	const signOut = async () => {
		session.set(await ask<Session>('DELETE', 'session'));
		commands.set([]); // the next user must not see them
	};
	const first = at.parts[0] ?? '';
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
				<SearchButton open={() => setSearching(true)} />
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
				{pageGroups.map((group) => (
					<div key={group.name} class="side-group">
						{group.name && <p>{group.name}</p>}
						{group.pages
							.filter((p) => !p.operator || who.operator)
							.map((p) => (
								<a key={p.path} href={`/${p.path}`} aria-current={first === p.path ? 'page' : undefined}>
									<p.icon size={17} aria-hidden="true" />
									{p.name}
								</a>
							))}
					</div>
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
				<ActionDialog />
				{searching && <SearchDialog close={() => setSearching(false)} />}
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
