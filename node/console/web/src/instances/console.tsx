import { Plug } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { call } from '../lib/api';
import { useLoad } from '../lib/load';
import { instances } from '../text';
import { Button, Card, Empty, Failure, Loading, Notice } from '../ui/basic';
import { lazy } from '../ui/lazy';

const SerialTerminal = lazy(() => import('./terminal'));

// Console is the serial console of an instance. Without a connection it shows what was printed last.
export function Console({ id, running }: { id: string; running: boolean }) {
	const [connected, setConnected] = useState(false);
	const [why, setWhy] = useState<string>();
	const output = useLoad(
		async (signal) => {
			const out = await call('ec2/GetConsoleOutput', { InstanceId: id, Latest: true }, signal);
			return new TextDecoder().decode(Uint8Array.from(atob(out.Output ?? ''), (c) => c.charCodeAt(0)));
		},
		[id, connected],
		connected ? {} : { every: 5000 },
	);
	return (
		<div class="stack">
			{connected ? (
				<>
					<p class="quiet">
						{instances.consoleHint} {instances.leaveHint}
					</p>
					<SerialTerminal
						id={id}
						label={instances.console}
						ended={(reason) => {
							setConnected(false);
							setWhy(reason || instances.ended);
						}}
					/>
				</>
			) : (
				<>
					{why && (
						<Notice tone="warn">
							<p>{why}</p>
						</Notice>
					)}
					{running ? (
						<div>
							<Button kind="main" icon={Plug} onClick={() => setConnected(true)}>
								{why ? instances.again : instances.connect}
							</Button>
						</div>
					) : (
						<Empty title={instances.notRunning} />
					)}
					<Card title={instances.output}>
						<Failure of={output.error} />
						{output.data === undefined && output.loading ? (
							<Loading />
						) : (
							<pre class="printed" tabIndex={0} role="region" aria-label={instances.output}>
								{plain(output.data ?? '')}
							</pre>
						)}
					</Card>
				</>
			)}
		</div>
	);
}

// plain leaves out what moves the cursor and sets colours.
function plain(text: string): string {
	// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for
	return text.replace(/\x1b\[[0-9;?]*[A-Za-z]|\x1b[()][0-9A-B]|\x1b[=>78cDEHM]|[\x00-\x08\x0b-\x1f]/g, '');
}
