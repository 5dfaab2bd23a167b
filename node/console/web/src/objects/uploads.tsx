import { CircleCheck, RotateCw, X } from 'lucide-preact';
import { message } from '../lib/api';
import { bytes, percent } from '../lib/format';
import { objects } from '../text';
import { Button, Meter } from '../ui/basic';
import { again, clearDone, stop, uploads } from './upload';

const most = 100; // lines

// Uploads shows how far the uploads are.
export function Uploads() {
	const all = uploads.use();
	if (all.length === 0) {
		return null;
	}
	const running = all.filter((u) => u.state === 'running' || u.state === 'waiting').length;
	return (
		<aside class="uploads card" aria-label={objects.uploads}>
			<header>
				<h2 aria-live="polite">{running ? objects.uploading(running) : objects.uploadsDone}</h2>
				{running < all.length && (
					<Button kind="quiet" onClick={clearDone}>
						{objects.clear}
					</Button>
				)}
			</header>
			<ul class="plain-list">
				{all.slice(-most).map((u) => (
					<li key={u.id}>
						<span>{u.key}</span>
						{u.state === 'running' && (
							<>
								<Meter value={percent(u.sent, u.file.size)} label={u.key} tone="good" />
								<span class="small quiet">
									{bytes(u.sent)} / {bytes(u.file.size)}
								</span>
							</>
						)}
						{u.state === 'failed' && <span class="wrong">{message(u.error)}</span>}
						{(u.state === 'waiting' || u.state === 'stopped') && <span class="small quiet">{objects[u.state]}</span>}
						<span class="upload-end">
							{u.state === 'done' && <CircleCheck size={16} aria-label={objects.done} role="img" />}
							{(u.state === 'running' || u.state === 'waiting') && (
								<button type="button" class="icon-button" onClick={() => stop(u.id)} aria-label={objects.stop(u.key)}>
									<X size={15} aria-hidden="true" />
								</button>
							)}
							{(u.state === 'failed' || u.state === 'stopped') && (
								<button type="button" class="icon-button" onClick={() => again(u.id)} aria-label={objects.again(u.key)}>
									<RotateCw size={15} aria-hidden="true" />
								</button>
							)}
						</span>
					</li>
				))}
			</ul>
		</aside>
	);
}
