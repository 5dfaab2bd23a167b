import { useState } from 'preact/hooks';
import type { CatalogImage, ImagePull } from '../api.gen';
import { ApiError, operate } from '../lib/api';
import { useAction, useLoad } from '../lib/load';
import { images } from '../text';
import { Dialog } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { architectures, ImageReady, nextPoll, TaskProgress } from './imagetask';

// PullImage lets an operator pull an image from the catalog. Submitting again follows a pull that is still running.
export function PullImage({ close, done }: { close: () => void; done: () => void }) {
	const catalog = useLoad((signal) => operate<CatalogImage[]>('GET', 'images/catalog', undefined, signal), []);
	const [reference, setReference] = useState('ubuntu:24.04');
	const [architecture, setArchitecture] = useState('x86_64');
	const [mirror, setMirror] = useState('');
	const [state, setState] = useState<ImagePull>();
	const offered = catalog.data?.filter((i) => i.architecture === architecture) ?? [];
	const chosen = offered.find((i) => i.reference === reference);

	const pull = useAction(async () => {
		setState(undefined);
		let now = await operate<ImagePull>('POST', 'images/pulls', { reference, architecture, mirror: mirror.trim() });
		while (!now.image_id) {
			if (now.failure) {
				throw new ApiError('PullFailed', now.failure);
			}
			setState(now);
			await nextPoll();
			now = await operate<ImagePull>('GET', `images/pulls/${now.task_id}`);
		}
		setState(now);
		done();
	});
	const downloading = state?.step === 'pending' || state?.step === 'downloading';
	return (
		<Dialog title={images.pull} close={close}>
			{state?.image_id ? (
				<ImageReady id={state.image_id} />
			) : (
				<Form
					action={images.pull}
					busy={pull.busy}
					error={pull.error ?? catalog.error}
					cancel={close}
					disabled={!chosen}
					send={() => void pull.run()}
				>
					<p class="quiet">{images.pullHint}</p>
					<Choice
						label={images.system}
						hint={chosen && images.user(chosen.user)}
						value={reference}
						set={setReference}
						options={offered.map((i) => [i.reference, i.image_id ? images.pulled(i.title) : i.title])}
					/>
					<Choice label={images.architecture} value={architecture} set={setArchitecture} options={architectures} />
					<Text label={images.mirror} hint={images.mirrorHint} value={mirror} set={setMirror} inputMode="url" />
					{pull.busy && state && (
						<TaskProgress text={downloading ? images.downloading : images.importing} percent={state.percent} />
					)}
				</Form>
			)}
		</Dialog>
	);
}
