import { Monitor } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { instances } from '../text';
import { Button, Empty, Notice } from '../ui/basic';
import { lazy } from '../ui/lazy';

const ScreenView = lazy(() => import('./vnc'));

// Screen is the screen of an instance, with keyboard and pointer.
export function Screen({ id, running }: { id: string; running: boolean }) {
	const [connected, setConnected] = useState(false);
	const [why, setWhy] = useState<string>();
	if (!running) {
		return <Empty title={instances.notRunning} />;
	}
	if (connected) {
		return (
			<ScreenView
				id={id}
				label={instances.screen}
				ended={(reason) => {
					setConnected(false);
					setWhy(reason || instances.ended);
				}}
			/>
		);
	}
	return (
		<div class="stack">
			{why && (
				<Notice tone="warn">
					<p>{why}</p>
				</Notice>
			)}
			<div>
				<Button kind="main" icon={Monitor} onClick={() => setConnected(true)}>
					{why ? instances.again : instances.connect}
				</Button>
			</div>
		</div>
	);
}
