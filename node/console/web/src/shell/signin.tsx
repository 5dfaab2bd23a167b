import { useEffect, useState } from 'preact/hooks';
import { ApiError, ask, message, type Session, session } from '../lib/api';
import { useAction } from '../lib/load';
import { go, place } from '../lib/router';
import { shell } from '../text';
import { Marked, Notice } from '../ui/basic';
import { Form, Text } from '../ui/form';
import { SingleSignOn } from './sso';

// SignIn is the page for whoever has not signed in. A link of `hive console` has its secret behind the #, which browsers send to nobody.
export function SignIn({ about }: { about: Session }) {
	const [way, setWay] = useState<'password' | 'key'>(localStorage.getItem('way') === 'key' ? 'key' : 'password');
	const [account, setAccount] = useState(localStorage.getItem('account') ?? '');
	const [user, setUser] = useState('');
	const [password, setPassword] = useState('');
	const [code, setCode] = useState('');
	const [next, setNext] = useState('');
	const [key, setKey] = useState('');
	const [secret, setSecret] = useState('');
	const [token, setToken] = useState('');
	const [needs, setNeeds] = useState<string[]>([]);

	const enter = async (body: object) => {
		const now = await ask<Session>('POST', 'session', body);
		if (place.get().path === '/sign-in') {
			go('/', true);
		}
		session.set(now);
	};
	const link = useAction((secret: string) => enter({ Link: secret }));
	const signIn = useAction(async () => {
		localStorage.setItem('way', way);
		if (way === 'password') {
			localStorage.setItem('account', account);
		}
		const body =
			way === 'key'
				? { AccessKey: key.trim(), Secret: secret.trim(), SessionToken: token.trim() }
				: { Account: account.trim(), User: user, Password: password, Code: code, NewPassword: next };
		try {
			await enter(body);
		} catch (e) {
			const missing = e instanceof ApiError && /^(Code|NewPassword)Needed$/.test(e.code) ? e.code : '';
			if (!missing || needs.includes(missing)) {
				throw e;
			}
			setNeeds([...needs, missing]);
		}
	});
	useEffect(() => {
		const secret = location.hash.slice(1);
		if (location.pathname === '/sign-in' && secret) {
			history.replaceState(null, '', '/sign-in');
			void link.run(secret);
		}
	}, [link.run]);

	return (
		<main class="sign-in">
			<div class="card">
				<div class="brand">
					<Comb />
					<div>
						<h1>{shell.signInTitle}</h1>
						<p class="quiet">{shell.region(about.region, about.node)}</p>
					</div>
				</div>
				{link.error !== undefined && (
					<Notice tone="bad">
						<p>
							<Marked text={message(link.error)} />
						</p>
					</Notice>
				)}
				<SingleSignOn />
				<div class="switch">
					{(['password', 'key'] as const).map((w) => (
						<button key={w} type="button" aria-pressed={way === w} onClick={() => setWay(w)}>
							{w === 'key' ? shell.withKey : shell.withPassword}
						</button>
					))}
				</div>
				<Form action={shell.signIn} busy={signIn.busy || link.busy} error={signIn.error} send={() => void signIn.run()}>
					{way === 'password' ? (
						<>
							<Text label={shell.account} value={account} set={setAccount} required autocomplete="organization" />
							<Text label={shell.user} value={user} set={setUser} required autocomplete="username" />
							<Text
								label={shell.password}
								type="password"
								value={password}
								set={setPassword}
								required
								autocomplete="current-password"
							/>
							{needs.includes('NewPasswordNeeded') && (
								<Text
									label={shell.newPassword}
									hint={shell.newPasswordHint}
									type="password"
									value={next}
									set={setNext}
									required
									autocomplete="new-password"
								/>
							)}
							{needs.includes('CodeNeeded') && (
								<Text
									label={shell.code}
									hint={shell.codeHint}
									value={code}
									set={setCode}
									required
									inputMode="numeric"
									autocomplete="one-time-code"
								/>
							)}
						</>
					) : (
						<>
							<Text label={shell.accessKey} value={key} set={setKey} required autocomplete="username" />
							<Text
								label={shell.secretKey}
								type="password"
								value={secret}
								set={setSecret}
								required
								autocomplete="current-password"
							/>
							<Text label={shell.token} hint={shell.tokenHint} type="password" value={token} set={setToken} />
						</>
					)}
				</Form>
				<p class="quiet">
					<Marked text={shell.operatorHint} />
				</p>
			</div>
		</main>
	);
}

// Comb is the sign of Hive.
export function Comb({ size = 34 }: { size?: number }) {
	return (
		<svg width={size} height={size} viewBox="0 0 32 32" aria-hidden="true" class="comb">
			<path d="M16 2l12 7v14l-12 7-12-7V9z" />
			<path class="inner" d="M16 9l6 3.5v7L16 23l-6-3.5v-7z" />
		</svg>
	);
}
