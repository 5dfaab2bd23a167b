import { useEffect, useState } from 'preact/hooks';
import { ApiError, ask, message, type Session, session } from '../lib/api';
import { useAction } from '../lib/load';
import { go } from '../lib/router';
import { shell } from '../text';
import { Button, Marked, Notice } from '../ui/basic';

// Roles is SSORoles of node/console/sso.go.
interface Roles {
	user: string;
	roles: string[];
	ticket: string;
}

// returnKey keeps the requested page while the browser is at the provider.
const returnKey = 'sso-return';

async function begin() {
	const { url } = await ask<{ url: string }>('POST', 'sso/begin', {});
	if (location.pathname !== '/sign-in') {
		sessionStorage.setItem(returnKey, location.pathname + location.search);
	}
	location.assign(url);
}

async function assume(ticket: string, role: string) {
	const who = await ask<Session>('POST', 'sso/assume', { Ticket: ticket, Role: role });
	go(sessionStorage.getItem(returnKey) ?? '/', true);
	sessionStorage.removeItem(returnKey);
	session.set(who);
}

// SingleSignOn offers the operator's identity provider, if there is one, and handles the return from it.
export function SingleSignOn() {
	const [enabled, setEnabled] = useState(false);
	const [choice, setChoice] = useState<Roles>();
	const { run, busy, error } = useAction((step: () => Promise<void>) => step());

	useEffect(() => {
		const query = new URLSearchParams(location.pathname === '/sign-in' ? location.search : '');
		void run(async () => {
			setEnabled((await ask<{ enabled: boolean }>('GET', 'sso')).enabled);
			if (!query.has('state')) {
				return;
			}
			history.replaceState(null, '', '/sign-in');
			if (query.has('error')) {
				// Anybody can write a link to this page, so it shows only an error code from the URL.
				throw new ApiError('SignInFailed', shell.ssoRefused(query.get('error')?.match(/^\w{1,40}$/)?.[0] ?? 'error'));
			}
			const found = await ask<Roles>('POST', 'sso/finish', { Code: query.get('code'), State: query.get('state') });
			const [first, second] = found.roles;
			if (first && !second) {
				await assume(found.ticket, first);
			} else {
				setChoice(found);
			}
		});
	}, [run]);

	return (
		<>
			{error !== undefined && (
				<Notice tone="bad">
					<p>
						<Marked text={message(error)} />
					</p>
				</Notice>
			)}
			{choice && <p>{shell.ssoChoose(choice.user)}</p>}
			{choice?.roles.map((arn) => (
				<Button key={arn} kind="main" disabled={busy} onClick={() => void run(() => assume(choice.ticket, arn))}>
					{shell.ssoRole(arn.slice(arn.lastIndexOf('/') + 1), arn.split(':')[4] ?? '')}
				</Button>
			))}
			{enabled && (!choice || error !== undefined) && (
				<Button kind="main" busy={busy} onClick={() => void run(begin)}>
					{shell.sso}
				</Button>
			)}
		</>
	);
}
