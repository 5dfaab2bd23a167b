// A node is killed, and the overview tells. HIVE_VICTIM is the process of the node, HIVE_VICTIM_NAME its name.
import { accessible, env, flow, patience, settled, shot, step } from './lab';

await flow(async (v) => {
	const { page } = v;
	await settled(v);
	await step(v, 'all nodes are fine, even if the response takes longer than the polling interval', async () => {
		await page.route('**/problems', async (route) => {
			await page.waitForTimeout(6000);
			await route.continue();
		});
		await page.reload();
		try {
			await page.getByText('The cluster is healthy').waitFor({ timeout: 2 * patience });
		} catch (cause) {
			throw new Error(`the overview shows: ${await page.getByRole('main').innerText()}`, { cause });
		}
		await page.unrouteAll({ behavior: 'wait' });
	});
	await step(v, 'a node is killed, and the picture tells', async () => {
		process.kill(Number(env('HIVE_VICTIM')), 'SIGKILL');
		const name = env('HIVE_VICTIM_NAME');
		await page.getByRole('link', { name: new RegExp(`${name}.*dead`) }).waitFor({ timeout: 2 * patience });
		await page.getByText(new RegExp(`${name} .*is dead`)).waitFor();
		await accessible(v, 'the overview of a cluster with a dead node');
		await shot(v, 'outage');
	});
});
