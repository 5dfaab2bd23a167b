import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, type Session, session } from './lib/api';
import { follow, place } from './lib/router';
import { Shell } from './shell/shell';
import { SignIn } from './shell/signin';
import './shell/theme';
import { pages } from './shell/pages';
import { shell } from './text';
import { Empty, Failure, LinkButton, Loading } from './ui/basic';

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
	const page = pages.find((p) => p.path === (first === 'sign-in' ? '' : first));
	useEffect(() => {
		const name = who?.account ? (page?.name ?? shell.notFound) : shell.signInTitle;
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
	const Found = page?.component ?? NotFound;
	return (
		<Shell who={who}>
			<Found key={first} />
		</Shell>
	);
}

document.addEventListener('click', follow);
render(<App />, document.getElementById('app') ?? document.body);
