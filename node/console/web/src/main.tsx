import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, type Session, session } from './lib/api';
import { follow, place } from './lib/router';
import { Overview } from './overview/page';
import { Shell } from './shell/shell';
import { SignIn } from './shell/signin';
import './shell/theme';
import { shell } from './text';
import { Empty, Failure, LinkButton, Loading } from './ui/basic';
import { lazy } from './ui/lazy';

// The pages by the first part of their address. All but the first are loaded when they are opened.
const pages = {
	buckets: lazy(() => import('./objects/page')),
	instances: lazy(() => import('./instances/page')),
	volumes: lazy(() => import('./instances/volumes')),
	images: lazy(() => import('./instances/images')),
	'key-pairs': lazy(() => import('./instances/keypairs')),
	networks: lazy(() => import('./networks/page')),
	access: lazy(() => import('./access/page')),
	cluster: lazy(() => import('./cluster/page')),
};

const titles: Record<string, string> = {
	buckets: shell.objects,
	instances: shell.instances,
	volumes: shell.volumes,
	images: shell.images,
	'key-pairs': shell.keyPairs,
	networks: shell.networks,
	access: shell.access,
	cluster: shell.cluster,
};

function NotFound() {
	return (
		<Empty title={shell.notFound}>
			<p>{shell.notFoundHint}</p>
			<LinkButton href="/">{shell.toOverview}</LinkButton>
		</Empty>
	);
}

function App() {
	const who = session.use();
	const at = place.use();
	const [error, setError] = useState<unknown>();
	useEffect(() => {
		ask<Session>('GET', 'session').then((s) => session.set(s), setError);
	}, []);
	const first = at.parts[0] ?? '';
	useEffect(() => {
		const name = who?.account ? (titles[first] ?? shell.overview) : shell.signInTitle;
		document.title = [at.parts[1], name, shell.product].filter(Boolean).join(' · ');
	}, [first, at.parts[1], who?.account]);
	if (!who) {
		return (
			<main class="sign-in">
				<Failure of={error} />
				{!error && <Loading />}
			</main>
		);
	}
	if (!who.account) {
		return <SignIn about={who} />;
	}
	const Found = first === '' || first === 'sign-in' ? Overview : (pages[first as keyof typeof pages] ?? NotFound);
	return (
		<Shell who={who}>
			<Found key={first} />
		</Shell>
	);
}

document.addEventListener('click', follow);
render(<App />, document.getElementById('app') as HTMLElement);
