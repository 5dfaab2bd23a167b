import { change, type OnFailure, waitUntil, withUndo } from '../lib/changes';
import { instances } from '../text';
import { listInstances } from './data';

// whileStopped stops an instance if it runs, does the work, and starts it again. If the work or the start fails, the
// work is undone and the instance starts as it was.
export async function whileStopped(
	id: string,
	progress: (step: string) => void,
	work: (onFailure: OnFailure) => Promise<unknown>,
): Promise<void> {
	const state = async () => (await listInstances(undefined, [id]))[0]?.State?.Name;
	const stop = change('ec2/StopInstances', { InstanceIds: [id] });
	const start = change('ec2/StartInstances', { InstanceIds: [id] });
	await waitUntil(id, async () => (await state()) !== 'pending');
	const running = (await state()) === 'running';
	await withUndo(async (onFailure) => {
		if (running) {
			await start.check();
			progress(instances.stopping);
			await stop.run();
			onFailure(start.run);
		}
		await waitUntil(id, async () => (await state()) !== 'stopping');
		await work(onFailure);
		if (running) {
			await start.run();
		}
	});
}
