import { Play } from 'lucide-preact';
import { images, instances } from '../text';
import { LinkButton, Meter, Notice } from '../ui/basic';

export const architectures = ['x86_64', 'arm64'];

export const nextPoll = () => new Promise((resolve) => setTimeout(resolve, 1000));

export function TaskProgress({ text, percent }: { text: string; percent: number }) {
	return (
		<div role="status">
			<p>{text}</p>
			<Meter value={percent} label={text} tone="good" />
		</div>
	);
}

export function ImageReady({ id }: { id: string }) {
	return (
		<>
			<Notice tone="good">
				<p>{images.ready(id)}</p>
			</Notice>
			<LinkButton kind="main" icon={Play} href={`/instances/launch?image=${id}`}>
				{instances.launch}
			</LinkButton>
		</>
	);
}
